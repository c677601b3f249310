package counter

import (
	"context"
	"fmt"
	"time"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/fault"
	"github.com/redlatch/redlatch/internal/reply"
	"github.com/redlatch/redlatch/internal/session"
	"github.com/redlatch/redlatch/lua"
)

// Counter is one semaphore or latch of a client. It is safe for concurrent use.
type Counter struct {
	Session *session.Session // nil if it was made without a client
	Kind    string           // as in events
	Name    string           // as the caller gave it
	Keys    lua.CounterKeys

	part      *part
	invalid   error // why it can't be used; every call returns it
	noCluster error // the same on a cluster
}

// New describes a counter. keys makes its keys of its name in Redis. If the name is invalid, each
// call returns the error.
func New(s *session.Session, kind, name string, keys func(key string) lua.CounterKeys) *Counter {
	c := &Counter{Session: s, Kind: kind, Name: name}
	if s == nil {
		c.invalid = fmt.Errorf("%w: it was made without a client; pass what redlatch.Open returned", fault.ErrClosed)
		return c
	}
	key, err := s.Config.MapName(name)
	if c.invalid = err; err != nil {
		return c
	}
	c.Keys, c.part, c.noCluster = keys(key), session.PartOf(s, newPart), config.SlotSafe(key)
	if c.noCluster == nil && config.Slot(c.Keys.Channel) != config.Slot(key) {
		c.noCluster = fmt.Errorf("%w: Redisson's channel %q is in another slot of the cluster than its key; use a name without braces",
			fault.ErrBadName, c.Keys.Channel)
	}
	return c
}

// Refuse makes each call fail with err, unless that is nil. It must be called before anybody else
// has the counter.
func (c *Counter) Refuse(err error) {
	if err != nil {
		c.invalid = err
	}
}

// Invalid is why no call on the counter can succeed, or nil.
func (c *Counter) Invalid() error { return c.invalid }

// Publish are the commands that notify the waiters. The client must be connected.
func (c *Counter) Publish() string { return c.Session.Servers.PublishCommands(c.Keys.Counter) }

// begin lets a call begin, if the name is valid and the client is open, and connected within wait
// as in session.AwaitServers. Unless there is an error, end must follow.
func (c *Counter) begin(ctx context.Context, wait time.Duration) error {
	if c.invalid != nil {
		return c.invalid
	}
	if err := c.Session.AwaitServers(ctx, wait); err != nil {
		return err
	}
	if c.noCluster != nil && c.Session.Servers.Clustered() {
		return c.noCluster
	}
	c.Session.Mu.Lock()
	defer c.Session.Mu.Unlock()
	return c.Session.AdmitLocked()
}

func (c *Counter) end() {
	c.Session.Mu.Lock()
	defer c.Session.Mu.Unlock()
	c.Session.FinishLocked()
}

// Retry runs a call whose requests can be repeated, as session.Retry does.
func (c *Counter) Retry(ctx context.Context, try func(limit context.Context) error) error {
	if err := c.begin(ctx, 0); err != nil {
		return err
	}
	defer c.end()
	return c.Session.Retry(ctx, fault.Retryable, try)
}

// Query runs a script that changes nothing.
func (c *Counter) Query(ctx context.Context, call func() lua.Call[lua.Grant]) (answer lua.Grant, err error) {
	if ctx.Err() != nil {
		return answer, fault.EndOf(ctx)
	}
	err = c.Retry(ctx, func(limit context.Context) (err error) {
		answer, err = session.Call(limit, c.Session, call())
		return err
	})
	return answer, err
}

// Read reads the counter.
func (c *Counter) Read(ctx context.Context) (lua.Grant, error) {
	return c.Query(ctx, func() lua.Call[lua.Grant] { return lua.CounterRead(c.Keys, c.Session.Wall()) })
}

// Notified follows a change that may have sent a message. It logs once that the server refuses
// messages. The change has counted, so that is no error.
func (c *Counter) Notified(answer lua.Grant) {
	if c.othersWait(answer.Count) {
		c.remindLater(answer.Count.Value)
	}
	if answer.Count.Receivers < 0 {
		c.part.refusedMessage.Do(func() {
			c.Session.Log.Warn("the server refused to notify the waiters; those of Java may sleep for ever; "+
				"other such cases are not logged", "channel", c.Keys.Channel,
				"grant", reply.MessagesRule(config.ChannelPrefix, c.Session.Servers.Sharded(c.Keys.Counter)))
		})
	}
}

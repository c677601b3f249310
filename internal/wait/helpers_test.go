package wait

import (
	"context"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/event"
	"github.com/redlatch/redlatch/internal/session"
)

// call is a Call without a server: the test runs the steps of its waiter itself.
type call struct {
	Waiter[*call]
	owner    Owner[*call]
	priority Priority
	expects  chan struct{}
	free     bool // the test allows one attempt, which takes the lock
}

func (c *call) Attempt() Outcome {
	if !c.free {
		panic("no server")
	}
	c.free = false
	return Outcome{Result: Done}
}

func (*call) AfterRefusal() bool                      { return false }
func (c *call) PriorityLocked() Priority              { return c.priority }
func (c *call) ExpectsHandOffLocked() <-chan struct{} { return c.expects }
func (*call) DrainClass() session.DrainClass          { return session.ClassNewCall }
func (*call) Channel() string                         { return "" }
func (*call) Report(event.Kind)                       {}

var order = Key{Name: "order:1001", Kind: "plain"}

// newQueues are those of a client without servers.
func newQueues() *Queues[*call] {
	return NewQueues[*call](session.New(config.Config{HandOffLimit: 1}, session.Options{}, nil))
}

// join makes a waiter at the end of the queue.
func join(ctx context.Context, qs *Queues[*call]) *call {
	c := new(call)
	c.Begin(ctx, qs, c, Params[*call]{Key: order, Owner: &c.owner, Wait: -1})
	c.beginToWait()
	return c
}

// locked runs a change as another call of the client would.
func (c *call) locked(change func()) {
	c.session.Mu.Lock()
	defer c.session.Mu.Unlock()
	change()
}

func (c *call) isAwake() bool { return len(c.wakeUp) > 0 }

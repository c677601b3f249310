package topology

import (
	"errors"
	"fmt"
	"time"

	"github.com/redis/rueidis"

	"github.com/redlatch/redlatch/internal/reply"
)

const (
	// recount is how long the number of replicas is remembered, and recountNone is the same for a
	// master without any: after a failover, they follow it within seconds.
	recount     = 5 * time.Second
	recountNone = time.Second
	// stragglers is how long all replicas are waited for, when fewer are enough. One that takes
	// longer is not waited for again before INFO shows that it answers.
	stragglers = 100 * time.Millisecond
	// askRefusedAgain is after how long a refused command is sent again: users and their rights
	// change.
	askRefusedAgain = time.Minute
	// forGood is longer than a client lives.
	forGood = 100 * 365 * 24 * time.Hour
)

// errDemoted says that the server stopped being a master while its replicas were waited for. It may
// have granted the lock, or not, and another server is asked next.
var errDemoted = errors.New("the server stopped being the master while its replicas were waited for")

// replicas is what is known of a master's replicas.
type replicas struct {
	demanded  int       // how many must acknowledge; 0: one, if there is any
	linked    int       // follow the master
	answering int       // of these, how many answer it
	unproven  bool      // none of them has acknowledged anything yet, see haveAcknowledged
	until     time.Time // for how long that is remembered; zero: it is not known
	warned    bool      // the log has the refusal of WAIT or INFO
}

// waits are the WAITs behind a pipeline; none where there is nobody to wait for. As Redisson, the
// default asks all replicas and is content with one (wire-protocol.md §12).
func (r *replicas) waits(b rueidis.Builder, within time.Duration) []rueidis.Completed {
	wait := func(n int, d time.Duration) rueidis.Completed {
		return b.Wait().Numreplicas(int64(n)).Timeout(d.Milliseconds()).Build().ToPipe()
	}
	switch {
	case r.demanded > 0:
		return []rueidis.Completed{wait(r.demanded, within)}
	case r.linked == 0:
		return nil
	case r.unproven:
		return []rueidis.Completed{wait(1, min(within, stragglers))}
	case r.answering > 1 && within > stragglers:
		return []rueidis.Completed{wait(r.answering, stragglers), wait(1, within-stragglers)}
	default:
		return []rueidis.Completed{wait(1, within)}
	}
}

// acknowledged takes the answers to waits, and returns how many replicas have all that was written.
func (r *replicas) acknowledged(replies []rueidis.RedisResult) (int, error) {
	have := 0
	for _, reply := range replies {
		n, err := reply.AsInt64()
		if err != nil {
			return 0, err
		}
		have = max(have, int(n))
		if len(replies) > 1 {
			r.answering = min(r.answering, max(have, 1))
		}
	}
	if have < max(r.demanded, 1) {
		r.until = time.Time{}
	}
	return have, nil
}

// readAcks reads the answers to the WAITs behind a pipeline. missing is why its grants do not
// count; nil if enough replicas have them, or nobody needs to wait.
func (c *committer) readAcks(replies []rueidis.RedisResult) (state ackState, missing error) {
	if len(replies) == 0 {
		return ackUnknown, nil
	}
	least := max(c.replicas.demanded, 1)
	have, err := c.replicas.acknowledged(replies)
	answer := reply.Of(err)
	switch {
	case err == nil && have >= least:
		return acked, nil
	case err == nil && c.replicas.unproven: // as if there were none
		c.replicas.linked, c.replicas.until = 0, time.Now().Add(recountNone)
		c.noWait(recountNone)
		return ackUnknown, nil
	case err == nil:
		return ackUnknown, fmt.Errorf("%w: %d of %d replicas acknowledged it within %v (at least %d must)",
			ErrNotReplicated, have, max(c.replicas.linked, least), c.cfg.SlavesSyncTimeout, least)
	case !answer.Is():
		return masterGone, fmt.Errorf("%w: WAIT failed: %v", ErrNotReplicated, err) //nolint:errorlint // the acquisition itself had no error
	case isTemporary(answer):
		return masterGone, fmt.Errorf("%w: %v", errDemoted, err) //nolint:errorlint // it is no refusal of the acquisition
	}
	c.refused("WAIT", answer)
	if c.replicas.demanded > 0 {
		return ackUnknown, fmt.Errorf("%w: the server refuses WAIT, so that no replica can be asked; "+
			"use SyncedSlavesOff to go without: %s", ErrNotReplicated, answer.Text)
	}
	return ackUnknown, nil
}

// isTemporary says whether a refusal is one of the server's state. What nobody knows is that of a
// proxy or a service which does not offer the command.
func isTemporary(answer reply.Reply) bool { return answer.Passing() && answer.Kind != reply.Unknown }

// refused lets grants go without the replicas, which can't be asked: for a minute if the user may
// not run the command now, and otherwise for good. Proxies and services have many words for a
// command that they do not know.
func (c *committer) refused(command string, answer reply.Reply) {
	if !c.replicas.warned {
		c.replicas.warned = true
		c.log.Warn("the server refuses "+command+", which asks for its replicas: locks work without waiting for them, "+
			"and a failover can lose them", "server", c.node.address, "answer", answer.Text)
	}
	if answer.Kind == reply.Forbidden {
		c.noWait(askRefusedAgain)
	} else {
		c.noWait(forGood)
	}
}

// noWait lets grants go over the connection for requests for a while. Where a number of replicas is
// demanded, they can't.
func (c *committer) noWait(d time.Duration) {
	if c.replicas.demanded == 0 {
		until := time.Now().Add(d)
		c.noWaitUntil.Store(&until)
	}
}

// needsNoWait says whether nobody needs to wait for replicas now: then there is no reason to share
// a connection on which others wait.
func (c *committer) needsNoWait() bool {
	until := c.noWaitUntil.Load()
	return until != nil && time.Now().Before(*until)
}

// countReplicas asks for the number of replicas when that is unknown, or was asked long ago.
func (c *committer) countReplicas() error {
	r := &c.replicas
	if r.demanded > 0 || time.Now().Before(r.until) {
		return nil
	}
	result := c.exchange([]rueidis.Completed{c.conn.B().Info().Section("replication").Build()})[0]
	text, err := result.ToString()
	switch answer := reply.Of(err); {
	case err == nil:
		r.linked, r.answering, r.until = readRole(text).replicas, answering(text), time.Now().Add(recount)
		r.unproven = !haveAcknowledged(text)
		if r.linked > 0 || hasBacklog(text) {
			c.hadReplicas.Store(true)
		}
		if r.linked == 0 {
			r.until = time.Now().Add(recountNone)
			c.noWait(recountNone)
		}
		return nil
	case answer.Is() && !isTemporary(answer):
		r.linked = 0
		c.refused("INFO", answer)
		return nil
	case !answer.Is() && !IsTimeout(err) && !NotSent(err):
		return c.node.notSent(fmt.Errorf("%w: %v", errBroken, err)) //nolint:errorlint // the context that ended is not the caller's
	default:
		return c.node.notSent(err)
	}
}

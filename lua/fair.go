package lua

import (
	"context"
	"errors"
	"strconv"
	"strings"
	"time"

	"github.com/redis/rueidis"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/reply"
)

var (
	fairAcquire      = named("fair_acquire")
	fairRelease      = named("fair_release")
	fairReleaseWake  = named("fair_release_wake")
	fairLeave        = named("fair_leave")
	fairTakeOrLeave  = named("fair_take_or_leave")
	fairLook         = named("fair_look")
	fairHandOff      = named("fair_hand_off")
	fairKeep         = named("fair_keep")
	fairForceRelease = named("fair_force_release")
)

// FairKeys are the keys of a fair lock.
type FairKeys struct {
	Lock     string
	Queue    string
	Timeouts string
	Channel  string // what the waiters' own channels begin with; a colon and the owner follow
}

func (k FairKeys) list(more ...string) []string {
	return append([]string{k.Lock, k.Queue, k.Timeouts}, more...)
}

// note is a key beside a lock that only these scripts use. It has a TTL, and its name is that of a
// latch, which ACL rules allow and tools know to be no lock.
func note(lock, about string) string {
	name := config.AppendPrefixed(make([]byte, 0, 128), config.UnlockLatchPrefix, lock)
	return string(append(append(name, ':'), about...))
}

// noted is list for the scripts that keep the note about the head of the queue.
func (k FairKeys) noted(fourth string, more ...string) []string {
	keys := append(make([]string, 0, 5+len(more)), k.Lock, k.Queue, k.Timeouts, fourth, note(k.Lock, "head"))
	return append(keys, more...)
}

// deferred is the note about the moves of the times of death that grants have put off.
func (k FairKeys) deferred() string { return note(k.Lock, "deferred") }

// Waiter is an owner in the queue of a fair lock, and for how long it counts as alive there.
type Waiter struct {
	Owner string
	Wait  time.Duration
}

// Leaving is the reply to FairLeave.
type Leaving struct {
	Left int // how many of the owners were in the queue
	wake *wakeUp
}

// FairAcquire takes a fair lock for an owner without holds. With enqueue it gives the owner a place
// in the queue, where it counts as alive for the time wait (wire-protocol.md §5). Grant.TTL is then
// the time until it is worth asking again without a message. A refusal that has Grant.Next asks the
// caller to look at that waiter, see [FairLook].
func FairAcquire(k FairKeys, latch, owner string, lease, wait time.Duration, enqueue, strict bool) Call[Grant] {
	args := []string{millis(lease), owner, millis(wait), flag(enqueue), flag(strict)}
	return Call[Grant]{fairAcquire, k.noted(latch, k.deferred()), args, readFairGrant}
}

// FairLook wakes the head of the queue of a free lock again, and replies for how much longer it can
// be alive: 0 if it is dead, and less than 0 if nothing says so. A head is dead if it does not
// listen, the lock has been free for the time wait, and it has not followed a last call.
func FairLook(k FairKeys, head, publish string, wait time.Duration) Call[time.Duration] {
	keys, args := k.noted(k.Channel+":"+head), []string{head, publish, millis(wait)}
	return Call[time.Duration]{fairLook, keys, args, func(m rueidis.RedisMessage) (time.Duration, error) {
		ms, err := m.ToInt64()
		return duration(ms), err
	}}
}

// FairHandOff passes a fair lock between two owners of one client; not acquired when from does not
// hold it, or another waiter than to is next. wait is as in [FairAcquire].
func FairHandOff(k FairKeys, latch, from, to string, lease, wait time.Duration, strict bool) Call[Grant] {
	args := []string{from, to, millis(lease), millis(wait), flag(strict)}
	return Call[Grant]{fairHandOff, k.list(latch, k.deferred()), args, readFairGrant}
}

// readFairGrant reads a list with the next waiter, if there is one, a TTL, or the head to look
// at. In contrast to other locks, nil is no grant.
func readFairGrant(m rueidis.RedisMessage) (Grant, error) {
	if m.IsString() {
		head, err := m.ToString()
		return Grant{TTL: time.Second, Next: head}, err
	}
	if !m.IsArray() {
		ttl, err := m.ToInt64()
		return Grant{TTL: duration(ttl)}, err
	}
	next, err := m.AsStrSlice()
	grant := Grant{Acquired: err == nil}
	if len(next) > 0 {
		grant.Next = next[0]
	}
	return grant, err
}

// FairRelease lowers a fair lock's count, and wakes the next waiter (wire-protocol.md §5).
func FairRelease(k FairKeys, latch string, d Remaining) Call[Release] {
	args := []string{d.Owner, strconv.Itoa(d.Count), millis(d.Lease), flag(d.Strict)}
	if !d.Literal {
		return Call[Release]{fairReleaseWake, k.noted(latch), append(args, d.Publish, k.Channel), readRelease}
	}
	return Call[Release]{fairRelease, k.list(latch), args, func(m rueidis.RedisMessage) (Release, error) {
		done, wake, err := readTurn(m, k.Channel, d.Publish)
		return Release{Held: done >= 0, Freed: done == 1, wake: wake}, err
	}}
}

// FairKeep is [Keep] for a fair lock. All waiters are woken, to learn when the lock ends.
func FairKeep(k FairKeys, latch, to string, d Remaining) Call[Release] {
	args := []string{d.Owner, to, millis(d.Lease), flag(d.Strict)}
	return Call[Release]{fairKeep, k.list(latch), args, func(m rueidis.RedisMessage) (Release, error) {
		done, wake, err := readTurn(m, k.Channel, d.Publish)
		return Release{Held: done >= 0, wake: wake}, err
	}}
}

// FairForceRelease frees a fair lock whoever holds it, and wakes the next waiter (wire-protocol.md
// §5). latest is as in [ForceRelease].
func FairForceRelease(k FairKeys, latest int64, publish string, strict bool) Call[Release] {
	args := []string{strconv.FormatInt(latest, 10), flag(strict)}
	return Call[Release]{fairForceRelease, k.list(), args, func(m rueidis.RedisMessage) (Release, error) {
		done, wake, err := readTurn(m, k.Channel, publish)
		r := forced(int64(done))
		r.wake = wake
		return r, err
	}}
}

// FairLeave takes waiters out of the queue, as if they left one after the other (wire-protocol.md
// §5).
func FairLeave(k FairKeys, latch, publish string, leaving ...Waiter) Call[Leaving] {
	args := make([]string, 0, 2*len(leaving))
	for _, w := range leaving {
		args = append(args, w.Owner, millis(w.Wait))
	}
	return Call[Leaving]{fairLeave, k.noted(latch, k.deferred()), args, func(m rueidis.RedisMessage) (Leaving, error) {
		left, wake, err := readTurn(m, k.Channel, publish)
		return Leaving{Left: left, wake: wake}, err
	}}
}

// FairTakeOrLeave takes taker and others out of the queue, as [FairLeave] does. It also grants the
// lock to taker, if the lock is free and taker is the head once the others have left. After a
// refusal, the caller must [Wake] the waiter in Grant.Next, unless that field is empty.
func FairTakeOrLeave(k FairKeys, latch string, lease time.Duration, taker Waiter, others ...Waiter) Call[Grant] {
	args := []string{millis(lease), taker.Owner, millis(taker.Wait)}
	for _, w := range others {
		args = append(args, w.Owner, millis(w.Wait))
	}
	return Call[Grant]{fairTakeOrLeave, k.noted(latch, k.deferred()), args, readFairGrant}
}

// wakeUp is the message to those waiters of a fair lock that must ask again; nil is none.
//
// The client sends it after a script that can't publish it: that would have to form the name of the
// waiter's channel, and managed clusters refuse scripts that do. So a client that dies between the
// two wakes nobody. That is as if it had died before the release: the waiters ask again when the
// TTL that they were told is over.
type wakeUp struct {
	channels []string
	commands string
}

// readTurn reads a number, and after it the waiters to wake. An empty one stands for nobody.
func readTurn(m rueidis.RedisMessage, channel, commands string) (n int, wake *wakeUp, err error) {
	list, err := m.ToArray()
	if err != nil {
		return 0, nil, err
	}
	if len(list) == 0 {
		return 0, nil, errors.New("fair lock: the server replied an empty list")
	}
	var channels []string
	for _, element := range list[1:] {
		waiter, err := element.ToString()
		if err != nil {
			return 0, nil, err
		}
		if waiter != "" {
			channels = append(channels, channel+":"+waiter)
		}
	}
	if len(channels) > 0 {
		wake = &wakeUp{channels, commands}
	}
	n, err = readInt(list[0])
	return n, wake, err
}

// publish sends the message, and returns the server's words if it refuses. Without an answer, or
// while the channel moves to another server, the waiter may not be woken. It asks again by itself.
func (w *wakeUp) publish(ctx context.Context, conn Conn) (refusal string) {
	if w == nil {
		return ""
	}
	var messages []rueidis.Completed
	for command := range strings.FieldsSeq(w.commands) {
		for _, channel := range w.channels {
			if command == "SPUBLISH" {
				messages = append(messages, conn.B().Spublish().Channel(channel).Message("0").Build())
			} else {
				messages = append(messages, conn.B().Publish().Channel(channel).Message("0").Build())
			}
		}
	}
	for _, result := range conn.DoMulti(ctx, messages...) {
		if r := reply.Of(result.Error()); r.Is() && r.Kind != reply.Moved && refusal == "" {
			refusal = r.Text
		}
	}
	return refusal
}

// wakeNamed wakes the waiters that a reply names, if it names any. To ask the reply for a method
// instead would cost each script an allocation.
func wakeNamed(ctx context.Context, conn Conn, value any) {
	switch turn := value.(type) {
	case *Release:
		turn.wakeNext(ctx, conn)
	case *Leaving:
		turn.wakeNext(ctx, conn)
	}
}

// wakeNext does what is left to do after the script.
func (r *Release) wakeNext(ctx context.Context, conn Conn) {
	if refusal := r.wake.publish(ctx, conn); r.Freed && refusal != "" {
		r.Unpublished, r.Untold = refusal, refusal
	}
	r.wake = nil
}

func (l *Leaving) wakeNext(ctx context.Context, conn Conn) {
	l.wake.publish(ctx, conn)
	l.wake = nil
}

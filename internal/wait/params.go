package wait

import (
	"time"

	"github.com/cenkalti/backoff/v4"

	"github.com/redlatch/redlatch/lua"
)

// Params configures how one call waits.
type Params[C Call] struct {
	// Key selects the wait queue that the call joins.
	Key Key
	// Owner links the waiting calls of one lock owner, so that a grant to one call wakes the
	// others.
	Owner *Owner[C]
	// Wait is the wait limit. Zero means a single attempt, and a negative value means no limit.
	Wait time.Duration
	// MaxSleep bounds the time between two attempts in modeSubscribe, for a call that must try more
	// often than the fallback poll. Zero sets no bound.
	MaxSleep time.Duration
	// Spin, if set, selects modePoll and creates the back-off that spaces the polls. List must then
	// be set too.
	Spin func() backoff.BackOff
	// Within is set for a single attempt that a waiting multi-lock makes for a member. It is the
	// rest of the multi-lock's wait limit, or negative for no limit. Unlike other single attempts,
	// which leave Within zero, such an attempt respects the wait list.
	Within time.Duration
	// Continues marks a call of a multi-lock that already holds other members. Such a call is
	// preferred when it waits for a credit.
	Continues bool
	// Holds marks a call whose hold will report its length through a Section. Only such calls can
	// be shed from the queue of an overloaded lock.
	Holds bool
	// Ranked marks a call whose first attempt fixes its position in a fair queue in Redis.
	// arrival.go keeps such attempts in order.
	Ranked bool

	// List describes the call's entry in the wait list in Redis. Without Spin, a non-zero List
	// selects modeWaitList.
	List List
	// NoLinger unsubscribes as soon as the wait queue is empty, instead of keeping the subscription
	// for a later call. Other clients would mistake a lingering subscriber for a waiter.
	NoLinger bool
}

// List describes a waiter's entry in the wait list in Redis. A call that uses no wait list passes
// the zero value.
type List struct {
	// Want says what the waiter needs: the whole lock, a read lock, or a number of permits.
	Want lua.LineWant
	// Kind names the kind of lock or semaphore. Together with the client's id and the number of
	// permits, it identifies the entry.
	Kind string
	// Variant selects the wait list of one set of values of a grouped lock. It is otherwise empty.
	Variant string
	// NoTotal marks a semaphore without a fixed total, which may never have enough permits for a
	// waiter.
	NoTotal bool
}

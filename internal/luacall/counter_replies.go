package luacall

import (
	"fmt"
	"time"

	"github.com/redis/rueidis"
)

// CounterReply is the reply to a request that changes a semaphore or a countdown latch. The header
// of each script says which of the numbers the script reports; the other numbers are 0.
type CounterReply struct {
	Applied  bool // the request took effect
	Missing  bool // not applied: the counter does not exist, or the request was late or repeated
	Overflow bool // not applied: the new value would overflow Java's type

	Value     int64 // the number of free permits, or the countdown latch's count, after the request
	Total     int64 // free plus held permits, after PermitsRelease or a refused PermitsAcquire
	Freed     int64 // the number of permits that PermitsRelease released
	Receivers int   // clients of this server that received the message; -1: publishing failed

	NextExpiry time.Duration // after a refused acquisition: the time until a lease expires; -1 ms: none will
	Place      WaitListPlace // after a refused PermitsInWaitList call: the client's place in the wait list
	Note       *string       // after a Noted call with Note.Ticket set: the new holder's note; otherwise nil
}

// TookEffect implements [Effect].
func (r CounterReply) TookEffect() bool { return r.Applied }

// CounterState is a snapshot of a semaphore or a countdown latch, as returned by [CounterRead].
type CounterState struct {
	Missing bool          // the counter does not exist
	Value   int64         // the number of free permits, or the countdown latch's count
	Held    int64         // the number of held expirable permits
	TTL     time.Duration // the counter's TTL; -1 ms if the counter has none, -2 ms if it is missing
}

// The scripts of counters reply with an array. Its elements are a status, the counter's value, a
// time in ms, the message's receivers, the held permits, and the released permits. The status is 0
// for a refusal, or one of these numbers.
const (
	statusApplied  = 1
	statusMissing  = -1
	statusOverflow = -2
)

// readCounterReply also accepts a single integer, which is the counter's value after a success. The
// frequent scripts prefer that reply, because an array costs the server as much as two commands.
func readCounterReply(m rueidis.RedisMessage) (CounterReply, error) {
	if m.IsInt64() {
		value, err := m.ToInt64()
		return CounterReply{Applied: true, Value: value}, err
	}
	n, err := readNumbers(m)
	return CounterReply{
		Applied: n[0] == statusApplied, Missing: n[0] == statusMissing, Overflow: n[0] == statusOverflow,
		Value: n[1], NextExpiry: duration(n[2]), Receivers: int(n[3]), Total: n[1] + n[4], Freed: n[5],
	}, err
}

// readPermitsRelease decodes the reply of permits_release, whose single integer is the total.
func readPermitsRelease(m rueidis.RedisMessage) (CounterReply, error) {
	if m.IsInt64() {
		total, err := m.ToInt64()
		return CounterReply{Applied: true, Total: total, Freed: 1}, err
	}
	return readCounterReply(m)
}

func readCounterState(m rueidis.RedisMessage) (CounterState, error) {
	n, err := readNumbers(m)
	return CounterState{Missing: n[0] == statusMissing, Value: n[1], TTL: duration(n[2]), Held: n[4]}, err
}

func readPermitLease(m rueidis.RedisMessage) (time.Duration, error) {
	n, err := readNumbers(m)
	return duration(n[2]), err
}

// readNumbers decodes an array of one to six integers, which may be sent as strings. Missing
// elements at the end are returned as 0.
func readNumbers(m rueidis.RedisMessage) (numbers [6]int64, err error) {
	list, err := m.ToArray()
	if err == nil && (len(list) == 0 || len(list) > len(numbers)) {
		err = fmt.Errorf("the server returned %d elements instead of 1 to %d", len(list), len(numbers))
	}
	for i := 0; err == nil && i < len(list); i++ {
		numbers[i], err = list[i].AsInt64()
	}
	if err != nil {
		return [6]int64{}, err
	}
	return numbers, nil
}

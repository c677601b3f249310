package lua

import (
	"cmp"
	"fmt"
	"math"
	"strconv"
	"time"

	"github.com/redis/rueidis"
)

var (
	counterSettle     = named("counter_settle")
	counterRead       = named("counter_read")
	counterExpire     = named("counter_expire")
	counterDelete     = named("counter_delete")
	countdownSet      = named("countdown_set")
	countdownLower    = named("countdown_lower")
	semaphoreAcquire  = named("semaphore_acquire")
	semaphoreUndo     = named("semaphore_undo")
	semaphoreAdd      = named("semaphore_add")
	semaphoreSet      = named("semaphore_set")
	semaphoreRemind   = named("semaphore_remind")
	semaphoreWithdraw = named("semaphore_withdraw")
)

// CounterKeys are the keys of a semaphore or a countdown latch.
type CounterKeys struct {
	Counter string
	Channel string
	Permits string // the sorted set of a semaphore whose permits expire; else empty
	Long    bool   // the counter is a long in Java, as that of a latch is; else an int

	// These are for a semaphore whose permits expire.

	Total int           // an acquisition or addition sets it if there is no counter; 0: it does not
	Idle  time.Duration // the keys end so long after the last lease or change; 0: their TTL stays
}

func (k CounterKeys) permits() string { return cmp.Or(k.Permits, k.Counter) }

func (k CounterKeys) idle() string { return millisOrZero(k.Idle) }

func (k CounterKeys) limit() string {
	if k.Long {
		return strconv.FormatInt(math.MaxInt64, 10)
	}
	return strconv.Itoa(math.MaxInt32)
}

// Receipt makes a request on a counter count once. A request that takes effect writes its number
// and its result into a key, and is ignored if that key has this number or a greater one. So a key
// serves one request at a time, with growing numbers.
type Receipt struct {
	Name   string // of the key among those of one counter; unique among all clients
	Number int64
}

// ReceiptLife is how long the key of a Receipt lives.
const ReceiptLife = 5 * time.Minute

func (r Receipt) number() string { return strconv.FormatInt(r.Number, 10) }

// with are the keys that most scripts of a counter begin with.
func (k CounterKeys) with(r Receipt, more ...string) []string {
	return append([]string{k.Counter, k.Channel, note(k.Counter, r.Name)}, more...)
}

// Count is what a script of a semaphore or a latch says of it. Grant.Acquired says that the script
// took effect.
type Count struct {
	Value     int64 // the free permits or the count, after the script
	Permits   int64 // how many are out, if they expire; not all scripts say it
	Freed     int64 // how many PermitsRelease has freed
	Receivers int   // how many clients of this server got the message; -1: the server refused it
	Missing   bool  // there is no counter
	Overflow  bool  // the value would be too large or too small for Java; nothing was changed
}

// Reservation is how a waiter stands to the one that waits for several permits, and has reserved
// them. That note in Redis only orders the waiters of Redlatch: its loss costs nothing but
// fairness.
type Reservation struct {
	ID    string        // of the waiter
	Age   time.Duration // how long it has waited; it leaves permits to older ones. Negative: to nobody
	For   time.Duration // for how long it reserves what it is refused; 0: not at all
	Pause bool          // it keeps the reservation for that time, but leaves the permits to others
}

func (r Reservation) args() []string {
	age := r.Age.Milliseconds()
	if r.Age < 0 {
		age = -1
	}
	return []string{r.ID, strconv.FormatInt(age, 10), millisOrZero(r.For), flag(r.Pause)}
}

func (k CounterKeys) reservation() string { return note(k.Counter, "reserved") }

// CounterSettle blocks a request whose answer was lost. If it has taken effect before, the reply is
// Acquired, and Count.Value is what its receipt has.
func CounterSettle(k CounterKeys, r Receipt) Call[Grant] {
	return Call[Grant]{counterSettle, []string{k.Counter, k.permits(), note(k.Counter, r.Name)}, []string{r.number()}, readCount}
}

// CounterRead reads a counter and its TTL. now is the caller's time.
func CounterRead(k CounterKeys, now time.Time) Call[Grant] {
	return Call[Grant]{counterRead, []string{k.Counter, k.permits()}, []string{epochMillis(now)}, readCount}
}

// CounterExpire sets the TTL of a semaphore; 0 removes it. The keys outlive each lease that ends.
func CounterExpire(k CounterKeys, r Receipt, ttl time.Duration) Call[Grant] {
	keys := []string{k.Counter, k.permits(), note(k.Counter, r.Name)}
	return Call[Grant]{counterExpire, keys, []string{r.number(), millisOrZero(ttl)}, readCount}
}

// CounterDelete deletes a semaphore or a latch. Unless publish is empty, it publishes a 0.
func CounterDelete(k CounterKeys, r Receipt, publish string) Call[Grant] {
	return Call[Grant]{counterDelete, k.with(r, k.permits()), []string{r.number(), publish}, readCount}
}

// CountdownSet sets the count of a latch that has none.
func CountdownSet(k CounterKeys, r Receipt, count int64, publish string) Call[Grant] {
	return Call[Grant]{countdownSet, k.with(r), []string{r.number(), strconv.FormatInt(count, 10), publish}, readCount}
}

// CountdownLower lowers the count of a latch by one.
func CountdownLower(k CounterKeys, r Receipt, publish string) Call[Grant] {
	return Call[Grant]{countdownLower, k.with(r), []string{r.number(), publish}, readCount}
}

// SemaphoreAcquire takes so many permits, 1 or more.
func SemaphoreAcquire(k CounterKeys, r Receipt, permits int, w Reservation) Call[Grant] {
	return takePermits(k, r, strconv.Itoa(permits), w)
}

// SemaphoreDrain takes all free permits. Count.Value is how many they were.
func SemaphoreDrain(k CounterKeys, r Receipt) Call[Grant] {
	return takePermits(k, r, "all", Reservation{})
}

func takePermits(k CounterKeys, r Receipt, wanted string, w Reservation) Call[Grant] {
	keys := []string{k.Counter, k.reservation(), note(k.Counter, r.Name)}
	return Call[Grant]{semaphoreAcquire, keys, append([]string{r.number(), wanted}, w.args()...), readCount}
}

// SemaphoreUndo blocks the SemaphoreAcquire or SemaphoreDrain of a receipt, and gives back what it
// has taken. It can be repeated.
func SemaphoreUndo(k CounterKeys, r Receipt, publish string) Call[Grant] {
	return Call[Grant]{semaphoreUndo, k.with(r), []string{r.number(), publish}, readCount}
}

// SemaphoreRelease adds free permits. With existing, it does nothing where there is no counter.
func SemaphoreRelease(k CounterKeys, r Receipt, permits int, existing bool, publish string) Call[Grant] {
	way := "release"
	if existing {
		way = "existing"
	}
	return addPermits(k, r, permits, way, publish)
}

// SemaphoreAdd adds free permits, also a negative number, and removes the counter's TTL.
func SemaphoreAdd(k CounterKeys, r Receipt, permits int, publish string) Call[Grant] {
	return addPermits(k, r, permits, "add", publish)
}

func addPermits(k CounterKeys, r Receipt, permits int, way, publish string) Call[Grant] {
	args := []string{r.number(), strconv.Itoa(permits), way, publish, k.limit(), k.idle(), strconv.Itoa(k.Total)}
	return Call[Grant]{semaphoreAdd, k.with(r, k.permits()), args, readCount}
}

// SemaphoreSet sets the total of the permits: always, or only where there is no counter. ttl is for
// a new counter; 0 is none.
func SemaphoreSet(k CounterKeys, r Receipt, total int, always bool, ttl time.Duration, publish string) Call[Grant] {
	args := []string{r.number(), strconv.Itoa(total), flag(always), millisOrZero(ttl), publish, k.idle()}
	return Call[Grant]{semaphoreSet, k.with(r, k.permits()), args, readCount}
}

// SemaphoreWithdraw ends the reservation of a waiter, if it has one.
func SemaphoreWithdraw(k CounterKeys, id, publish string) Call[Grant] {
	return Call[Grant]{semaphoreWithdraw, []string{k.Counter, k.Channel, k.reservation()}, []string{id, publish}, readCount}
}

// SemaphoreRemind wakes the waiters if permits are free. Count.Value is how many.
func SemaphoreRemind(k CounterKeys, publish string) Call[Grant] {
	return Call[Grant]{semaphoreRemind, []string{k.Counter, k.Channel}, []string{publish}, readCount}
}

func epochMillis(t time.Time) string { return strconv.FormatInt(t.UnixMilli(), 10) }

// readCount reads the reply that all scripts of counters have: what was done, the value, a TTL, the
// receivers, and the permits that are out and were freed.
func readCount(m rueidis.RedisMessage) (Grant, error) {
	n, err := readNumbers(m)
	return Grant{
		Acquired: n[0] == 1, TTL: duration(n[2]),
		Count: Count{Value: n[1], Receivers: int(n[3]), Permits: n[4], Freed: n[5], Missing: n[0] == -1, Overflow: n[0] == -2},
	}, err
}

// readNumbers reads a list of up to six numbers, which can be text. Those that are left out are 0.
func readNumbers(m rueidis.RedisMessage) (numbers [6]int64, err error) {
	list, err := m.ToArray()
	if err == nil && (len(list) == 0 || len(list) > len(numbers)) {
		err = fmt.Errorf("the server replied %d elements instead of 1 to %d", len(list), len(numbers))
	}
	for i := 0; err == nil && i < len(list); i++ {
		numbers[i], err = list[i].AsInt64()
	}
	if err != nil {
		return [6]int64{}, err
	}
	return numbers, nil
}

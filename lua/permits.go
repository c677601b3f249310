package lua

import (
	"cmp"
	"encoding/hex"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/redis/rueidis"
)

// The functions in this file are for a semaphore whose permits expire. Each takes ids as one
// string, with PermitIDLength bytes for a permit, and at most MaxPermits of them. now is the
// caller's time.

// The limits of ids.
const (
	PermitIDLength = 16
	MaxPermits     = 1000 // Lua can pass about 8000 values to a command
)

var (
	permitsAcquire    = named("permits_acquire")
	permitsRelease    = named("permits_release")
	permitsReleaseIDs = named("permits_release_ids")
	permitsMove       = named("permits_move")
	permitsLease      = named("permits_lease")
	permitsCheck      = named("permits_check")
	permitsHeld       = named("permits_held")
	permitsRenew      = named("permits_renew")
)

// latch is the key that blocks the acquisition of ids. The first one names them all.
func (k CounterKeys) latch(ids string) string {
	return note(k.Counter, hex.EncodeToString([]byte(ids[:min(len(ids), PermitIDLength)])))
}

// PermitsAcquire takes permits with these ids. It can be repeated.
func PermitsAcquire(k CounterKeys, ids string, lease time.Duration, now time.Time, w Reservation, publish string) Call[Grant] {
	keys := []string{k.Counter, k.Channel, k.latch(ids), k.Permits, k.reservation()}
	args := append(append(make([]string, 0, 10), ids, millis(lease), epochMillis(now), publish), w.args()...)
	args = append(args, strconv.Itoa(k.Total), k.idle())
	return Call[Grant]{permitsAcquire, keys, args, readCount}
}

// PermitsRelease frees those of the permits that are out. It can be repeated. block is for how long
// a PermitsAcquire with the same ids is ignored afterwards, or 0.
func PermitsRelease(k CounterKeys, ids string, block time.Duration, publish string) Call[Grant] {
	keys := []string{k.Counter, k.Channel, k.latch(ids), k.Permits}
	return Call[Grant]{permitsRelease, keys, []string{ids, millisOrZero(block), publish, k.idle()}, readCount}
}

// PermitsBlock only does the blocking of PermitsRelease: it frees an id that nobody has.
func PermitsBlock(k CounterKeys, ids string, block time.Duration) Call[Grant] {
	call := PermitsRelease(k, ids, block, "")
	call.Args[0] = string(make([]byte, PermitIDLength))
	return call
}

// PermitsReleaseAll frees all of the permits, or none if one is not out.
func PermitsReleaseAll(k CounterKeys, r Receipt, ids string, now time.Time, publish string) Call[Grant] {
	args := []string{r.number(), ids, epochMillis(now), publish, k.idle()}
	return Call[Grant]{permitsReleaseIDs, k.with(r, k.Permits), args, readCount}
}

// Move is a new lease for permits, under the same ids or under new ones.
type Move struct {
	From, To string
	Lease    time.Duration // negative: it never ends
	Undo     bool          // it takes back the request of its receipt, and blocks that; it can be repeated
	AtLeast  bool          // a lease that lasts longer is left alone
}

// PermitsMove changes all of the permits, or none if one is not out.
func PermitsMove(k CounterKeys, r Receipt, m Move, now time.Time, publish string) Call[Grant] {
	lease := "-1"
	if m.Lease >= 0 {
		lease = millis(m.Lease)
	}
	way := flag(m.Undo)
	if m.AtLeast {
		way = "2"
	}
	args := []string{r.number(), m.From, m.To, lease, epochMillis(now), publish, way, k.idle()}
	return Call[Grant]{permitsMove, k.with(r, k.Permits), args, readCount}
}

// PermitsLease reads what is left of the lease of one permit, as Grant.TTL: -1 ms if it never ends.
func PermitsLease(k CounterKeys, id string, now time.Time) Call[Grant] {
	return Call[Grant]{permitsLease, []string{k.Counter, k.Permits}, []string{id, epochMillis(now)}, readCount}
}

// PermitsCheck reads the remaining lease of each hold, which is given by its ids: the time until
// its first permit ends, or 0 if a permit is gone.
func PermitsCheck(k CounterKeys, holds []string, now time.Time) Call[[]time.Duration] {
	read := func(m rueidis.RedisMessage) ([]time.Duration, error) {
		numbers, err := m.AsIntSlice()
		if err != nil {
			return nil, err
		}
		if len(numbers) != len(holds) {
			return nil, fmt.Errorf("the server replied %d leases for %d holds", len(numbers), len(holds))
		}
		leases := make([]time.Duration, len(numbers))
		for i, ms := range numbers {
			leases[i] = duration(max(ms, 0))
		}
		return leases, nil
	}
	return Call[[]time.Duration]{permitsCheck, []string{k.Counter, k.Permits}, append([]string{epochMillis(now)}, holds...), read}
}

// PermitsRenew renews the ids of each hold that has all its permits. A lease of 0 only looks.
func PermitsRenew(k CounterKeys, holds []string, lease time.Duration, now time.Time) Call[[]bool] {
	return PermitsRenewWithin(k, holds, lease, now, -1)
}

// PermitsRenewWithin is PermitsRenew, but fails if the server's clock is more than lag behind now.
// A negative lag is no limit.
func PermitsRenewWithin(k CounterKeys, holds []string, lease time.Duration, now time.Time, lag time.Duration) Call[[]bool] {
	most := "-1"
	if lag >= 0 {
		most = strconv.FormatInt(lag.Milliseconds(), 10)
	}
	args := append([]string{millisOrZero(lease), epochMillis(now), k.idle(), most}, holds...)
	return Call[[]bool]{permitsRenew, []string{k.Counter, k.Permits}, args, readRenewed(len(holds))}
}

// Permit is one that is out.
type Permit struct {
	ID    string        // as Redis has it: 16 bytes, or 32 digits from Redisson before 3.17
	Lease time.Duration // what is left of it; negative: it never ends
	Note  string        // see Noted
}

// PermitsHeld lists so many of the permits that are out, those first that end first.
func PermitsHeld(k CounterKeys, most int, now time.Time) Call[[]Permit] {
	keys := []string{k.Counter, k.Permits, NotesKey(k.Counter)}
	return Call[[]Permit]{permitsHeld, keys, []string{strconv.Itoa(most), epochMillis(now)}, readPermits}
}

func readPermits(m rueidis.RedisMessage) ([]Permit, error) {
	list, err := m.ToArray()
	if err != nil {
		return nil, err
	}
	if len(list)%3 != 0 {
		return nil, fmt.Errorf("the server replied %d elements instead of three for each permit", len(list))
	}
	permits := make([]Permit, 0, len(list)/3)
	for one := range slices.Chunk(list, 3) {
		id, idErr := one[0].ToString()
		left, leftErr := one[1].AsInt64()
		note, noteErr := one[2].ToString()
		if err := cmp.Or(idErr, leftErr, noteErr); err != nil {
			return nil, err
		}
		permits = append(permits, Permit{ID: id, Lease: duration(left), Note: note})
	}
	return permits, nil
}

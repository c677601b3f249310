package main

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/redlatch/redlatch/bench/internal/figures"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
)

// lookEvery is how often the new master is asked which locks their holders still have.
const lookEvery = 50 * time.Millisecond

// leasesOfOwners returns the TTL of each lock, or -2 if the given owner does not have that lock.
const leasesOfOwners = `local left = {}
for i, key in ipairs(KEYS) do
  left[i] = redis.call('hexists', key, ARGV[i]) == 1 and redis.call('pttl', key) or -2
end
return left`

// release is what became of a lock that was released as its master died. The server tells that, in
// the same way for both libraries. A waiter can't, because it may sleep while the lock is free.
type release struct {
	owner     string    // the holder's field in the lock
	failed    bool      // the call has returned an error
	leaseEnds time.Time // at the earliest, by the last look that found the holder
	gone      time.Time // of the first look that did not; zero until then
}

// releases are in the order of failoverName.
type releases []release

// readReleases finds the holder and the lease of each lock.
func readReleases(master *redistest.Node) (releases, error) {
	all := make(releases, failoverLocks)
	for i := range all {
		reply, err := master.TryDo("HKEYS", failoverName(i))
		if err != nil {
			return nil, err
		}
		owners := reply.Texts()
		if len(owners) != 1 {
			return nil, fmt.Errorf("%s has the owners %q", failoverName(i), owners)
		}
		all[i].owner = owners[0]
	}
	_, err := all.look(master)
	return all, err
}

// look asks the master once, and says whether all holders are gone.
func (all releases) look(master *redistest.Node) (done bool, err error) {
	ask := []string{"EVAL", leasesOfOwners, strconv.Itoa(len(all))}
	for i := range all {
		ask = append(ask, failoverName(i))
	}
	for i := range all {
		ask = append(ask, all[i].owner)
	}
	asked := time.Now()
	reply, err := master.TryDo(ask...)
	if err != nil {
		return false, err
	}
	answered, done := time.Now(), true
	for i, left := range reply.List() {
		r := &all[i]
		if left.Int() != -2 {
			r.leaseEnds, done = asked.Add(time.Duration(left.Int()-1)*time.Millisecond), false
		} else if r.gone.IsZero() {
			r.gone = answered
		}
	}
	return done, nil
}

// watch looks until all holders are gone, or patience is over. A new master of a cluster can refuse
// requests for a moment, so only the error of the last look counts.
func (all releases) watch(ctx context.Context, master *redistest.Node) error {
	end := time.Now().Add(patience)
	return poll(ctx, lookEvery, func() (bool, error) {
		done, err := all.look(master)
		if time.Now().After(end) {
			return true, err
		}
		return done, nil
	})
}

func (all releases) report(sheet *figures.Sheet, figure, library string, replaced time.Time) {
	var failed, stayed, free int
	var last time.Duration
	for _, r := range all {
		if !r.gone.IsZero() {
			free, last = free+1, max(last, r.gone.Sub(replaced))
		}
		if r.failed {
			failed++
			if r.gone.IsZero() || !r.gone.Before(r.leaseEnds) {
				stayed++
			}
		}
	}
	sheet.Count(figure+": releases that failed", library, failed, "releases")
	sheet.Count(figure+": of their locks, not released within the lease", library, stayed, "locks")
	sheet.Count(figure+": locks that are free within a minute", library, free, "locks")
	sheet.Number(figure+": last of these free after the new master", library, last.Seconds(), "s")
}

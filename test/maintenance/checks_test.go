package maintenance

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/countdown"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/rlock"
	"github.com/redlatch/redlatch/semaphore"
)

// probeNames are in each shard, also after a reshard.
var probeNames = []string{nameIn("probe", 0), nameIn("probe", hotSlots-1), nameIn("probe", hotSlots), nameIn("probe", thirdFrom)}

// probe makes single attempts at free locks, which must all succeed on servers that are well.
func (r *run) probe(c *redlatch.Client) error {
	ctx, cancel := context.WithTimeout(r.t.Context(), patience)
	defer cancel()
	for _, name := range probeNames {
		hold, err := rlock.New(c, name).TryLock(ctx)
		if err == nil {
			err = hold.Unlock(ctx)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// checkClients asks the same of each client as of a new one.
func (r *run) checkClients() {
	fresh, master := r.mustOpen("new"), r.masterOf(0)
	replicated := len(r.replicasOf(master)) > 0
	for _, name := range slices.Sorted(maps.Keys(r.clients)) {
		c := r.clients[name]
		assert.NoError(r.t, r.probe(c), "the client %q after the work", name) //nolint:testifylint // the other checks must run too
		if replicated {
			assert.NoError(r.t, r.waitsForReplicas(c, master), "the client %q after the work", name) //nolint:testifylint // the other checks must run too
		}
		if c != fresh {
			assert.NoError(r.t, r.wakes(c, fresh, master, nameIn("wake-"+name, 0)), "the client %q after the work", name)
		}
	}
}

// waitsForReplicas finds a client that still goes without a replica that has come back.
func (r *run) waitsForReplicas(c *redlatch.Client, master *server) error {
	waits := func() string { return master.info("commandstats")["cmdstat_wait"] }
	return eventually(r.limit(grace), func() error {
		before := waits()
		hold, err := rlock.New(c, probeNames[0]).TryLock(r.t.Context())
		if err != nil {
			return err
		}
		if waits() == before {
			err = errors.New("it acquires a lock without WAIT")
		}
		return errors.Join(err, hold.Unlock(r.t.Context()))
	})
}

// wakes is nil if a waiter of the client hears the release of another client.
func (r *run) wakes(c, other *redlatch.Client, master *server, name string) error {
	ctx, cancel := context.WithTimeout(r.t.Context(), patience)
	defer cancel()
	hold, err := rlock.New(other, name).Lock(ctx)
	if err != nil {
		return err
	}
	woken := make(chan error)
	go func() {
		hold, err := rlock.New(c, name).Lock(ctx)
		if err == nil {
			err = hold.Unlock(ctx)
		}
		woken <- err
	}()
	err = eventually(r.limit(grace), func() error {
		for _, n := range append([]*server{master}, r.nodes...) {
			if slices.ContainsFunc(n.Channels(r.t), func(channel string) bool { return strings.Contains(channel, name) }) {
				return nil
			}
		}
		return errors.New("its waiter does not listen")
	})
	time.Sleep(rest) // a waiter asks once more when it has subscribed
	defer time.AfterFunc(r.limit(grace/2), cancel).Stop()
	return errors.Join(err, hold.Unlock(ctx), <-woken)
}

// checkCounts gives the calls time that are completed in the background.
func (r *run) checkCounts(l *load) {
	c, ctx := r.clients["new"], r.t.Context()
	latch, plain := countdown.New(c, latchName), semaphore.New(c, semaphoreName)
	assert.NoError(r.t, eventually(r.limit(grace), func() error { //nolint:testifylint // the other checks must run too
		count, err := latch.Count(ctx)
		if calls := l.counted.Load(); err == nil && firstCount-count != calls {
			err = fmt.Errorf("the latch has counted %d of %d calls", firstCount-count, calls)
		}
		for name, want := range map[string]int{expirableName: permits, nameIn("early-permit", 3): 1, nameIn("late-permit", 3): 1} {
			free, other := semaphore.NewExpirable(c, name).AvailablePermits(ctx)
			err = errors.Join(err, other, whole(name, free, want))
		}
		free, other := plain.AvailablePermits(ctx)
		return errors.Join(err, other, whole(semaphoreName, free, permits))
	}))
	_, err := latch.Delete(ctx)
	require.NoError(r.t, err)
	_, err = plain.Delete(ctx)
	require.NoError(r.t, err)
	for _, name := range []string{expirableName, nameIn("early-permit", 3), nameIn("late-permit", 3)} {
		_, err = semaphore.NewExpirable(c, name).Delete(ctx)
		require.NoError(r.t, err)
	}
}

func whole(name string, free, want int) error {
	if free != want {
		return fmt.Errorf("%s has %d permits of %d", name, free, want)
	}
	return nil
}

// checkNothingLeft looks while the clients live, and gives up before a lease has passed.
func (r *run) checkNothingLeft() {
	assert.NoError(r.t, eventually(r.limit(config.DefaultSubscriptionLinger+grace), func() error {
		var left []string
		for _, n := range r.nodes {
			left = slices.Concat(left, fixture.Locks(n.Do(r.t, "KEYS", "*").Texts()), n.Channels(r.t))
		}
		left = slices.DeleteFunc(left, func(name string) bool {
			return strings.HasPrefix(name, config.TokenPrefix) || name == "__sentinel__:hello"
		})
		for name, c := range r.clients {
			if stats := c.Stats(); stats != (redlatch.Stats{}) {
				left = append(left, fmt.Sprintf("%+v in the client %s", stats, name))
			}
		}
		if len(left) > 0 {
			return fmt.Errorf("left behind: %q", left)
		}
		return nil
	}))
}

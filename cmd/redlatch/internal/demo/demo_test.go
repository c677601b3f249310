package demo

import (
	"context"
	"io"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/internal/testkit/size"
	"github.com/redlatch/redlatch/rlock"
)

func TestMain(m *testing.M) {
	redistest.DiscardDefaultLog()
	goleak.VerifyTestMain(m)
}

// watcher is a Viewer that counts the events. react can do something about them.
type watcher struct {
	info    Info
	seen    map[EventKind]int
	verdict *Verdict
	react   func(Event)
}

func (w *watcher) Begin(i Info, _ *Board) { w.info, w.seen = i, make(map[EventKind]int) }

func (w *watcher) Event(e Event) {
	w.seen[e.Kind]++
	if w.react != nil {
		w.react(e)
	}
}

func (w *watcher) End(v Verdict) { w.verdict = &v }

// options is a demo of 2 s with a short lease. On the virtual clock it has an in-memory server.
func options(t *testing.T, kind string) Options {
	t.Helper()
	k, err := KindNamed(kind)
	require.NoError(t, err)
	o := Options{
		Kind: k, Name: "order:1001", Workers: 4, For: 2 * time.Second, Hold: 20 * time.Millisecond, Lease: 500 * time.Millisecond,
	}
	if redistest.OnVirtualClock() {
		o.Servers.Servers = config.Single(redistest.Start(t).URL())
	}
	return o
}

// runUntil runs a demo on the real clock, with a lease that no stall outlasts, until there are
// enough events.
func runUntil(t *testing.T, o Options, w *watcher, enough func(Event) bool) (Verdict, error) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	o.For, o.Lease = time.Minute, time.Minute
	w.react = func(e Event) {
		if enough(e) {
			cancel()
		}
	}
	return Run(ctx, o, w)
}

// requireExclusion asserts what is true after any demo of a lock that works.
func requireExclusion(t *testing.T, v Verdict, err error) {
	t.Helper()
	require.NoError(t, err)
	require.Empty(t, v.Problems)
	require.True(t, v.OK())
	require.Zero(t, v.Overlaps)
	require.Equal(t, v.Sections-v.Reads, v.Counter)
	require.Positive(t, v.Sections)
}

func TestALockOfEachKindExcludes(t *testing.T) {
	t.Parallel()
	for _, kind := range kinds {
		t.Run(kind.Name, func(t *testing.T) {
			t.Parallel()
			fixture.Virtual(t, func(t *testing.T) {
				var w watcher
				v, err := Run(t.Context(), options(t, kind.Name), &w)
				requireExclusion(t, v, err)
				require.Equal(t, v, *w.verdict)
				require.Equal(t, []string{"go-1", "go-2", "go-3", "go-4"}, w.info.Workers)
				require.Positive(t, v.HandOffs)
				require.LessOrEqual(t, v.P50, v.P99)
				require.Equal(t, 4, w.seen[Left])
				require.EqualValues(t, v.Sections, w.seen[Released])
				require.Nil(t, v.Crash)
				if kind.Reader != nil {
					require.Positive(t, v.Counter, "there were writers")
					require.Greater(t, v.Together, 1, "there were readers at the same time")
				}
			})
		})
	}
}

func TestTheLockOfACrashedWorkerIsFreeAfterItsLease(t *testing.T) {
	fixture.Virtual(t, func(t *testing.T) {
		for _, kind := range []string{"plain", "read-write"} {
			o := options(t, kind)
			o.Crash = true
			var w watcher
			v, err := Run(t.Context(), o, &w)
			requireExclusion(t, v, err)
			require.NotNil(t, v.Crash)
			require.NotEmpty(t, v.Crash.Next)
			require.Positive(t, v.Crash.Lease)
			require.GreaterOrEqual(t, v.Crash.After, v.Crash.Lease)
			require.Equal(t, 1, w.seen[Crashed])
			require.Equal(t, 1, w.seen[Restarted])
		}
	})
}

func TestTheDemoLeavesNothingOnARealServer(t *testing.T) {
	server := redistest.Start(t)
	o := options(t, "plain")
	o.Servers.Servers = config.Single(server.URL())
	var w watcher
	v, err := runUntil(t, o, &w, func(Event) bool { return w.seen[Released] >= 20 })
	requireExclusion(t, v, err)
	fixture.RequireNothingLeft(t, server)
}

func TestAWorkerInAJVMTakesPart(t *testing.T) {
	size.NotShort(t)
	for _, name := range []string{"plain", "read-write"} {
		t.Run(name, func(t *testing.T) {
			o := options(t, name)
			o.Workers, o.Java, o.Hold = 1, true, 20*time.Millisecond
			var w watcher
			sections := make(map[string]int) // one section in three writes
			v, err := runUntil(t, o, &w, func(e Event) bool {
				if e.Kind == Released {
					sections[e.Worker]++
				}
				return sections["go-1"] > 3 && sections["java-1"] > 3
			})
			requireExclusion(t, v, err)
			require.Contains(t, w.info.Java, "Redisson ")
			require.Contains(t, w.info.Server, "redis-server")
			java := v.Workers[1]
			require.Equal(t, "java-1", java.Worker)
			require.Positive(t, v.Workers[0].Sections)
			require.Greater(t, java.Sections, java.Reads)
			require.Equal(t, o.Kind.Reader != nil, java.Reads > 0)
		})
	}
}

func TestABrokenLockIsFound(t *testing.T) {
	var number atomic.Int64
	none := func(c *redlatch.Client, name string) redlatch.Locker { // another lock for each section
		return rlock.New(c, name+strconv.FormatInt(number.Add(1), 10))
	}
	for name, c := range map[string]struct {
		kind    string
		broken  func(*Kind)
		updates bool // updates are expected to be lost
	}{
		"no exclusion":                  {"plain", func(k *Kind) { k.New = none }, true},
		"readers don't exclude writers": {"read-write", func(k *Kind) { k.Reader = none }, false},
		"writers don't exclude":         {"read-write", func(k *Kind) { k.New = none }, true},
		"writers take the read side":    {"read-write", func(k *Kind) { k.New = k.Reader }, true},
	} {
		t.Run(name, func(t *testing.T) {
			fixture.Virtual(t, func(t *testing.T) {
				o := options(t, c.kind)
				c.broken(&o.Kind)
				var w watcher
				v, err := Run(t.Context(), o, &w)
				require.NoError(t, err)
				require.False(t, v.OK())
				require.Positive(t, v.Overlaps)
				require.Contains(t, v.Problems[0], "found another worker inside")
				require.Positive(t, w.seen[Overlap])
				require.Equal(t, c.updates, v.Counter < v.Sections-v.Reads)
			})
		})
	}
}

func TestAWorkerSeesWhoIsInside(t *testing.T) {
	s := server{cfg: config.Config{Servers: config.Single(redistest.Start(t).URL())}}
	var err error
	s.data, err = s.connect(t.Context())
	require.NoError(t, err)
	defer s.data.Close()
	for _, c := range []struct {
		inside []Mode
		enters Mode
		sees   string
	}{
		{nil, Writes, ""},
		{nil, "", ""},
		{[]Mode{Reads, Reads}, Reads, ""},
		{[]Mode{Reads, Reads}, Writes, "2 readers inside"},
		{[]Mode{Writes}, Reads, "1 writer inside"},
		{[]Mode{Writes}, Writes, "2 workers inside"},
		{[]Mode{""}, "", "2 workers inside"},
	} {
		w := &worker{session: &session{data: s.data, keys: newKeys()}}
		var overlap string
		for _, mode := range append(c.inside, c.enters) {
			own, other := w.keys.counters(mode)
			overlap, err = w.countIn(mode, own, other)
			require.NoError(t, err)
		}
		require.Equal(t, c.sees, overlap, "%q enters after %q", c.enters, c.inside)
	}
}

func TestTheEndOfTheContextEndsTheDemoWithAVerdict(t *testing.T) {
	var w watcher
	v, err := runUntil(t, options(t, "plain"), &w, func(e Event) bool { return e.Kind == Released })
	requireExclusion(t, v, err)
	require.Equal(t, "an in-memory server", w.info.Server)
	require.Less(t, v.Took, 30*time.Second)
}

func TestThereIsNoVerdictIfTheServerDies(t *testing.T) {
	server := redistest.Start(t)
	o := options(t, "plain")
	o.Servers.Servers = config.Single(server.URL())
	var w watcher
	_, err := runUntil(t, o, &w, func(e Event) bool {
		if e.Kind == Released {
			server.Kill(t)
		}
		return e.Kind == Released
	})
	require.ErrorContains(t, err, "read the number")
	require.Nil(t, w.verdict)
}

func TestOptionsOutOfRangeAreRefused(t *testing.T) {
	for want, change := range map[string]func(*Options){
		"no lock kind":         func(o *Options) { o.Kind = Kind{} },
		"name is empty":        func(o *Options) { o.Name = "" },
		"65 workers":           func(o *Options) { o.Workers = 65 },
		"demo length is 1ms":   func(o *Options) { o.For = time.Millisecond },
		"section length is 3s": func(o *Options) { o.Hold = 3 * time.Second },
		"lease is 1ms":         func(o *Options) { o.Lease = time.Millisecond },
		"too long to see":      func(o *Options) { o.Lease, o.Crash = time.Second, true },
		"counterpart in Java":  func(o *Options) { o.Java, o.Kind.Java = true, nil },
		"length of the demo, ": func(o *Options) { o.Lease = time.Hour },
	} {
		o := options(t, "plain")
		change(&o)
		_, err := Run(t.Context(), o, NewLines(io.Discard))
		require.ErrorContains(t, err, want)
	}
	_, err := KindNamed("fast")
	require.ErrorContains(t, err, `"fast"; must be one of: plain`)
}

func TestTheJVMGetsTheSameServers(t *testing.T) {
	for _, c := range []struct {
		servers config.Servers
		want    string // parts of the YAML, or of the error
	}{
		{config.Single("rediss://me:p%22w@h:7/3"), `"lockWatchdogTimeout":1000|"singleServerConfig":{"address":"rediss://h:7"|"database":3|"username":"me"|"password":"p\"w"`},
		{config.Cluster("h:1", "h:2"), `"clusterServersConfig":{|"nodeAddresses":["redis://h:1","redis://h:2"]|"shardedSubscriptionMode":"AUTO"`},
		{config.Sentinel("m", "redis://:watch@h:1"), `"sentinelServersConfig":{|"masterName":"m"|"sentinelAddresses":["redis://h:1"]|"sentinelPassword":"watch"`},
		{config.MasterSlave("h:1", "h:2"), `"masterSlaveServersConfig":{|"masterAddress":"redis://h:1"|"slaveAddresses":["redis://h:2"]`},
		{config.Replicated("h:1", "h:2"), `"replicatedServersConfig":{|"nodeAddresses":["redis://h:1","redis://h:2"]`},
		{config.Single("redis+uds:///tmp/s"), "cannot reach"},
	} {
		yaml, err := redissonYAML(config.Config{Servers: c.servers}, time.Second)
		if err != nil {
			yaml = err.Error()
		}
		for part := range strings.SplitSeq(c.want, "|") {
			require.Contains(t, yaml, part)
		}
	}
	_, err := redissonYAML(config.Config{Servers: config.Cluster("h:1"), NATMapper: func(a string) string { return a }}, time.Second)
	require.ErrorContains(t, err, "natMapper")
}

func TestServersAreDescribedWithoutPasswords(t *testing.T) {
	for want, servers := range map[string]config.Servers{
		"Redis at redis://h:1":                           config.Single("redis://:secret@h:1"),
		"the Redis cluster at h:1 and 1 more":            config.Cluster("h:1", "h:2"),
		`the master "m" of the sentinels at redis://h:1`: config.Sentinel("m", "redis://:secret@h:1"),
		"the replicated Redis at redis://h:1 and 2 more": config.Replicated("redis://:secret@h:1", "h:2", "h:3"),
	} {
		require.Equal(t, want, describe(servers))
	}
}

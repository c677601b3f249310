package demo

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

const ms = time.Millisecond

func TestOverlapsAreThoseThatALockMustPrevent(t *testing.T) {
	read := func(from, to time.Duration) span { return span{from: from, to: to, reading: true} }
	write := func(from, to time.Duration) span { return span{from: from, to: to} }
	for name, c := range map[string]struct {
		spans              []span
		overlaps, together int
	}{
		"one after the other":             {[]span{write(0, 10), write(10, 20), write(25, 30)}, 0, 0},
		"two inside the first":            {[]span{write(0, 100), write(10, 20), write(30, 40), write(100, 110)}, 2, 0},
		"readers together":                {[]span{read(0, 10), read(5, 20), write(20, 30), read(30, 40), read(31, 35)}, 0, 2},
		"a writer with a reader":          {[]span{read(0, 30), read(5, 10), write(20, 40)}, 1, 2},
		"two readers with a writer":       {[]span{write(0, 30), read(5, 10), read(20, 40)}, 2, 1},
		"two writers, then a reader":      {[]span{write(0, 10), write(9, 20), read(20, 30)}, 1, 1},
		"a writer with the second of two": {[]span{write(0, 30), read(30, 60), write(40, 50), read(50, 70)}, 1, 2},
	} {
		require.Equal(t, c.overlaps, overlaps(c.spans), name)
		require.Equal(t, c.together, together(c.spans), name)
	}
}

func TestHandOffsCountOnlyIfTheNextWorkerWaited(t *testing.T) {
	n, p50, p99 := handOffs([]span{
		{from: 0, to: 10 * ms},
		{waiting: 5 * ms, from: 12 * ms, to: 20 * ms},                // 2 ms
		{waiting: 30 * ms, from: 31 * ms, to: 40 * ms},               // began to wait later
		{waiting: 35 * ms, from: 43 * ms, to: 50 * ms},               // 3 ms
		{waiting: 45 * ms, from: 51 * ms, to: 900 * ms},              // 1 ms
		{waiting: 45 * ms, from: 904 * ms, to: 999 * ms},             // 4 ms
		{waiting: 950 * ms, from: 1000 * ms, crashed: true, to: 2e9}, // 1 ms
		{waiting: 950 * ms, from: 3e9, to: 4e9},                      // after a crash
	})
	require.Equal(t, []any{5, 2 * ms, 4 * ms}, []any{n, p50, p99})

	n, p50, p99 = handOffs([]span{
		{from: 0, to: 10 * ms},
		{waiting: 5 * ms, from: 11 * ms, to: 40 * ms, reading: true},  // 1 ms
		{waiting: 5 * ms, from: 13 * ms, to: 20 * ms, reading: true},  // 3 ms after the writer
		{waiting: 20 * ms, from: 21 * ms, to: 30 * ms, reading: true}, // did not have to wait
		{waiting: 15 * ms, from: 42 * ms, to: 50 * ms},                // 2 ms after the last reader
	})
	require.Equal(t, []any{3, 2 * ms, 3 * ms}, []any{n, p50, p99})
}

// boardWith returns a board with the given events.
func boardWith(workers []string, events ...Event) *Board {
	b := newBoard(workers, false, &watcher{seen: make(map[EventKind]int)})
	for _, e := range events {
		b.record(e)
	}
	return b
}

func TestALockThatPassesOnDuringTheLeaseOfACrashedWorkerIsAnOverlap(t *testing.T) {
	v := boardWith([]string{"a", "b"},
		Event{At: 0, Worker: "a", Kind: Waiting}, Event{At: 1 * ms, Worker: "a", Kind: Acquired},
		Event{At: 2 * ms, Worker: "b", Kind: Waiting},
		Event{At: 5 * ms, Worker: "a", Kind: Crashed, Took: 100 * ms},
		Event{At: 50 * ms, Worker: "b", Kind: Acquired}, Event{At: 60 * ms, Worker: "b", Kind: Released},
	).verdict()
	require.Equal(t, 1, v.Overlaps)
	require.Equal(t, Crash{Worker: "a", At: 5 * ms, Lease: 100 * ms, Next: "b", After: 45 * ms}, *v.Crash)
}

func TestTheVerdictNamesEveryProblem(t *testing.T) {
	for _, c := range []struct {
		verdict Verdict
		want    []string
	}{
		{Verdict{Sections: 10, Counter: 9, Overlaps: 1, Crash: &Crash{Worker: "a"}, Took: 3 * time.Second}, []string{
			"1 section found another worker inside: the lock does not work",
			"the counter is 9 after 10 sections: updates were lost",
			"nobody got the lock after a crashed, although its lease had expired",
		}},
		{Verdict{Sections: 10, Reads: 8, Counter: 1}, []string{"the counter is 1 after 2 writing sections: updates were lost"}},
		{Verdict{}, []string{"no worker got the lock; does another program hold it?"}},
	} {
		require.Equal(t, c.want, c.verdict.problems(time.Second))
	}
}

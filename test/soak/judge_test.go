//go:build unix

package soak

import (
	"iter"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// inside is a section without faults, in milliseconds: the calls, and how long it was trusted.
func inside(worker, lock string, from, to, until, token int64, w write) []record {
	const ms = int64(time.Millisecond)
	return []record{
		{What: entered, Worker: worker, Lock: lock, Call: (from - 1) * ms, At: from * ms, Token: token, Until: until * ms},
		{What: left, Worker: worker, Lock: lock, Call: to * ms, At: (to + 15) * ms, Token: token, Until: until * ms, Wrote: to * ms, Write: w},
	}
}

func pointers(records []record) iter.Seq[*record] {
	return func(yield func(*record) bool) {
		for i := range records {
			if !yield(&records[i]) {
				return
			}
		}
	}
}

func TestJudgeFindsWhatIsWrongAndExcusesWhatIsKnown(t *testing.T) {
	t.Parallel()
	const second = int64(time.Second)
	waiter := record{What: entered, Worker: "b", Lock: "plain", At: second, Until: 2 * second}
	afterFault := func(worker, lock string, call int64) []record {
		return []record{
			{What: mended, Call: 1, At: 2},
			{What: refused, Worker: worker, Lock: lock, Call: call, At: 6 * second},
			{What: entered, Worker: "b", Lock: "plain", Call: 5 * second, At: 6 * second, Until: 7 * second},
		}
	}
	loss := record{What: mended, Call: int64(15 * time.Millisecond), At: int64(16 * time.Millisecond), Loses: "a crash"}
	for name, test := range map[string]struct {
		records []record
		more    []record
		wrong   string // of the first complaint; "" for none
	}{
		"one after the other": {inside("a", "plain", 10, 20, 90, 0, written), inside("b", "plain", 30, 40, 90, 0, written), ""},
		"both inside":         {inside("a", "plain", 10, 30, 90, 0, written), inside("b", "plain", 20, 40, 90, 0, written), "two owners"},
		"both inside after a loss of data": {
			append(inside("a", "plain", 10, 30, 90, 0, written), loss), inside("b", "plain", 20, 40, 90, 0, written), "",
		},
		"both inside after planned work": {
			append(inside("a", "plain", 10, 30, 90, 0, written), record{What: mended, Call: loss.Call, At: loss.At}),
			inside("java", "plain", 20, 40, 90, 0, written), "two owners",
		},
		"an update lost to a late writer": {
			inside("a", "plain", 10, 40, 15, 0, written), inside("b", "plain", 20, 50, 90, 0, overwrote), "",
		},
		"an update lost in spite of a gate": {
			inside("a", "fenced", 10, 40, 15, 1, written), inside("b", "fenced", 20, 50, 90, 2, overwrote), "update",
		},
		"a token that is no greater": {
			inside("a", "fenced", 10, 20, 90, 2, written), inside("b", "fenced", 30, 40, 90, 1, outdated), "no order",
		},
		"a long wait beside a free lock": {
			inside("a", "plain", 10, 20, 90, 0, written), []record{waiter}, "was free",
		},
		"a long wait while releases are slow": {
			inside("a", "plain", 10, 20, 90, 0, written),
			[]record{waiter, {What: left, Worker: "a", Call: second / 2, At: second, Write: written}}, "",
		},
		"a long wait beside a call in Java that a fault has hit":  {afterFault("java.1/0", "plain", 1), nil, ""},
		"a long wait beside such a call for another lock":         {afterFault("java.1/0", "fenced", 1), nil, "was free"},
		"a long wait beside such a call in Go":                    {afterFault("go1.1/0", "plain", 1), nil, "was free"},
		"a long wait beside a call in Java that no fault has hit": {afterFault("java.1/0", "plain", 4*second), nil, "was free"},
		"a long wait during a fault": {
			inside("a", "plain", 10, 20, 90, 0, written), []record{waiter, {What: mended, Call: 1, At: second}}, "",
		},
	} {
		v := judge(pointers(append(test.records, test.more...)), 100*time.Millisecond)
		if test.wrong == "" {
			require.Empty(t, v.wrong, name)
			continue
		}
		require.NotEmpty(t, v.wrong, name)
		require.Contains(t, v.wrong[0], test.wrong, name)
	}
}

func TestCallsInJavaExcuseOnlySoMuchWaiting(t *testing.T) {
	t.Parallel()
	const second = int64(time.Second)
	run := func(waited, length int64) *verdict {
		served := (5 + waited) * second
		return judge(pointers([]record{
			{What: mended, Call: 1, At: 2},
			{What: refused, Worker: "java.1/0", Lock: "plain", Call: 1, At: served},
			{What: entered, Worker: "b", Lock: "plain", Call: 5 * second, At: served, Until: served + second},
			{What: refused, Worker: "b", Lock: "fenced", Call: length * second, At: length * second},
		}), time.Second)
	}
	require.Empty(t, run(15, 60).wrong)
	require.Contains(t, run(15, 60).String(), "excuse: 15s at most, of 16s")
	require.Equal(t, []string{"plain: calls in Java excuse 20s of waiting beside the free lock, which is too much"}, run(20, 60).wrong)
	require.Empty(t, run(20, 300).wrong)
}

func TestReaderMayWaitOnlyBesideALongReadAfterJavaGaveUp(t *testing.T) {
	t.Parallel()
	const lock, ms = "read-write", int64(time.Millisecond)
	for name, test := range map[string]struct {
		refusal  record
		readEnds int64
		wrong    int
	}{
		"Java gave up before":       {record{Worker: "java.1/0", Lock: lock, At: ms}, 990, 0},
		"the read ended early":      {record{Worker: "java.1/0", Lock: lock, At: ms}, 500, 1},
		"Java gave up afterwards":   {record{Worker: "java.1/0", Lock: lock, At: 1100 * ms}, 990, 1},
		"Java gave up another lock": {record{Worker: "java.1/0", Lock: "plain", At: ms}, 990, 1},
		"Java did not wait":         {record{Worker: "java.1/0", Lock: lock, At: ms, Once: true}, 990, 1},
		"Go gave up":                {record{Worker: "go1.1/0", Lock: lock, At: ms}, 990, 1},
	} {
		records := inside("a", lock, 10, test.readEnds, 2000, 0, written)
		records[0].Shared = true
		test.refusal.What = refused
		reader := record{What: entered, Worker: "b", Lock: lock, Shared: true, Call: 20 * ms, At: 1000 * ms, Until: 2000 * ms}
		v := judge(pointers(append(records, test.refusal, reader)), 100*time.Millisecond)
		require.Len(t, v.tooLong, test.wrong, name)
	}
}

func TestVerdictNamesTheCausesOfExcusedOverlaps(t *testing.T) {
	t.Parallel()
	const ms = int64(time.Millisecond)
	v := judge(pointers(slices.Concat(
		[]record{{What: mended, Call: 15 * ms, At: 16 * ms, Loses: "a crash"}, {What: mended, Call: 115 * ms, At: 116 * ms, Loses: "a takeover"}},
		inside("a", "plain", 10, 30, 90, 0, written), inside("b", "plain", 20, 40, 90, 0, written),
		inside("a", "plain", 110, 130, 190, 0, written), inside("java", "plain", 120, 140, 190, 0, written),
	)), 100*time.Millisecond)
	require.Contains(t, v.String(), "loss of data: 2\n  1 after a crash, in Go alone\n  1 after a takeover, with Java\n")
}

// Readers may always be inside, and then there are more of them than package linear has numbers.
func TestJudgeCountsOwnersThatAreInsideTogether(t *testing.T) {
	t.Parallel()
	var list []*section
	for i := range int64(100) {
		list = append(list, &section{
			owner: strconv.FormatInt(i, 10), shared: true,
			called: 10_000 * i, entered: 10_000*i + 1, from: 10_000*i + 1, to: 10_000*i + 15_000, left: 10_000*i + 16_000,
		})
	}
	all := windows(list)
	require.Len(t, all, 1)
	require.NoError(t, all[0].check(readWrite))
}

func TestThrottlingExcusesOnlyAShortWaitOfItsOwnProcess(t *testing.T) {
	t.Parallel()
	const ms = int64(time.Millisecond)
	for name, test := range map[string]struct {
		process    string
		at, served int64
		wrong      int
	}{
		"its process throttles":     {"go1.1", 5000, 7400, 0},
		"it waits for too long":     {"go1.1", 5000, 7600, 1},
		"another process throttles": {"go2.1", 5000, 7400, 1},
		"it throttled earlier":      {"go1.1", 4000, 7400, 1},
	} {
		v := judge(pointers([]record{
			{What: throttled, Worker: test.process, At: test.at * ms},
			{What: entered, Worker: "go1.1/0", Lock: "plain", Call: 5000 * ms, At: test.served * ms, Until: 9000 * ms},
		}), time.Second)
		require.Len(t, v.tooLong, test.wrong, name)
	}
}

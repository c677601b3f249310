//go:build unix

package soak

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// busy is n sections of the workers in rotation, so many milliseconds apart, from the first second
// on.
func busy(lock string, n, apart int64, workers ...string) (all []record) {
	for i := range n {
		from := 1000 + i*apart
		one := inside(workers[int(i)%len(workers)], lock, from, from+apart-2, from+1000, 0, written)
		one[1].At = one[1].Call + 1
		all = append(all, one...)
	}
	return all
}

func TestJudgeFindsAProcessThatIsPassedOver(t *testing.T) { //nolint:funlen // a table of histories
	t.Parallel()
	const ms, one, other = int64(time.Millisecond), "go1.1/0", "go2.1/0"
	waits := func(worker, lock string, from, to int64) []record {
		return []record{{What: refused, Worker: worker, Lock: lock, Call: from * ms, At: to * ms}}
	}
	slow := func(worker string) (all []record) {
		for at := 1000 * ms; at < 5000*ms; at += 40 * ms {
			all = append(all,
				record{What: entered, Worker: worker, Lock: "plain:1", Call: at - 2, At: at - 1, Until: at + ms},
				record{What: left, Worker: worker, Lock: "plain:1", Call: at, At: at + 30*ms, Wrote: at, Until: at + ms, Write: written})
		}
		return all
	}
	tooMany, waiter := busy("plain", mostTurns+1, 50, one), waits("go3.1/0", "plain", 0, 9000)
	attempts := slices.Clone(tooMany)
	for i := range attempts {
		attempts[i].Once = true
	}
	var javaWaits []record
	for from := int64(500); from < 9000; from += 600 {
		javaWaits = append(javaWaits, waits("java.1/0", "plain", from, from+500)...)
	}
	reads := func(records []record) []record {
		for i := range records {
			records[i].Shared = true
		}
		return records
	}
	readers, writer := reads(busy("read-write", 70, 50, one)), waits("go3.1/0", "read-write", 0, 9000)
	longRead := reads(inside(other, "read-write", 900, 2000, 3000, 0, written))
	late := inside("go3.1/0", "plain", 4060, 4061, 5000, 0, written)
	late[0].Call = 0
	for name, test := range map[string]struct {
		records [][]record
		starved string // "" for nobody
	}{
		"one turn too many":          {[][]record{tooMany, waiter}, "go3.1"},
		"served too late":            {[][]record{tooMany, late}, "go3.1"},
		"two share the lock":         {[][]record{busy("plain", 100, 50, one, other), waiter}, "go3.1"},
		"Java asks again and again":  {[][]record{busy("plain", 100, 50, one), javaWaits}, "java.1"},
		"another process is slow":    {[][]record{tooMany, waiter, slow("go2.1/9")}, "go3.1"},
		"readers go on":              {[][]record{readers, writer}, "go3.1"},
		"readers beside a long read": {[][]record{readers, longRead, writer}, ""},
		"as many turns as allowed":   {[][]record{busy("plain", mostTurns, 50, one), waiter}, ""},
		"many sections in few turns": {[][]record{busy("plain", 300, 5, one), waiter}, ""},
		"a few long turns":           {[][]record{busy("plain", 8, 900, one), waiter}, ""},
		"its process has turns":      {[][]record{busy("plain", 150, 50, one, "go3.1/1"), waiter}, ""},
		"Java has turns":             {[][]record{busy("plain", 150, 50, one, "java.1/0"), waiter}, ""},
		"single attempts":            {[][]record{attempts, waiter}, ""},
		"it comes later":             {[][]record{tooMany, waits("go3.1/0", "plain", 2000, 9000)}, ""},
		"its process is slow":        {[][]record{tooMany, waiter, slow("go3.1/9")}, ""},
		"a fault":                    {[][]record{tooMany, waiter, {{What: mended, Call: 2000 * ms, At: 2001 * ms}}}, ""},
		"a fair lock":                {[][]record{busy("fair", 100, 50, one), waits("go3.1/0", "fair", 0, 9000)}, ""},
	} {
		v := judge(pointers(slices.Concat(test.records...)), time.Second)
		if test.starved == "" {
			require.Empty(t, v.wrong, name)
			continue
		}
		require.Len(t, v.wrong, 1, name)
		require.Contains(t, v.wrong[0], test.starved+" was passed over", name)
	}
}

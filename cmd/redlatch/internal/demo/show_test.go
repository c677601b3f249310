package demo

import (
	"bytes"
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/internal/testkit/fixture"
)

// sample is a screen after one second of three workers. The second one has crashed, the third
// waits.
func sample(style Style) *Screen {
	workers := []string{"go-1", "go-2", "java-1"}
	s := NewScreen(new(bytes.Buffer), nil, style)
	s.info = Info{Lock: "order:1001", Kind: "plain", Server: "an in-memory server", Workers: workers, For: 2 * time.Second, Lease: time.Second}
	s.board = boardWith(workers,
		Event{At: 0, Worker: "go-1", Kind: Waiting}, Event{At: 0, Worker: "go-1", Kind: Acquired},
		Event{At: 100 * ms, Worker: "go-2", Kind: Waiting}, Event{At: 200 * ms, Worker: "java-1", Kind: Waiting},
		Event{At: 300 * ms, Worker: "go-1", Kind: Released}, Event{At: 300 * ms, Worker: "java-1", Kind: Acquired},
		Event{At: 500 * ms, Worker: "java-1", Kind: Released}, Event{At: 500 * ms, Worker: "go-2", Kind: Acquired},
		Event{At: 600 * ms, Worker: "java-1", Kind: Waiting},
		Event{At: 700 * ms, Worker: "go-2", Kind: Crashed, Took: 500 * ms},
	)
	return s
}

// width has room for 20 columns of 100 ms.
const width = marginWidth + nameWidth + 20 + statusWidth + 1

func TestTheTimelineShowsWhoHoldsAndWhoWaits(t *testing.T) {
	require.Equal(t, []string{
		"",
		"  order:1001  plain lock on an in-memory server  1.0 of 2 s",
		"",
		"  go-1    ███                   rests             1 done",
		"  go-2     ····██▒▒▒            crashed  200 ms   0 done",
		"  java-1    ·██ ····            waits    400 ms   1 done",
		"",
		"  order:1001 held by go-2, which crashed; its key expires in 200 ms, 1 waiting",
		"  2 sections, 0 overlaps",
		"  █ holds  · waits  ▒ crashed, but its key is still there",
	}, sample(Style{Unicode: true}).render(time.Second, width, 24))
}

func TestTheTimelineShowsReadersTogether(t *testing.T) {
	s := sample(Style{Unicode: true})
	s.info.Readers = true
	s.board = boardWith(s.info.Workers,
		Event{At: 0, Worker: "go-1", Kind: Waiting, Mode: Reads}, Event{At: 0, Worker: "go-1", Kind: Acquired, Mode: Reads},
		Event{At: 100 * ms, Worker: "java-1", Kind: Waiting, Mode: Reads}, Event{At: 100 * ms, Worker: "java-1", Kind: Acquired, Mode: Reads},
		Event{At: 200 * ms, Worker: "go-2", Kind: Waiting, Mode: Writes},
		Event{At: 300 * ms, Worker: "go-1", Kind: Released, Mode: Reads}, Event{At: 400 * ms, Worker: "java-1", Kind: Released, Mode: Reads},
		Event{At: 400 * ms, Worker: "go-2", Kind: Acquired, Mode: Writes}, Event{At: 700 * ms, Worker: "go-2", Kind: Released, Mode: Writes},
		Event{At: 700 * ms, Worker: "go-1", Kind: Waiting, Mode: Reads}, Event{At: 700 * ms, Worker: "go-1", Kind: Acquired, Mode: Reads},
		Event{At: 800 * ms, Worker: "java-1", Kind: Waiting, Mode: Reads}, Event{At: 800 * ms, Worker: "java-1", Kind: Acquired, Mode: Reads},
		Event{At: 850 * ms, Worker: "go-2", Kind: Waiting, Mode: Writes},
	)
	require.Equal(t, []string{
		"  go-1    ▄▄▄    ▄▄▄            reads    300 ms   1 done",
		"  go-2      ··███ ··            waits    150 ms   1 done",
		"  java-1   ▄▄▄    ▄▄            reads    200 ms   1 done",
		"",
		"  order:1001 read by go-1, java-1, 1 waiting",
		"  3 sections, 2 of them read, 0 overlaps",
		"  █ writes  ▄ reads  · waits  ▒ crashed, but its key is still there",
	}, s.render(time.Second, width, 24)[3:])
	require.Contains(t, s.render(500*ms, width, 24)[4], "writes")
}

func TestTheTimelineFitsTheWindowAndScrolls(t *testing.T) {
	s := sample(Style{})
	for _, width := range []int{60, 80, 200} {
		for _, height := range []int{14, 50} {
			lines := s.render(time.Second, width, height)
			require.Less(t, len(lines), height)
			for _, row := range lines[3:6] {
				require.Less(t, len(row), width, "%q", row)
			}
		}
	}
	require.Equal(t, s.render(time.Second, 80, 24), s.render(time.Second, 0, 0), "the default size")
	s.info.For = time.Minute
	require.NotContains(t, s.render(10*time.Second, 80, 24)[3], "#")
}

func TestTheScreenRestoresTheTerminal(t *testing.T) {
	fixture.Virtual(t, func(t *testing.T) {
		var out bytes.Buffer
		screen := NewScreen(&out, func() (int, int) { return 100, 30 }, Style{Colour: true, Unicode: true})
		screen.Close()
		require.Empty(t, out.String(), "nothing has begun")

		o := options(t, "plain")
		o.For = MinFor
		v, err := Run(t.Context(), o, screen)
		requireExclusion(t, v, err)
		screen.Close()
		text := out.String()
		require.True(t, strings.HasPrefix(text, enterLive))
		require.Equal(t, 1, strings.Count(text, leaveLive))
		_, after, _ := strings.Cut(text, leaveLive)
		require.Contains(t, after, "overlaps 0")
		require.Greater(t, strings.Count(text, "\x1b[11A"), 3, "each frame is drawn over the last one")
		require.Contains(t, text, "\x1b[36mgo-1")
	})
}

// both passes the demo to two viewers.
type both [2]Viewer

func (b both) Begin(i Info, board *Board) { b[0].Begin(i, board); b[1].Begin(i, board) }
func (b both) Event(e Event)              { b[0].Event(e); b[1].Event(e) }
func (b both) End(v Verdict)              { b[0].End(v); b[1].End(v) }

func TestEveryEventIsWrittenAsTextAndAsJSON(t *testing.T) {
	fixture.Virtual(t, func(t *testing.T) {
		var text, objects bytes.Buffer
		o := options(t, "read-write")
		o.Crash = true
		v, err := Run(t.Context(), o, both{NewLines(&text), NewJSON(&objects)})
		requireExclusion(t, v, err)
		require.NotContains(t, text.String(), "\x1b", "no control codes")
		for _, pattern := range []string{
			`^4 workers contend for the read-write lock "order:1001" for 2s, on Redis at redis://`,
			`(?m)^ +0\.\d{3} s  go-\d    waits     to read, section 1`, `waits     to write, section \d+`,
			`reads     section \d+, waited`, `writes    section \d+, waited`, `releases  section \d+, held `,
			`crashes   with the lock`, `restarts  as a new client`, `(?m)ends$`,
			`(?m)^OK      \d+ sections \(\d+ wrote, \d+ read, up to [234] at once\) by 4 workers, counter \d+, overlaps 0$`,
			`go-1 \d+ \(\d+ read\)`, `next worker has the lock: p50 .*, p99 `, `its key expired, and go-\d got`,
		} {
			require.Regexp(t, pattern, text.String())
		}

		lines := strings.Split(strings.TrimSpace(objects.String()), "\n")
		require.Contains(t, lines[0], `{"event":"start","lock":"order:1001","kind":"read-write"`)
		kinds := map[EventKind]int{}
		for _, line := range lines[1 : len(lines)-1] {
			var e jsonEvent
			require.NoError(t, json.Unmarshal([]byte(line), &e), line)
			require.NotEmpty(t, e.Worker)
			kinds[e.Event]++
		}
		require.EqualValues(t, v.Sections, kinds[Released])
		require.Equal(t, 1, kinds[Crashed])
		var verdict jsonVerdict
		require.NoError(t, json.Unmarshal([]byte(lines[len(lines)-1]), &verdict))
		require.Equal(t, []any{"verdict", true, v.Sections, v.Reads, v.Counter, v.Together, []string{}},
			[]any{verdict.Event, verdict.OK, verdict.Sections, verdict.Reads, verdict.Counter, verdict.Together, verdict.Problems})
		require.Len(t, verdict.Workers, 4)
	})
}

func TestTheVerdictInWordsSaysWhatFailed(t *testing.T) {
	lines := strings.Join(verdictLines(Verdict{Problems: []string{"the lock does not work"}, Sections: 3, Counter: 2, Overlaps: 1, Lost: 1}), "\n")
	require.Contains(t, lines, "FAILED  3 sections by 0 workers, counter 2, overlaps 1\n        the lock does not work")
	require.Contains(t, lines, "1 lock lost before the end of the section")
}

func TestDurationsAreShort(t *testing.T) {
	for d, want := range map[time.Duration]string{
		-1: "0 ms", 1234 * time.Microsecond: "1.23 ms", 31 * ms: "31 ms", 999 * ms: "999 ms", 1500 * ms: "1.50 s",
	} {
		require.Equal(t, want, short(d))
	}
}

package demo

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/redlatch/redlatch/cmd/redlatch/internal/printable"
)

// Verdict says whether the lock worked.
type Verdict struct {
	Problems []string // empty if all is well
	Took     time.Duration
	Workers  []Share
	Sections int64 // completed sections, as the workers counted them
	Reads    int64 // sections that only read
	Counter  int64 // the number in Redis, which each writing section increments
	Overlaps int   // sections that found a worker inside who should not be there
	Together int   // the most readers at the same time
	Lost     int   // locks that ended before their section
	HandOffs int   // releases while somebody waited
	// P50 and P99 are percentiles of the hand-off time. That time runs from just before a release
	// until a waiting worker has the lock.
	P50, P99 time.Duration
	Crash    *Crash // nil if there was none
}

// Share counts the critical sections that one worker completed.
type Share struct {
	Worker   string
	Sections int64
	Reads    int64 // sections that only read
}

func (s *Share) add(m Mode) {
	s.Sections++
	if m == Reads {
		s.Reads++
	}
}

// Crash describes the crash of a worker that held the lock.
type Crash struct {
	Worker string
	At     time.Duration
	Lease  time.Duration // how long the lock stayed valid
	Next   string        // the next worker with the lock; empty if there was none
	After  time.Duration // from the crash until Next had the lock
}

// OK reports whether there are no problems.
func (v Verdict) OK() bool { return len(v.Problems) == 0 }

// judge returns the verdict after all workers have ended. It returns an error if it can't read the
// shared number from Redis.
func (s *session) judge(failures []error) (Verdict, error) {
	number, err := s.do("GET", s.keys.number)
	if err != nil {
		return Verdict{}, fmt.Errorf("read the number %s: %w", s.keys.number, errors.Join(err, errors.Join(failures...)))
	}
	v := s.board.verdict()
	v.Counter = number
	v.Problems = v.problems(s.Lease)
	for _, failure := range failures {
		if failure != nil {
			v.Problems = append(v.Problems, failure.Error())
		}
	}
	return v, nil
}

func (b *Board) verdict() Verdict {
	b.mu.Lock()
	defer b.mu.Unlock()
	v := Verdict{Took: b.Now(), Lost: b.lost}
	for _, r := range b.rows {
		v.Workers = append(v.Workers, Share{r.name, r.done.Sections, r.done.Reads})
		v.Sections += r.done.Sections
		v.Reads += r.done.Reads
	}
	spans := slices.Clone(b.spans)
	slices.SortStableFunc(spans, func(x, y span) int { return cmp.Compare(x.from, y.from) })
	// Overlaps have two sources: the workers' reports, and the recorded hold times (spans). Only
	// the spans show a lock that was granted before a crashed worker's lease expired.
	v.Overlaps = max(b.overlaps, overlaps(spans))
	v.Together = together(spans)
	v.HandOffs, v.P50, v.P99 = handOffs(spans)
	v.Crash = crash(spans)
	return v
}

func (v *Verdict) problems(lease time.Duration) []string {
	var found []string
	add := func(format string, args ...any) { found = append(found, fmt.Sprintf(format, args...)) }
	if v.Overlaps > 0 {
		add("%s found another worker inside: the lock does not work", printable.Count(v.Overlaps, "section"))
	}
	if wrote := v.Sections - v.Reads; v.Counter != wrote {
		what := "section"
		if v.Reads > 0 {
			what = "writing section"
		}
		add("the counter is %d after %s: updates were lost", v.Counter, printable.Count(wrote, what))
	}
	if v.Sections == 0 {
		add("no worker got the lock; does another program hold it?")
	}
	if c := v.Crash; c != nil && c.Next == "" && v.Took-c.At > 2*lease {
		add("nobody got the lock after %s crashed, although its lease had expired", c.Worker)
	}
	return found
}

// overlaps returns the number of holds that began before an earlier hold ended. Two readers do not
// count as an overlap. spans must be sorted by start time.
func overlaps(spans []span) int {
	n := 0
	var anyEnd, writerEnd time.Duration // the latest end so far of any hold, and of a writer's hold
	for _, s := range spans {
		if s.from < writerEnd || !s.reading && s.from < anyEnd {
			n++
		}
		anyEnd = max(anyEnd, s.to)
		if !s.reading {
			writerEnd = max(writerEnd, s.to)
		}
	}
	return n
}

// together returns the largest number of readers that held the lock at the same time. spans must be
// sorted by start time.
func together(spans []span) int {
	most := 0
	var inside []span
	for _, s := range spans {
		if s.reading {
			inside = append(slices.DeleteFunc(inside, func(before span) bool { return before.to <= s.from }), s)
			most = max(most, len(inside))
		}
	}
	return most
}

// handOffs returns how often the lock passed to a waiting worker, and two percentiles of the time
// that this took. For a reader, the time starts at the last release by a writer. For other workers,
// the time starts at the last release by any worker.
func handOffs(spans []span) (n int, p50, p99 time.Duration) {
	var took []time.Duration
	var last, lastWriter *span // the spans that end latest so far
	for i := range spans {
		to, from := &spans[i], last
		if to.reading {
			from = lastWriter
		}
		if from != nil && !from.crashed && !from.expired && to.waiting <= from.to && to.from >= from.to {
			took = append(took, to.from-from.to)
		}
		last = later(last, to)
		if !to.reading {
			lastWriter = later(lastWriter, to)
		}
	}
	if len(took) == 0 {
		return 0, 0, 0
	}
	slices.Sort(took)
	rank := func(percent int) time.Duration { return took[(len(took)*percent+99)/100-1] }
	return len(took), rank(50), rank(99)
}

// later returns the span that ended later. a can be nil.
func later(a, b *span) *span {
	if a == nil || b.to > a.to {
		return b
	}
	return a
}

func crash(spans []span) *Crash {
	for i, s := range spans {
		if !s.crashed {
			continue
		}
		c := &Crash{Worker: s.worker, At: s.crashedAt, Lease: s.to - s.crashedAt}
		if i+1 < len(spans) {
			c.Next, c.After = spans[i+1].worker, spans[i+1].from-s.crashedAt
		}
		return c
	}
	return nil
}

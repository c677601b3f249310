//go:build unix

package soak

import (
	"cmp"
	"errors"
	"fmt"
	"iter"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/redlatch/redlatch/internal/testkit/linear"
)

// verdict is what the history shows.
type verdict struct {
	lease                     int64
	sections, inJava, refused int
	writeHandOffs             int
	overlaps                  int
	excused                   map[string]int // the overlaps after a loss of data, by their causes
	lateWrites, outdated      int            // outdated is what the gate has refused of them
	lostUpdates               int
	windows, skipped          int                       // of linearizability; skipped because data was lost in them
	longest                   [len(kinds)]time.Duration // that anybody slept beside a free lock without a fault, by kind
	slow                      []span                    // the releases in Go that took long
	begins, ends              map[string]usage          // of each process that lived to the end
	at                        span                      // of all records
	faults                    []span                    // from the beginning of each to when its effects have ended
	calm                      int64                     // the time without them, in which waits are judged
	unjudged                  int64                     // the most waiting beside one free lock that only Java's calls excuse
	losses                    []loss
	broken                    []span           // from the beginning of each fault to a lease after its end
	running                   map[string]int64 // when each process first got a lock
	wrong                     []string
	tooLong                   []string // those of wrong that a busy machine can cause

	waiting map[string]map[string][]span // the long calls, by lock and process
	stalls  map[string][]span            // the releases that took long, by process
	queued  map[string][]span            // the times around throttled calls, by process
	gaveUp  map[string]int64             // when a waiting call in Java first failed, by lock
	passed  int                          // the most turns in which a process was passed over

	tickets                       map[string]*journey
	permits, javaPermits, resumed int // sections under a permit, and holds that Resume has made
}

// loss is a time in which a server may have lost acknowledged data.
type loss struct {
	span
	cause string
	begun int64 // when the fault had fully begun
}

// span is a time from one moment to another.
type span struct{ from, to int64 }

func (s span) meets(from, to int64) bool { return s.from <= to && from <= s.to }

// outside is how much of the time is in none of the others, which are in order.
func (s span) outside(others []span) int64 {
	first, _ := slices.BinarySearchFunc(others, s.from, func(o span, at int64) int { return cmp.Compare(o.to, at) })
	left := s.to - s.from
	for _, o := range others[first:] {
		if o.from >= s.to {
			break
		}
		left -= min(o.to, s.to) - max(o.from, s.from)
	}
	return left
}

// merge joins the spans that meet, and puts them in order.
func merge(spans []span) (all []span) {
	slices.SortFunc(spans, func(a, b span) int { return cmp.Compare(a.from, b.from) })
	for _, s := range spans {
		if last := len(all) - 1; last >= 0 && s.from <= all[last].to {
			all[last].to = max(all[last].to, s.to)
		} else {
			all = append(all, s)
		}
	}
	return all
}

// aftermath is how many leases a fault has effects after its end.
const aftermath = 3

// judge reads the history of a run with watchdogs of this lease.
func judge(history iter.Seq[*record], lease time.Duration) *verdict {
	v := &verdict{lease: int64(lease), at: span{math.MaxInt64, 0}, begins: make(map[string]usage), ends: make(map[string]usage)}
	v.waiting, v.stalls = make(map[string]map[string][]span), make(map[string][]span)
	v.queued = make(map[string][]span)
	v.tickets, v.excused = make(map[string]*journey), make(map[string]int)
	v.gaveUp, v.running = make(map[string]int64), make(map[string]int64)
	b := newBook()
	var exclusions []*record
	for r := range history {
		v.collect(r)
		v.follow(r)
		b.add(r)
		if r.What == excluded {
			exclusions = append(exclusions, r)
		}
	}
	for _, r := range exclusions {
		if !v.lost(r.Call-aftermath*v.lease, r.At) {
			v.fail("%s: %s could not enter its own lock again at %d", r.Lock, r.Worker, r.At)
		}
	}
	v.judgeTickets(b)
	b.sort()
	v.judgePlaces(b)
	v.faults = merge(v.faults)
	for process, spans := range v.stalls {
		v.stalls[process] = merge(spans)
	}
	for process, spans := range v.queued {
		v.queued[process] = merge(spans)
	}
	v.calm = v.at.to - v.at.from
	for _, s := range v.faults {
		v.calm -= s.to - s.from
	}
	for number, name := range names {
		list, kind := b.byLock[name], kindOf(number)
		v.judgeOverlaps(name, list)
		v.judgeWrites(name, kind, list)
		v.judgeOrder(name, kind, list)
		v.judgeWaits(name, kind, list)
		v.judgeTurns(name, kind, list)
	}
	return v
}

// What a process may use more at its end than before its first lock: the client's own goroutines
// and connections, of which it has some for each server. A leak of one for each section is more.
const (
	moreGoroutines = 60
	moreHeap       = 32 << 20
)

func inJava(worker string) bool { return strings.HasPrefix(worker, "java") }

func (v *verdict) fail(format string, args ...any) {
	v.wrong = append(v.wrong, fmt.Sprintf(format, args...))
}

// failWait is fail for somebody who has waited for too long.
func (v *verdict) failWait(format string, args ...any) {
	v.fail(format, args...)
	v.tooLong = append(v.tooLong, v.wrong[len(v.wrong)-1])
}

// excuseWaits leaves what is wrong however slow the machine is.
func (v *verdict) excuseWaits() {
	v.wrong = slices.DeleteFunc(v.wrong, func(what string) bool { return slices.Contains(v.tooLong, what) })
}

func (v *verdict) collect(r *record) {
	v.at = span{min(v.at.from, r.At), max(v.at.to, r.At)}
	switch r.What {
	case entered:
		v.noteWait(r)
		v.sections++
		v.running[processOf(r.Worker)] = min(cmp.Or(v.running[processOf(r.Worker)], r.At), r.At)
		if inJava(r.Worker) {
			v.inJava++
		}
	case left:
		if process := processOf(r.Worker); r.At-r.Call > v.lease/100 {
			v.stalls[process] = append(v.stalls[process], span{r.Call, r.At})
		}
		switch took := r.At - r.Call; {
		case inJava(r.Worker):
		case took > v.lease/4: // the machine is so busy that requests time out
			v.faults = append(v.faults, span{r.Call, r.At + v.lease})
		case took > v.lease/100:
			v.slow = append(v.slow, span{r.Call, r.At})
		}
	case throttled:
		v.queued[r.Worker] = append(v.queued[r.Worker], span{r.At - v.lease/4, r.At + v.lease/4})
	case refused:
		v.noteWait(r)
		v.refused++
		if inJava(r.Worker) && !r.Once {
			v.gaveUp[r.Lock] = min(cmp.Or(v.gaveUp[r.Lock], r.At), r.At)
		}
	case handedOff:
		v.writeHandOffs++
	case measured:
		began, known := v.begins[r.Worker]
		if !known {
			v.begins[r.Worker] = *r.Usage
			return
		}
		v.ends[r.Worker] = *r.Usage
		if r.Usage.Goroutines > began.Goroutines+moreGoroutines || r.Usage.Heap > began.Heap+moreHeap {
			v.fail("%s began with %v and ended with %v", r.Worker, began, *r.Usage)
		}
	case mended:
		v.faults = append(v.faults, span{r.Call, r.At + aftermath*v.lease})
		v.broken = append(v.broken, span{r.Call, r.At + v.lease})
		if r.Loses != "" {
			v.losses = append(v.losses, loss{span{r.Call, r.At}, r.Loses, r.Until})
		}
	}
}

// lost says whether a server may have lost data in this time.
func (v *verdict) lost(from, to int64) bool {
	return slices.ContainsFunc(v.losses, func(l loss) bool { return l.meets(from, to) })
}

// excuseOverlap counts an overlap, and says whether data may have been lost between the two times.
func (v *verdict) excuseOverlap(from, to int64, owners ...*section) bool {
	v.overlaps++
	i := slices.IndexFunc(v.losses, func(l loss) bool { return l.meets(from, to) })
	if i < 0 {
		return false
	}
	who := ", in Go alone"
	if slices.ContainsFunc(owners, func(s *section) bool { return inJava(s.owner) }) {
		who = ", with Java"
	}
	v.excused[v.losses[i].cause+who]++
	return true
}

// excuses has a line for each cause.
func (v *verdict) excuses() string {
	var lines []byte
	total := 0
	for _, cause := range slices.Sorted(maps.Keys(v.excused)) {
		lines = fmt.Appendf(lines, "\n  %d after %s", v.excused[cause], cause)
		total += v.excused[cause]
	}
	return fmt.Sprintf("%d%s", total, lines)
}

// judgeOverlaps excuses an overlap if data was lost between the two acquisitions, unless the
// clients should have prevented it.
func (v *verdict) judgeOverlaps(name string, list []*section) {
	for _, o := range overlaps(list) {
		if !v.excuseOverlap(o.first.called, o.second.entered, o.first, o.second) {
			v.fail("%s: two owners were certain of it at a time:\n  %s\n  %s", name, o.first, o.second)
		} else if why := v.preventable(o); why != "" {
			v.failWait("%s: %s:\n  %s\n  %s", name, why, o.first, o.second)
		}
	}
}

// judgeWrites looks for updates that were lost. That is right only if one of the writers was late,
// or if data was lost. Of a fenced lock, the gate must have refused the late one.
func (v *verdict) judgeWrites(name string, kind int, list []*section) {
	for i, s := range list {
		switch {
		case s.write == outdated:
			v.outdated++
		case s.left > 0 && s.late():
			v.lateWrites++
		}
		if s.write != overwrote {
			continue
		}
		v.lostUpdates++
		lost := v.lost(s.called, s.wrote)
		late := s.late() || slices.ContainsFunc(list, func(o *section) bool {
			return o != s && o.late() && s.entered <= o.wrote && o.wrote <= s.wrote
		})
		if !lost && (!late || kind == fenced) {
			v.fail("%s: the update of section %d was lost:\n  %s", name, i, s)
		}
	}
}

// judgeOrder checks that one lock can have given these answers, in each window without a loss of
// data.
func (v *verdict) judgeOrder(name string, kind int, list []*section) {
	for _, w := range windows(list) {
		v.windows++
		if v.lost(w.span().from, w.span().to) {
			v.skipped++
			continue
		}
		if err := w.check(kind); errors.Is(err, linear.ErrUndecided) {
			v.skipped++
		} else if err != nil {
			v.fail("%s: %v", name, err)
		}
	}
}

// mostThrottled is for how many leases a call may wait in its client while that client throttles.
// Redis reports a high load on a busy machine, and the call then queues behind all other workers.
const mostThrottled = 2

// judgeWaits looks for waiters that slept beside a free lock. While something is broken they may.
// Those in Java never wait for long, see javaLocks.
func (v *verdict) judgeWaits(name string, kind int, list []*section) {
	allowed, requests := v.lease/2, int64(4) // a waiter needs some requests
	switch kind {
	case fair: // a waiter in Java that gives up wakes nobody, so the next one comes with its poll
		allowed = 3 * v.lease
	case multi: // members are taken and given back again and again, in Java after half a lease
		allowed, requests = v.lease, 40
	}
	faults := merge(append(v.faultsOf(name), v.longReadsAfterJavaGaveUp(name, list)...))
	var waited []span
	for _, w := range waits(list) {
		if inJava(w.section.owner) {
			continue
		}
		calm := w.outside(faults)
		waited = append(waited, w.span)
		v.longest[kind] = max(v.longest[kind], time.Duration(calm))
		if w.touches(v.queued[processOf(w.section.owner)]) {
			calm -= mostThrottled * v.lease
		}
		if calm > allowed && calm > allowed+requests*v.slowest(w.span) {
			v.failWait("%s was free for %v while an owner waited, %v of it without a fault:\n  %s",
				name, time.Duration(w.to-w.from), time.Duration(calm), w.section)
		}
	}
	var unjudged int64
	for _, w := range merge(waited) { // readers wait at the same time
		unjudged += w.outside(v.faults) - w.outside(faults)
	}
	v.unjudged = max(v.unjudged, unjudged)
	if unjudged > v.mostUnjudged() {
		v.failWait("%s: calls in Java excuse %v of waiting beside the free lock, which is too much", name, time.Duration(unjudged))
	}
}

// mostUnjudged keeps the excuse of faultsOf from hiding waiters that sleep. Redisson repeats one
// call for up to 15 s. A long run has several such calls, but nine tenths of it must be judged.
func (v *verdict) mostUnjudged() int64 { return max(int64(15*time.Second)+v.lease, v.calm/10) }

// faultsOf is the time in which faults have effects on one lock. Redisson can repeat a call for
// many seconds after a fault, and each try can hold the lock for a lease, unknown to its caller.
func (v *verdict) faultsOf(name string) []span {
	faults := slices.Clone(v.faults)
	for process, calls := range v.waiting[name] {
		for _, call := range calls {
			if inJava(process) && call.outside(v.faults) < call.to-call.from {
				faults = append(faults, span{call.from, call.to + v.lease})
			}
		}
	}
	return merge(faults)
}

// longReadsAfterJavaGaveUp returns the reads during which new readers may wait. Redisson can stay
// subscribed after a wait has run out, and passes for a waiting writer until the lock is free.
func (v *verdict) longReadsAfterJavaGaveUp(name string, list []*section) (reads []span) {
	since, gaveUp := v.gaveUp[name]
	for _, s := range list {
		if from := max(s.from, since); gaveUp && s.shared && s.left-from > v.lease/2 {
			reads = append(reads, span{from, s.left})
		}
	}
	return reads
}

// slowest is how long a release took in this time. A release waits for nobody, so it shows how long
// a request took on a busy machine.
func (v *verdict) slowest(meanwhile span) (longest int64) {
	for _, s := range v.slow {
		if s.meets(meanwhile.from, meanwhile.to) {
			longest = max(longest, s.to-s.from)
		}
	}
	return longest
}

func (v *verdict) String() string {
	var uses []byte
	for _, name := range slices.Sorted(maps.Keys(v.ends)) {
		uses = fmt.Appendf(uses, "\n%s: at first %v, at last %v", name, v.begins[name], v.ends[name])
	}
	var longest []string
	for kind, d := range v.longest {
		longest = append(longest, kinds[kind]+" "+d.Round(time.Millisecond).String())
	}
	return fmt.Sprintf("%d sections, %d of them in Java; %d attempts refused; %d hand-offs of a write lock\n"+
		"overlaps: %d, of them after a loss of data: %s\n"+
		"late writes: %d, refused by the gate: %d; lost updates: %d\n"+
		"sections under a permit: %d, %d of them in Java; tickets: %d, %d of them resumed\n"+
		"order: %d windows, %d of them not judged\n"+
		"a process was passed over in %d turns at most, of %d that are allowed\n"+
		"waiting beside one free lock that calls in Java excuse: %v at most, of %v that are allowed\n"+
		"longest waits beside a free lock: %s; judged in the %v of %v that were without faults%s",
		v.sections, v.inJava, v.refused, v.writeHandOffs, v.overlaps, v.excuses(), v.lateWrites, v.outdated, v.lostUpdates,
		v.permits, v.javaPermits, len(v.tickets), v.resumed, v.windows, v.skipped,
		v.passed, mostTurns, time.Duration(v.unjudged).Round(time.Millisecond), time.Duration(v.mostUnjudged()).Round(time.Second),
		strings.Join(longest, ", "),
		time.Duration(v.calm).Round(time.Second), time.Duration(v.at.to-v.at.from).Round(time.Second), uses)
}

func (s *section) String() string {
	return fmt.Sprintf("%s called %d, was in from %d to %d, token %d, %s at %d (trusted until %d), had left at %d %s",
		s.owner, s.called, s.from, s.to, s.token, s.write, s.wrote, s.until, s.left, s.trouble)
}

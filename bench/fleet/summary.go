package main

import (
	"math"
	"slices"
	"strings"
	"time"
)

type comparisons []comparison

var languageNames = map[string]string{golang: "Go", java: "Java"}

// summary has a row for each case, in one of three tables.
func (all comparisons) summary() string {
	var mixes, others, writers [][]string
	for _, c := range all {
		switch {
		case c.group == readersGroup:
			writers = append(writers, c.writerRow())
		case c.fleet.has(golang) && c.fleet.has(java) && c.inJava != nil:
			mixes = append(mixes, c.mixedRow())
		default:
			others = append(others, c.fleetRow())
		}
	}
	var text strings.Builder
	add := func(title, legend string, rows [][]string, head ...string) {
		if rows != nil {
			text.WriteString("### " + title + "\n\n" + legend + "\n\n" + table(append([]string{"case"}, head...), rows) + "\n")
		}
	}
	add("Go and Java on one lock",
		"The worst service of each language. In brackets: its rate when all are in Java.", mixes,
		"rate, Go", "rate, Java", "longest wait, Go", "longest wait, Java", "longest wait, all in Java")
	add("Whole fleets",
		"In brackets: the same fleet all in Java. Waits are those of the worst process. The smallest share\n"+
			"is the least time that a process held the lock, as a multiple of an equal share.", others,
		"sections/s", "lock held, %", "p99 wait", "longest wait", "scripts per section", "smallest share")
	add("A writer beside readers in Go",
		"In brackets: the same fleet all in Java. A wait about as long as the run means that the writer\n"+
			"never got in.", writers,
		"section, ms", "writer's longest wait", "writes/s", "readers' longest wait", "reads/s")
	return text.String()
}

// side is how the services of one language fare.
type side struct {
	rate, before float64 // of the service that keeps the least of its rate in the Java fleet
	longest      time.Duration
}

// sideOf is nil if no service has the language.
func (c comparison) sideOf(language string) (s *side) {
	for _, f := range c.services {
		if f.language != language {
			continue
		}
		before, _ := c.before(f)
		if s == nil {
			s = &side{rate: f.rate, before: before}
		}
		if f.rate*s.before < s.rate*before { // no division, since before can be 0
			s.rate, s.before = f.rate, before
		}
		s.longest = max(s.longest, f.longest)
	}
	return s
}

func (c comparison) mixedRow() []string {
	rates, waits := []string{"–", "–"}, []string{"–", "–"}
	for i, language := range []string{golang, java} {
		if s := c.sideOf(language); s != nil {
			rates[i], waits[i] = number(s.rate)+" ("+number(s.before)+")", ms(s.longest)
		}
	}
	return slices.Concat([]string{c.title()}, rates, waits, []string{ms(c.inJava.longest())})
}

func (c comparison) fleetRow() []string {
	return append([]string{c.title()}, c.cells(func(r *result) []string {
		return []string{number(r.rate), number(100 * r.inUse), ms(r.p99()), ms(r.longest()), number(r.scripts), number(r.smallestShare())}
	})...)
}

func (c comparison) writerRow() []string {
	return append([]string{c.title(), ms(c.fleet.work)}, c.cells(func(r *result) []string {
		readers, writer := r.services[0], r.services[1]
		return []string{ms(writer.longest), number(writer.rate), ms(readers.longest), number(readers.rate)}
	})...)
}

// cells puts the figures of the fleet in Java in brackets behind those of the case.
func (c comparison) cells(of func(*result) []string) []string {
	cells := of(c.result)
	if c.inJava != nil {
		for i, cell := range of(c.inJava) {
			if cell != "" {
				cells[i] += " (" + cell + ")"
			}
		}
	}
	return cells
}

func (r *result) each(value func(figures) time.Duration) (times []time.Duration) {
	for _, f := range r.services {
		times = append(times, value(f))
	}
	return times
}

func (r *result) p99() time.Duration {
	return slices.Max(r.each(func(f figures) time.Duration { return f.p99 }))
}

func (r *result) longest() time.Duration {
	return slices.Max(r.each(func(f figures) time.Duration { return f.longest }))
}

// smallestShare is NaN for one process.
func (r *result) smallestShare() float64 {
	if len(r.services) == 1 {
		return math.NaN()
	}
	least, sum := r.services[0].held, time.Duration(0)
	for _, f := range r.services {
		least, sum = min(least, f.held), sum+f.held
	}
	return least.Seconds() / (sum.Seconds() / float64(len(r.services)))
}

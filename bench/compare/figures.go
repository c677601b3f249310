package main

import (
	"fmt"
	"io"
	"math"
	"slices"
	"strconv"
	"text/tabwriter"
	"time"
)

// figure is something that is measured in each turn. Less is better. It is no finite number in the
// turns of those who did not measure it.
type figure struct {
	name  string
	value func(t turn) float64
	// compared: it is shown as a ratio, too. The others say most by themselves.
	compared bool
}

// The names of some figures. The time of a section says most, or where it was not measured the
// median.
const (
	sectionTime = "µs/section"
	medianTime  = "p50 µs"
	lockTime    = "lock p50 µs"
	tailTime    = "p99 µs"
	clientCPU   = "client CPU µs"
	serverCPU   = "server CPU µs"
)

// figures are all, in the order of their columns.
var figures = []figure{
	{sectionTime, func(t turn) float64 { return micros(t.length) / float64(t.InTime) }, true},
	{medianTime, func(t turn) float64 { return micros(t.Median) }, true},
	{tailTime, func(t turn) float64 { return micros(t.P99) }, true},
	{lockTime, func(t turn) float64 { return unlessZero(micros(t.LockMedian)) }, true},
	{clientCPU, func(t turn) float64 { return each(unlessZero(micros(t.CPU)), t) }, true},
	{serverCPU, func(t turn) float64 { return each(micros(t.server.cpu), t) }, true},
	{"µs/script", func(t turn) float64 { return micros(t.server.scriptTime) / float64(t.server.scripts) }, false},
	{"scripts", func(t turn) float64 { return each(float64(t.server.scripts), t) }, false},
	{"commands", func(t turn) float64 { return each(float64(t.server.commands), t) }, false},
	{"objects", func(t turn) float64 { return each(unlessZero(float64(t.Objects)), t) }, false},
	{"bytes", func(t turn) float64 { return each(unlessZero(float64(t.Bytes)), t) }, false},
}

func micros(d time.Duration) float64 { return float64(d) / float64(time.Microsecond) }

func each(total float64, t turn) float64 { return total / float64(t.Sections) }

// unknown is the value of what was not measured.
var unknown = math.NaN()

func unlessZero(total float64) float64 {
	if total == 0 {
		return unknown
	}
	return total
}

// spread is the median of a list, and its 95 % confidence interval. That gets narrower with more
// rounds. Quartiles would not: one turn can take twice as long as the next.
type spread struct{ Low, Median, High float64 }

// spreadOf assumes no distribution of the values. Each is below the true median with a probability
// of one half. With fewer than six values, the interval has all of them, and less confidence.
func spreadOf(list []float64) spread {
	sorted := slices.Sorted(slices.Values(list))
	n, last := float64(len(sorted)), len(sorted)-1
	outside := max(int((n-1)/2-0.98*math.Sqrt(n)), 0) // on each side
	return spread{sorted[outside], sorted[last/2], sorted[last-outside]}
}

// known is false if the figure was not measured.
func (s spread) known() bool {
	sum := s.Low + s.Median + s.High
	return !math.IsNaN(sum) && !math.IsInf(sum, 0)
}

// rounded keeps four digits.
func (s spread) rounded() spread {
	round := func(n float64) float64 {
		rounded, _ := strconv.ParseFloat(strconv.FormatFloat(n, 'g', 4, 64), 64) // it has just been formatted
		return rounded
	}
	return spread{round(s.Low), round(s.Median), round(s.High)}
}

// of is the figure of a player over all rounds.
func (f figure) of(p *player) spread {
	list := make([]float64, len(p.turns))
	for i, t := range p.turns {
		list[i] = f.value(t)
	}
	return spreadOf(list)
}

// ratio is that of a player to another one, each round by itself.
func (f figure) ratio(p, to *player) spread {
	list := make([]float64, len(p.turns))
	for i, t := range p.turns {
		list[i] = f.value(t) / f.value(to.turns[i])
	}
	return spreadOf(list)
}

// print shows the median of each figure. Below it is the ratio to the first player, with its
// confidence interval.
func (c *comparison) print(out io.Writer, players []*player) {
	fmt.Fprintf(out, "\n%s\n", c.name)
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprint(w, "\t")
	for _, f := range figures {
		fmt.Fprint(w, f.name, "\t")
	}
	fmt.Fprintln(w)
	for _, p := range players {
		row(w, p.Name, func(f figure) string {
			if s := f.of(p); s.known() {
				return fmt.Sprintf("%.1f", s.Median)
			}
			return "-"
		})
		if p != players[0] {
			row(w, "  × "+players[0].Name, func(f figure) string {
				if r := f.ratio(p, players[0]); f.compared && r.known() {
					return fmt.Sprintf("%.2f (%.2f–%.2f)", r.Median, r.Low, r.High)
				}
				return ""
			})
		}
	}
	_ = w.Flush() // to the terminal
}

func row(w io.Writer, name string, cell func(f figure) string) {
	fmt.Fprint(w, name, "\t")
	for _, f := range figures {
		fmt.Fprint(w, cell(f), "\t")
	}
	fmt.Fprintln(w)
}

package main

import (
	"slices"
	"strings"
)

// runOfPart is where and when a part of a report was measured that was added to it later.
type runOfPart struct {
	Machine machine
	Load    float64
}

// String is for the document.
func (p *runOfPart) String() string { return p.Machine.String() }

// addedTo puts the rows of this run into a report of another commit or machine. They say so, and
// all else stays as it was.
func (r report) addedTo(earlier report) report {
	apart, rows := &runOfPart{r.Machine, r.Load}, []result(nil)
	for _, c := range comparisons {
		row := r.comparison(c.name)
		row.Apart = apart
		if len(row.Entries) == 0 {
			row = earlier.comparison(c.name)
		}
		if len(row.Entries) > 0 {
			rows = append(rows, row)
		}
	}
	earlier.Comparisons = rows
	if r.Renewal != nil {
		earlier.Renewal = &renewal{r.Renewal.Renewal, apart}
	}
	return earlier
}

// parts are the other runs that the report has figures of.
func (r report) parts() (runs []string) {
	all := []*runOfPart{}
	for _, c := range r.Comparisons {
		all = append(all, c.Apart)
	}
	if r.Renewal != nil {
		all = append(all, r.Renewal.Apart)
	}
	for _, p := range all {
		if p != nil && !slices.Contains(runs, p.String()) {
			runs = append(runs, p.String())
		}
	}
	return runs
}

// mark refers to the note about another run.
func (r report) mark(p *runOfPart) string {
	if p == nil {
		return ""
	}
	return " " + sign(slices.Index(r.parts(), p.String()))
}

func sign(part int) string { return strings.Repeat("†", part+1) }

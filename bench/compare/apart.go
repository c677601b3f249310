package main

import (
	"fmt"
	"slices"
	"strings"
)

// runOfPart is where and when a part of a report was measured that was added to it later.
type runOfPart struct {
	Machine machine
	Load    float64
	Nice    int `json:",omitempty"`
}

func (r report) run() runOfPart { return runOfPart{r.Machine, r.Load, r.Nice} }

// Conditions says how busy the machine was, for the document.
func (p *runOfPart) Conditions() string {
	text := fmt.Sprintf("on %d cores, with a load average of %.1f at the start", p.Machine.Cores, p.Load)
	if p.Nice != 0 {
		text += fmt.Sprintf(", under `nice -n %d`", p.Nice)
	}
	return text
}

// String is for the document.
func (p *runOfPart) String() string { return p.Machine.String() }

// addedTo puts the rows of this run into a report of another commit or machine. They say so, and
// all else stays as it was.
func (r report) addedTo(earlier report) report {
	apart, rows := new(r.run()), []result(nil)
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
		if !strings.HasSuffix(c.Name, kindsName) { // that table names its own runs
			all = append(all, c.Apart)
		}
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
	if p == nil || !slices.Contains(r.parts(), p.String()) {
		return ""
	}
	return " " + sign(slices.Index(r.parts(), p.String()))
}

func sign(part int) string { return strings.Repeat("†", part+1) }

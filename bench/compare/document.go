package main

import (
	"cmp"
	_ "embed"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"text/template"
	"time"

	"github.com/redlatch/redlatch/bench/internal/libraries"
	"github.com/redlatch/redlatch/bench/internal/page"
	"github.com/redlatch/redlatch/bench/internal/writes"
)

//go:embed benchmarks.md.tmpl
var pageTemplate string

//go:embed writes.md.tmpl
var writesTemplate string

// dataFile has the raw results, below the root of the repository.
const dataFile = "docs/benchmarks.json"

// render writes this program's sections of the pages below a folder, from the raw results there.
func render(folder string) error {
	r, err := loadReport(filepath.Join(folder, dataFile))
	if err != nil {
		return err
	}
	text, err := r.document()
	if err != nil {
		return err
	}
	if err := page.WriteSection(folder, "compare", text); err != nil {
		return err
	}
	return errors.Join(r.renderStart(folder), r.renderOverloads(folder))
}

func (r report) document() (string, error) {
	return page.Fill(pageTemplate+writesTemplate+kindsTemplate, functions, r)
}

// tableRow is a result with its title on the page.
type tableRow struct {
	Title  string
	Result result
	Hot    bool // all callers draw the same name
}

// rows are those of one table that the report has results for.
func (r report) rows(table string) (rows []tableRow) {
	for _, c := range comparisons {
		if measured := r.comparison(c.name); cmp.Or(c.table, "shared") == table && len(measured.Entries) > 0 {
			rows = append(rows, tableRow{c.title + r.mark(measured.Apart), measured, c.load.Among == 1})
		}
	}
	return rows
}

// redissonOf names the release of Redisson that some rows have measured. If their runs had several
// releases, each has the mark of its run.
func (r report) redissonOf(rows []tableRow) string {
	var releases, marked []string
	for _, row := range rows {
		if row.Result.of("redisson") == nil {
			continue
		}
		run := r.Machine
		if row.Result.Apart != nil {
			run = row.Result.Apart.Machine
		}
		release := page.Redisson(run.String())
		releases, marked = append(releases, release), append(marked, release+r.mark(row.Result.Apart))
	}
	if releases = slices.Compact(releases); len(releases) == 1 {
		return releases[0]
	}
	slices.Sort(marked)
	return cmp.Or(strings.Join(slices.Compact(marked), ", "), "Redisson")
}

// functions are those of the template.
var functions = template.FuncMap{
	"rows":      report.rows,
	"kindRows":  report.kindRows,
	"kindRuns":  report.kindRuns,
	"deadline":  libraries.RequestDeadline.String,
	"roundTrip": roundTrip.String,
	"pool":      func() int { return libraries.RequestPool },
	"computing": func() int { return busyGoroutines },
	"latency": func(c result, library string) string {
		if e := c.of(library); e != nil {
			return number(e.Figures[lockTime].Median/1000) + "; " + number(e.Figures[medianTime].Median/1000)
		}
		return "–"
	},
	"tail": func(c result, library string) string {
		if e := c.of(library); e != nil {
			return "; " + number(e.Figures[tailTime].Median/1000) + " ms"
		}
		return ""
	},
	"beside": func(c result, library string) string {
		if e := c.of(library); e != nil {
			if s, ok := mainOf(e.ToRedlatch); ok {
				return number(s.Median) + "×"
			}
		}
		return "–"
	},
	"rate": func(c result) string {
		if e := c.of("redlatch"); e != nil {
			if s, ok := e.Figures[sectionTime]; ok {
				return number(1e6/s.Median) + " locks/s"
			}
			if s, ok := e.Figures[medianTime]; ok {
				return number(s.Median) + " µs per lock"
			}
		}
		return "–"
	},
	"section": func(c result) string {
		if e := c.of("redlatch"); e != nil {
			return number(e.Figures[sectionTime].Median/1000) + " ms"
		}
		return "–"
	},
	"rounds": func(r report) string {
		fewest, most := 0, 0
		for _, c := range r.Comparisons {
			rounds := c.Entries[0].Rounds
			fewest, most = min(cmp.Or(fewest, rounds), rounds), max(most, rounds)
		}
		return fmt.Sprintf("%d to %d", fewest, most)
	},
	"longestTurn": func() (longest time.Duration) {
		for _, c := range comparisons {
			longest = max(longest, c.load.Time)
		}
		return longest
	},
	"orderRows":  func() int { return orderRows },
	"hotClients": func() int { return hotClients },
	"hotCallers": func() int { return hotCallers },
	"articles":   func() int { return writes.Articles },
	"patience":   libraries.RueidislockPatience.String,
	"write":      writeCell,
	"databases":  report.databaseVersions,
	"join":       strings.Join,
	"redisson":   report.redissonOf,
	"marked": func(rows []tableRow) bool {
		return slices.ContainsFunc(rows, func(row tableRow) bool { return row.Result.Apart != nil })
	},
	"parts":   report.parts,
	"mark":    report.mark,
	"sign":    sign,
	"percent": func(share float64) string { return fmt.Sprintf("%.1f %%", 100*share) },
}

// number has three digits, or all before the decimal point.
func number(n float64) string {
	switch {
	case n < 10:
		return fmt.Sprintf("%.2f", n)
	case n < 100:
		return fmt.Sprintf("%.1f", n)
	default:
		return fmt.Sprintf("%.0f", n)
	}
}

// mainOf is the ratio that says most: that of the time of a section, or of a hand-off.
func mainOf(ratios map[string]spread) (spread, bool) {
	if s, ok := ratios[sectionTime]; ok {
		return s, true
	}
	s, ok := ratios[medianTime]
	return s, ok
}

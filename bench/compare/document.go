package main

import (
	_ "embed"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"text/template"

	"github.com/redlatch/redlatch/bench/internal/page"
)

//go:embed benchmarks.md.tmpl
var pageTemplate string

// dataFile has the raw results, beside the page.
const dataFile = "benchmarks.json"

// render writes this program's sections of the page in a folder, from the raw results there.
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

func (r report) document() (string, error) { return page.Fill(pageTemplate, functions, r) }

// functions are those of the template.
var functions = template.FuncMap{
	"title": func(row result) string {
		for _, c := range comparisons {
			if c.name == row.Name {
				return c.title
			}
		}
		return row.Name
	},
	"pairs": func(c result) bool { return strings.HasPrefix(c.Name, "pairs") },
	"sets":  func(c result) bool { return strings.HasPrefix(c.Name, setsName) },
	"hasSets": func(r report) bool {
		return slices.ContainsFunc(r.Comparisons, func(c result) bool { return strings.HasPrefix(c.Name, setsName) })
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
	"rounds": func(r report) (most int) {
		for _, c := range r.Comparisons {
			most = max(most, c.Entries[0].Rounds)
		}
		return most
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

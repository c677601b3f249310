package main

import (
	"cmp"
	_ "embed"
	"math"
	"path/filepath"
	"slices"
	"strings"

	"github.com/redlatch/redlatch/bench/internal/page"
)

//go:embed section.md.tmpl
var sectionTemplate string

// titles are what the page calls the cases that it always shows, besides the migration.
var titles = map[string]string{
	"many/30 services in a loop":                         "30 services in Go, one caller each, rate of all",
	"readers/one service with 8 callers, writer in Java": "8 readers in Go, a writer in Java",
	"distant/Java is 40ms away":                          "8 callers in Go, an occasional one in Java 40ms away",
	"kinds/fair":                                         "fair lock, all in Go",
	"kinds/spin":                                         "spin lock",
	"kinds/write":                                        "write lock",
	"permits/expirable4":                                 "expirable semaphore, 4 permits",
	"permits/semaphore4":                                 "semaphore, 4 permits",
}

// otherTitles are for cases that the page shows when they are the worst.
var otherTitles = strings.NewReplacer(
	"kinds/fenced", "fenced lock", "kinds/multi", "multi-lock",
	"permits/expirable1", "expirable semaphore, 1 permit", "permits/semaphore1", "semaphore, 1 permit",
	"distant/Java is", "8 callers in Go, an occasional one in Java",
	"readers/", "readers: ", "random/", "at random, ", "migration/", "", "workload/", "", "timing/", "",
	"sections", "of work", "section", "work",
)

// sectionName is that of a run's section of the page, and of its files.
func sectionName(cluster string) string { return strings.TrimSuffix("fleet-"+cluster, "-") }

// render writes a section of the pages below a folder, and its plot, from the raw results there.
func render(folder, cluster string) error {
	name := "benchmarks/" + sectionName(cluster)
	run, all, err := load(filepath.Join(folder, "docs", name))
	if err != nil {
		return err
	}
	text, err := page.Fill(sectionTemplate, nil, map[string]any{
		"Cluster": cluster, "Name": name, "Setting": run.Setting, "Warning": run.Warning, "Failed": run.Failed,
		"Work": usualWork, "RoundTrip": usualRoundTrip, "Cases": len(all), "Table": all.pageTable(),
		"Short": lengthOf(kindsGroup, run.Length), "Long": lengthOf(randomGroup, run.Length),
		"Totals": all.migrationTotals(), "Migration": all.migrationTable(), "Redisson": page.Redisson(run.Setting),
	})
	if err != nil {
		return err
	}
	if err := page.WriteSection(folder, sectionName(cluster), text); err != nil || cluster != "" {
		return err
	}
	return all.plotMigration(filepath.Join(folder, "docs", name+".svg"))
}

// migrationTotals lists the whole fleet's rate at each step of the move to Go.
func (all comparisons) migrationTotals() string {
	var totals []string
	for _, c := range all {
		if c.group == migrationGroup {
			var rate float64
			for _, service := range c.services { // load skips the rows with totals
				rate += service.rate
			}
			totals = append(totals, number(rate)+" ("+c.pageTitle()+")")
		}
	}
	return strings.Join(totals, ", ")
}

var pageColumns = []string{"case", "language", "rate", "rate, all in Java", "longest wait", "longest wait, all in Java"}

// migrationTable has the steps of the move to Go.
func (all comparisons) migrationTable() string {
	var rows [][]string
	for _, c := range all {
		if c.group == migrationGroup && c.inJava != nil {
			rows = append(rows, c.pageRows()...)
		}
	}
	return table(pageColumns, rows)
}

// pageTable has the cases with titles, and those in which a language fares worst, but not the
// migration.
func (all comparisons) pageTable() string {
	compared := slices.DeleteFunc(slices.Clone(all), func(c comparison) bool { return c.inJava == nil })
	worst := compared.worstCases()
	var rows [][]string
	for _, c := range compared {
		if c.group != migrationGroup && (titles[c.title()] != "" || worst[c.title()]) {
			rows = append(rows, c.pageRows()...)
		}
	}
	return table(pageColumns, rows)
}

// pageRows has a row for each language. They can't share one rate "all in Java", because their
// services can do different work, such as reading and writing.
func (c comparison) pageRows() (rows [][]string) {
	title := c.pageTitle()
	for _, language := range []string{golang, java} {
		if s := c.sideOf(language); s != nil {
			rows = append(rows, []string{
				title, languageNames[language], number(s.rate) + " locks/s", number(s.before) + " locks/s",
				ms(s.longest) + " ms", ms(c.inJava.longest()) + " ms",
			})
			title = ""
		}
	}
	return rows
}

func (c comparison) pageTitle() string {
	title := cmp.Or(titles[c.title()], otherTitles.Replace(c.title()))
	if c.fleet.work != usualWork && !strings.Contains(title, "work") {
		title += ", work " + c.fleet.work.String()
	}
	return title
}

// worstCases are, for each language, the case with the lowest rate and that with the longest wait,
// both beside the fleet all in Java.
func (all comparisons) worstCases() map[string]bool {
	worst := make(map[string]bool)
	for _, language := range []string{golang, java} {
		lowest, longest, byRate, byWait := math.Inf(1), 0.0, "", ""
		for _, c := range all {
			s := c.sideOf(language)
			if s == nil {
				continue
			}
			if s.rate < lowest*s.before {
				lowest, byRate = s.rate/s.before, c.title()
			}
			if wait := ratio(s.longest.Seconds(), c.inJava.longest().Seconds()); wait > longest {
				longest, byWait = wait, c.title()
			}
		}
		worst[byRate], worst[byWait] = true, true
	}
	return worst
}

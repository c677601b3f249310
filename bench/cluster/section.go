package main

import (
	_ "embed"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/redlatch/redlatch/bench/internal/figures"
	"github.com/redlatch/redlatch/bench/internal/page"
)

//go:embed section.md.tmpl
var sectionTemplate string

// dataFile has the raw results, below the root of the repository.
const dataFile = "docs/benchmarks/cluster.json"

// zoneFile has those of the run "zone".
const zoneFile = "docs/benchmarks/zone.json"

// results are what a run has measured, and how.
type results struct {
	Setting         string
	Runs            []string
	Seconds, Frozen float64 // how long locks were watched with a delay, and with a frozen node
	Watchdog        time.Duration
	Errors          []string `json:",omitempty"`
	Figures         []figures.Figure

	zone *results // from zoneFile; nil if that run is not recorded
}

func (r results) file() string {
	if slices.Equal(r.Runs, []string{"zone"}) {
		return zoneFile
	}
	return dataFile
}

// render writes this program's section of the pages below a folder, from the raw results there.
func render(folder string) error {
	var r results
	if err := page.Load(filepath.Join(folder, dataFile), &r); err != nil {
		return err
	}
	if err := page.Load(filepath.Join(folder, zoneFile), &r.zone); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	text, err := r.section()
	if err != nil {
		return err
	}
	return page.WriteSection(folder, "cluster", text)
}

func (r results) section() (string, error) {
	data := map[string]any{
		"Table": r.table(), "Failovers": r.failoverTable(), "FailoverLocks": failoverLocks,
		"Setting": r.Setting, "Seconds": r.Seconds, "Frozen": r.Frozen,
	}
	if r.zone != nil {
		data["Zone"], data["ZoneSetting"] = r.zone.zoneTable(), r.zone.Setting
	}
	if r.Watchdog != defaultWatchdog {
		data["Watchdog"] = r.Watchdog
	}
	return page.Fill(sectionTemplate, nil, data)
}

// noResult stands for the figure of a run that failed.
const noResult = "no result"

func (r results) value(name, library string) string {
	i := slices.IndexFunc(r.Figures, func(f figures.Figure) bool { return f.Name == name && f.Side == library })
	if i < 0 {
		return noResult
	}
	if f := r.Figures[i]; f.Unit == "s" || f.Unit == "ms" {
		return f.Value + " " + f.Unit
	}
	return r.Figures[i].Value
}

// share is one figure as a part of another.
func (r results) share(part, whole, library string) string {
	if r.value(part, library) == noResult {
		return noResult
	}
	return r.value(part, library) + " of " + r.value(whole, library)
}

func (r results) table() string {
	var b strings.Builder
	b.WriteString("| case | figure | Redlatch | " + page.Redisson(r.Setting) + " |\n| --- | --- | --- | --- |\n")
	row := func(title, figure string, cell func(library string) string) {
		fmt.Fprintf(&b, "| %s | %s | %s | %s |\n", title, figure, cell("redlatch"), cell("redisson"))
	}
	for _, run := range r.Runs {
		switch run {
		case "frozen":
			row("a frozen master", "locks lost on the others", func(l string) string {
				return r.share("frozen: lost on the healthy nodes", "frozen: holds on the healthy nodes", l)
			})
			fmt.Fprintf(&b, "| | its holders notified | %s | not measured |\n",
				r.share("frozen: holders notified", "frozen: holds on the frozen node", "redlatch"))
		case "failover", "zone": // have their own tables
		default:
			row(run+" more per round trip", "locks lost", func(l string) string { return r.share(run+": lost", run+": holds", l) })
			row("", "longest time to renew all", func(l string) string {
				if r.value(run+": whole rounds of renewals", l) == "0" {
					return "never finished"
				}
				return r.value(run+": longest round", l)
			})
		}
	}
	return b.String()
}

// failoverTable is empty unless the failovers were run.
func (r results) failoverTable() string {
	if !slices.Contains(r.Runs, "failover") {
		return ""
	}
	var b strings.Builder
	b.WriteString("| servers, and when they give a master up | library | new master after | releases with an error " +
		"| of these, locks left to expire | last lock free | last waiter served |\n" + strings.Repeat("| --- ", 7) + "|\n")
	for _, d := range deployments {
		title, of := fmt.Sprintf("%s, %.0f s", d.topology, d.downAfter.Seconds()), "failover, "+d.name+": "
		for _, name := range []string{"Redlatch", "Redisson"} {
			l := strings.ToLower(name)
			fmt.Fprintf(&b, "| %s | %s | %s | %s | %s | %s | %s |\n", title, name, r.value(of+"new master after", l),
				r.value(of+"releases that failed", l), r.value(of+"of their locks, not released within the lease", l),
				r.last(of+"locks that are free within a minute", of+"last of these free after the new master", l),
				r.last(of+"waiters that have it within a minute", of+"last of these after the new master", l))
			title = ""
		}
	}
	return b.String()
}

// last does not hide the locks or waiters that never got there behind the time of those that did.
func (r results) last(count, took, library string) string {
	if n := r.value(count, library); n != noResult && n != strconv.Itoa(failoverLocks) {
		return "only " + n + " within a minute"
	}
	return r.value(took, library)
}

func (r results) zoneTable() string {
	var b strings.Builder
	b.WriteString("| zone | library | topology queries a second | their server time | connections | failed calls |\n")
	b.WriteString(strings.Repeat("| --- ", 6) + "|\n")
	for _, phase := range []string{"healthy", "lost"} {
		for _, name := range []string{"Redlatch", "Redisson"} {
			of, l := "zone, "+phase+": ", strings.ToLower(name)
			fmt.Fprintf(&b, "| %s | %s | %s | %s | %s | %s |\n", phase, name, r.value(of+"queries", l),
				r.value(of+"time of the queries", l), r.value(of+"connections", l), r.share(of+"failed", of+"calls", l))
		}
	}
	return b.String()
}

package main

import (
	_ "embed"
	"fmt"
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

// dataFile has the raw results, below the folder of the page.
const dataFile = "benchmarks/cluster.json"

// results are what a run has measured, and how.
type results struct {
	Setting         string
	Runs            []string
	Seconds, Frozen float64 // how long locks were watched with a delay, and with a frozen node
	Watchdog        time.Duration
	Errors          []string `json:",omitempty"`
	Figures         []figures.Figure
}

// render writes this program's section of the page in a folder, from the raw results there.
func render(folder string) error {
	var r results
	if err := page.Load(filepath.Join(folder, dataFile), &r); err != nil {
		return err
	}
	text, err := r.section()
	if err != nil {
		return err
	}
	return page.WriteSection(folder, "cluster", text)
}

func (r results) section() (string, error) {
	data := map[string]any{"Table": r.table(), "Setting": r.Setting, "Seconds": r.Seconds, "Frozen": r.Frozen, "FailoverLocks": failoverLocks}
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
	b.WriteString("| case | figure | Redlatch | Redisson |\n| --- | --- | --- | --- |\n")
	row := func(title, figure string, cell func(library string) string) {
		fmt.Fprintf(&b, "| %s | %s | %s | %s |\n", title, figure, cell("redlatch"), cell("redisson"))
	}
	for _, run := range r.Runs {
		switch run {
		case "frozen":
			row("a frozen master", "locks lost on the others", func(l string) string {
				return r.share("frozen: lost on the healthy nodes", "frozen: holds on the healthy nodes", l)
			})
			fmt.Fprintf(&b, "| | its holders notified | %s | no such notice |\n",
				r.share("frozen: holders notified", "frozen: holds on the frozen node", "redlatch"))
		case "failover":
			for _, topology := range []string{"cluster", "Sentinel"} {
				of := "failover, " + topology + ": "
				row(topology+" failover", "last waiter served, after the new master", func(l string) string { return r.lastWaiter(of, l) })
				row("", "releases with an error", func(l string) string { return r.failedReleases(of, l) })
			}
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

func (r results) failedReleases(prefix, library string) string {
	failed := r.value(prefix+"releases that failed", library)
	if failed == noResult {
		return noResult
	}
	return failed + " of " + strconv.Itoa(failoverLocks)
}

// lastWaiter does not hide waiters that never got their locks behind the time of those that did.
func (r results) lastWaiter(prefix, library string) string {
	served := r.value(prefix+"waiters that have it within a minute", library)
	if served != noResult && served != strconv.Itoa(failoverLocks) {
		return "only " + served + " within a minute"
	}
	return r.value(prefix+"last of these after the new master", library)
}

package main

import (
	_ "embed"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"github.com/redlatch/redlatch/bench/internal/page"
)

//go:embed section.md.tmpl
var sectionTemplate string

// dataFile has the raw results, below the root of the repository.
const dataFile = "docs/benchmarks/maintenance.json"

// procedures are the rows of the table, by their names in test/maintenance.
var procedures = []struct{ name, title string }{
	{"sentinel/failover", "Sentinel: `SENTINEL FAILOVER`"},
	{"sentinel/pause-and-failover", "Sentinel: pause writes, fail over, stop the old master"},
	{"sentinel/stop-master", "Sentinel: the master is stopped without a failover"},
	{"sentinel/replica-hangs", "Sentinel: the only replica hangs for 20 s"},
	{"cluster/failover", "cluster: `CLUSTER FAILOVER`"},
	{"cluster/interrupted-reshard", "cluster: a reshard is interrupted for 32 s"},
	{"service/failover", "behind a Service: `FAILOVER`"},
	{"service/sentinel-failover", "behind a Service: `SENTINEL FAILOVER`"},
	{"haproxy/failover", "behind HAProxy: `FAILOVER`"},
	{"haproxy/sentinel-failover", "behind HAProxy: `SENTINEL FAILOVER`"},
}

// results are what a run has measured, and how.
type results struct {
	Setting            string
	Redlatch, Redisson map[string]outcome // by the name of the procedure
}

// outcome is what test/maintenance records of one procedure.
type outcome struct {
	Sections, Failed, Overlaps int
	Stall                      time.Duration
	Stuck                      bool // a stall has lasted to the end of the run
}

// render writes this program's section of the pages below a folder, from the raw results there.
func render(folder string) error {
	var r results
	if err := page.Load(filepath.Join(folder, dataFile), &r); err != nil {
		return err
	}
	text, err := r.section()
	if err != nil {
		return err
	}
	return page.WriteSection(folder, "maintenance", text)
}

func (r results) section() (string, error) {
	return page.Fill(sectionTemplate, nil, map[string]string{"Table": r.table(), "Setting": r.Setting})
}

func (r results) table() string {
	var b strings.Builder
	b.WriteString("| procedure | Redlatch | Redisson |\n| --- | --- | --- |\n")
	for _, p := range procedures {
		fmt.Fprintf(&b, "| %s | %s | %s |\n", p.title, cell(r.Redlatch, p.name), cell(r.Redisson, p.name))
	}
	return b.String()
}

func cell(outcomes map[string]outcome, name string) string {
	o, measured := outcomes[name]
	if !measured {
		return "no result"
	}
	text := fmt.Sprintf("%d / %d / %.1f s", o.Failed, o.Overlaps, o.Stall.Seconds())
	if o.Stuck {
		text += ", not over"
	}
	return text
}

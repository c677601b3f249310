package main

import (
	"bytes"
	"cmp"
	"encoding/csv"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/redlatch/redlatch/bench/internal/page"
)

// The values of the column run, and the name of the row that ends a run.
const (
	asGiven   = "as given"
	allInJava = "all in Java"
	total     = "total"
)

var columns = []string{
	"case", "run", "service", "round_trip_ms", "sections_per_s", "sections_vs_java",
	"p50_ms", "p99_ms", "longest_ms", "longest_vs_java", "in_use_percent", "scripts_per_section", "arguments",
}

// method is what the raw results have besides the figures.
type method struct {
	Setting string
	Length  time.Duration     // as the flag
	Warning string            `json:",omitempty"`
	Failed  map[string]string `json:",omitempty"` // the errors, by the titles of their cases
}

// save writes the method as name.json, and the figures of all cases as name.csv.
func (all comparisons) save(name string, m method) error {
	if err := page.Save(name+".json", m); err != nil {
		return err
	}
	records := [][]string{columns}
	for _, c := range all {
		add := func(r *result, run string) {
			for _, row := range c.rows(r, total) {
				records = append(records, slices.Concat([]string{c.title(), run}, row, []string{c.fleet.String()}))
			}
		}
		add(c.result, asGiven)
		if c.inJava != nil {
			add(c.inJava, allInJava)
		}
	}
	var text bytes.Buffer
	if err := csv.NewWriter(&text).WriteAll(records); err != nil {
		return err
	}
	return os.WriteFile(name+".csv", text.Bytes(), 0o600)
}

// load reads what the page needs of what save has written: rates and longest waits.
func load(name string) (m method, all comparisons, err error) {
	if err := page.Load(name+".json", &m); err != nil {
		return m, nil, err
	}
	text, err := os.ReadFile(name + ".csv")
	if err != nil {
		return m, nil, err
	}
	reader := csv.NewReader(bytes.NewReader(text))
	reader.FieldsPerRecord = len(columns)
	records, err := reader.ReadAll()
	for i := 1; i < len(records) && err == nil; i++ {
		all, err = all.withRecord(records[i])
	}
	if err != nil {
		return m, nil, fmt.Errorf("%s.csv: %w", name, err)
	}
	return m, all, nil
}

func (all comparisons) withRecord(record []string) (comparisons, error) {
	field := func(column string) string { return record[slices.Index(columns, column)] }
	if field("service") == total {
		return all, nil
	}
	if len(all) == 0 || all[len(all)-1].title() != field("case") {
		p, err := parse(strings.Fields(field("arguments")), io.Discard)
		if err != nil {
			return nil, err
		}
		group, name, _ := strings.Cut(field("case"), "/")
		all = append(all, comparison{benchCase: benchCase{group: group, name: name, fleet: p.cases[0].fleet}, result: new(result)})
	}
	c := &all[len(all)-1]
	r, f := c.result, c.fleet
	if field("run") == allInJava {
		c.inJava = cmp.Or(c.inJava, new(result))
		r, f = c.inJava, f.inJava()
	}
	if len(r.services) == len(f.services) {
		return nil, fmt.Errorf("%s has more rows than services", c.title())
	}
	rate, err := strconv.ParseFloat(field("sections_per_s"), 64)
	if err != nil {
		return nil, err
	}
	longest, err := time.ParseDuration(field("longest_ms") + "ms")
	r.services = append(r.services, figures{service: f.services[len(r.services)], rate: rate, longest: longest})
	return all, err
}

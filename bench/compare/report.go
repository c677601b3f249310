package main

import (
	"bytes"
	"cmp"
	"encoding/json"
	"os"
	"path/filepath"
	"reflect"

	"github.com/redlatch/redlatch/bench/internal/libraries"
	"github.com/redlatch/redlatch/bench/internal/page"
)

// report is what a run has measured. It is in the repository as JSON. The document is made
// from it.
type report struct {
	Machine     machine
	Load        float64 // of the machine when the run began: processes that ran or wanted to run
	Nice        int     `json:",omitempty"` // the niceness of the run's processes
	Turn        string
	Comparisons []result
	Holds       int // of the footprints
	Footprints  []footprint
	Renewal     *renewal          `json:",omitempty"`
	Start       *start            `json:",omitempty"`
	Overloads   []overload        `json:",omitempty"`
	Failed      map[string]string `json:",omitempty"` // the errors, by the names of their cases
}

type renewal struct {
	libraries.Renewal
	Apart *runOfPart `json:",omitempty"`
}

// result is a comparison. The others are compared with its first entry.
type result struct {
	Name     string
	Apart    *runOfPart `json:",omitempty"` // nil: it is of the report's own run
	Database string     `json:",omitempty"` // with its version; only of a whole write
	Entries  []entry
}

// entry is a library in a comparison. The keys are the names of the figures.
type entry struct {
	Library    string
	Rounds     int
	Figures    map[string]spread
	ToFirst    map[string]spread `json:",omitempty"`
	ToRedlatch map[string]spread `json:",omitempty"`
}

type footprint struct {
	Library string
	libraries.Footprint
}

func (c *comparison) result(players []*player) result {
	r := result{Name: c.name}
	var redlatch *player
	for _, p := range players {
		if p.Name == "redlatch" {
			redlatch = p
		}
	}
	for _, p := range players {
		r.Entries = append(r.Entries, entry{
			Library: p.Name, Rounds: len(p.turns),
			Figures: known(func(f figure) spread { return f.of(p) }),
			ToFirst: p.ratios(players[0]), ToRedlatch: p.ratios(redlatch),
		})
	}
	return r
}

// ratios are empty if there is nobody else to compare with.
func (p *player) ratios(to *player) map[string]spread {
	if to == nil || to == p {
		return nil
	}
	return known(func(f figure) spread {
		if !f.compared {
			return spread{Median: unknown}
		}
		return f.ratio(p, to)
	})
}

// known leaves out what was not measured, for which JSON has no number.
func known(value func(f figure) spread) map[string]spread {
	all := make(map[string]spread)
	for _, f := range figures {
		if s := value(f); s.known() {
			all[f.name] = s.rounded()
		}
	}
	return all
}

// of finds a library in a comparison; nil: it took no part.
func (r result) of(library string) *entry {
	for i := range r.Entries {
		if r.Entries[i].Library == library {
			return &r.Entries[i]
		}
	}
	return nil
}

func (r report) comparison(name string) result {
	for _, c := range r.Comparisons {
		if c.Name == name {
			return c
		}
	}
	return result{}
}

// with takes over what this run has not measured from an earlier report of the same commit, with
// the same versions on the same machine. So a report can be made in parts. The ratios stay those
// within one run.
func (r report) with(earlier report) report {
	if !reflect.DeepEqual(r.Machine, earlier.Machine) {
		return r
	}
	var merged []result
	for _, c := range comparisons {
		m, before := result{Name: c.name}, earlier.comparison(c.name)
		if len(r.comparison(c.name).Entries) == 0 {
			m.Apart = before.Apart
		} else if before.Apart != nil {
			before = result{} // one row has one commit
		}
		m.Database = cmp.Or(r.comparison(c.name).Database, before.Database)
		for _, l := range r.Machine.Libraries {
			e := r.comparison(c.name).of(l.Name)
			if e == nil {
				e = before.of(l.Name)
			}
			if e != nil {
				m.Entries = append(m.Entries, *e)
			}
		}
		if len(m.Entries) > 0 {
			merged = append(merged, m)
		}
	}
	r.Comparisons = merged
	r.Load = max(r.Load, earlier.Load)
	r.Renewal = cmp.Or(r.Renewal, earlier.Renewal)
	if r.Footprints == nil {
		r.Holds, r.Footprints = earlier.Holds, earlier.Footprints
	}
	return r
}

// save writes a line for each library in each comparison.
func (r report) save(file string) error {
	text, err := json.Marshal(r)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(file), 0o750); err != nil {
		return err
	}
	entry := []byte(`{"Library"`)
	text = bytes.ReplaceAll(text, entry, append([]byte("\n"), entry...))
	return os.WriteFile(file, append(text, '\n'), 0o600)
}

func loadReport(file string) (r report, err error) {
	err = page.Load(file, &r)
	return r, err
}

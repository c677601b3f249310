package main

import (
	"path/filepath"
	"strings"
	"testing"
)

func TestEachReleaseAndEachServerMeetsEachTopology(t *testing.T) {
	t.Parallel()
	redissons, servers, topologies := strings.Split(allRedissons, ","), strings.Split(allServers, ","), strings.Split(allTopologies, ",")
	for r := range redissons {
		for s := range servers {
			m := &matrix{redissons: redissons[:r+1], servers: servers[:s+1], topologies: topologies}
			cells := m.choose()
			met, distinct := make(map[string]bool), make(map[string]bool)
			for _, c := range cells {
				met["Redisson "+c.Redisson+c.Topology], met[c.Server+c.Topology], distinct[c.String()] = true, true, true
			}
			if want := (r + 1 + s + 1) * len(topologies); len(met) != want {
				t.Errorf("%d releases, %d servers: %d of %d pairs meet", r+1, s+1, len(met), want)
			}
			if fewest := (max(r, s) + 1) * len(topologies); len(cells) != fewest || len(distinct) != fewest {
				t.Errorf("%d releases, %d servers: %d cells, %d distinct, not %d", r+1, s+1, len(cells), len(distinct), fewest)
			}
			m.grid = true
			if got, want := len(m.choose()), (r+1)*(s+1)*len(topologies); got != want {
				t.Errorf("the grid has %d cells, not %d", got, want)
			}
		}
	}
}

func TestOnlyCellsThatPassedOnTheSameCommitAreResumed(t *testing.T) {
	t.Parallel()
	m := &matrix{file: filepath.Join(t.TempDir(), "matrix.json"), resume: true, cells: []*cell{
		{Redisson: "1", Commit: "a"},
		{Redisson: "2", Commit: "b"},
		{Redisson: "3", Commit: "a", Failed: []string{"x"}},
		{Redisson: "4", Commit: "a", NotRun: "the time was over"},
	}}
	if err := m.keep(); err != nil {
		t.Fatal(err)
	}
	if got := m.earlier("a"); len(got) != 1 || got[m.cells[0].String()] == nil {
		t.Errorf("resumed: %v", got)
	}
}

package main

import (
	"strings"
	"testing"
)

func TestDocumentKeepsTheRowsOfOtherReleases(t *testing.T) {
	ran := func(redisson, commit string, passed int) *cell {
		return &cell{Redisson: redisson, Server: "7.0.15", Topology: "single", Commit: commit, Passed: passed}
	}
	before := matrix{cells: []*cell{ran("4.8.0", "aaa", 1), ran("3.16.8", "aaa", 2)}}
	m := matrix{cells: []*cell{ran("4.10.0", "bbb", 3), ran("3.16.8", "bbb", 4)}, former: []byte(before.document())}
	for _, want := range []string{
		"at commit bbb, aaa.\n",
		"| 4.10.0 | Redis 7.0.15: 3 passed |\n| 4.8.0 | Redis 7.0.15: 1 passed |\n| 3.16.8 | Redis 7.0.15: 4 passed |\n\n",
	} {
		if got := m.document(); !strings.Contains(got, want) {
			t.Errorf("the document lacks %q:\n%s", want, got)
		}
	}
}

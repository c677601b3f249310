package main

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// result is what the document's table says of a cell.
func (c *cell) result() string {
	if c.NotRun != "" {
		return "not run: " + c.NotRun
	}
	counts := []string{fmt.Sprintf("%d passed", c.Passed)}
	for i, d := range differences {
		if n := c.Known[d.name]; n > 0 {
			counts = append(counts, fmt.Sprintf("%d differ [%d]", n, i+1))
		}
	}
	if len(c.Failed) > 0 {
		counts = append(counts, fmt.Sprintf("**%d failed**", len(c.Failed)))
	}
	return strings.Join(counts, ", ")
}

// document is what the run says of compatibility, in Markdown.
func (m *matrix) document() string {
	var b strings.Builder
	fmt.Fprintf(&b, "# Compatibility: supported Redisson versions\n\n"+
		"<!-- make matrix writes this page; change tools/matrix instead. -->\n\n"+
		"In these checks, Go and Redisson share locks, semaphores, countdown latches and tickets. Each check tests\n"+
		"[one behaviour](../tools/matrix/known.go), such as exclusion or waking, from Go to Java or the reverse.\n"+
		"An older release has fewer checks if it lacks some features. Numbers in brackets refer to the\n"+
		"[known differences](#known-differences). The results come from `make matrix` at commit %s.\n\n",
		strings.Join(m.commits(), ", "))
	topologies := m.distinct(func(c *cell) string { return c.Topology })
	fmt.Fprintf(&b, "| Redisson | %s |\n| --- |%s\n", strings.Join(topologies, " | "), strings.Repeat(" --- |", len(topologies)))
	rows := m.keptRows()
	for _, redisson := range m.distinct(func(c *cell) string { return c.Redisson }) {
		rows[redisson] = "| " + redisson + " |"
		for _, topology := range topologies {
			rows[redisson] += " " + m.results(redisson, topology) + " |"
		}
	}
	for _, redisson := range slices.SortedFunc(maps.Keys(rows), newestFirst) {
		b.WriteString(rows[redisson] + "\n")
	}
	m.describeFailures(&b)
	describeDifferences(&b)
	return b.String()
}

var (
	rowOfRelease  = regexp.MustCompile(`(?m)^\| (\d[\d.]+) \|.*$`)
	listOfCommits = regexp.MustCompile(`at commit (.*)\.\n`)
)

// keptRows are the former document's rows for the releases that have not run, by release.
func (m *matrix) keptRows() map[string]string {
	rows := make(map[string]string)
	for _, row := range rowOfRelease.FindAllStringSubmatch(string(m.former), -1) {
		if !slices.ContainsFunc(m.cells, func(c *cell) bool { return c.Redisson == row[1] }) {
			rows[row[1]] = row[0]
		}
	}
	return rows
}

// commits are those at which the document's rows were measured.
func (m *matrix) commits() []string {
	commits := m.distinct(func(c *cell) string { return c.Commit })
	if former := listOfCommits.FindSubmatch(m.former); former != nil && len(m.keptRows()) > 0 {
		for commit := range strings.SplitSeq(string(former[1]), ", ") {
			if !slices.Contains(commits, commit) {
				commits = append(commits, commit)
			}
		}
	}
	return commits
}

func newestFirst(a, b string) int {
	switch {
	case older(b, a):
		return -1
	case older(a, b):
		return 1
	default:
		return 0
	}
}

// distinct are the values of a field, in the order of the cells.
func (m *matrix) distinct(field func(*cell) string) (values []string) {
	for _, c := range m.cells {
		if !slices.Contains(values, field(c)) {
			values = append(values, field(c))
		}
	}
	return values
}

// results are those of a release in a topology. Servers with equal results are named together.
func (m *matrix) results(redisson, topology string) string {
	var results []string
	servers := make(map[string][]string)
	for _, c := range m.cells {
		if c.Redisson != redisson || c.Topology != topology {
			continue
		}
		if servers[c.result()] == nil {
			results = append(results, c.result())
		}
		servers[c.result()] = append(servers[c.result()], serverName(c.Server))
	}
	for i, result := range results {
		results[i] = strings.Join(servers[result], ", ") + ": " + result
	}
	return strings.Join(results, "; ")
}

func serverName(version string) string {
	if number, isValkey := strings.CutPrefix(version, "valkey-"); isValkey {
		return "Valkey " + number
	}
	return "Redis " + version
}

func describeDifferences(b *strings.Builder) {
	b.WriteString("\n## Known differences\n\nAn asterisk marks differences that the matrix does not test.\n\n" +
		"| | Redisson | difference | what to do |\n| --- | --- | --- | --- |\n")
	for i, d := range differences {
		mark := ""
		if d.untried {
			mark = `\*`
		}
		fmt.Fprintf(b, "| [%d]%s | %s | %s | %s |\n", i+1, mark, d.releases(), strings.TrimSpace(d.what+" "+d.reason), d.workaround)
	}
}

// releases describes the releases of Redisson and the topology that have the difference.
func (d *difference) releases() string {
	var bounds []string
	if d.from != "" {
		bounds = append(bounds, "from "+d.from)
	}
	if d.before != "" {
		bounds = append(bounds, "before "+d.before)
	}
	if d.topology != "" {
		bounds = append(bounds, "on a "+d.topology)
	}
	if len(bounds) == 0 {
		return "all"
	}
	return strings.Join(bounds, ", ")
}

func (m *matrix) describeFailures(b *strings.Builder) {
	if !slices.ContainsFunc(m.cells, func(c *cell) bool { return len(c.Failed) > 0 }) {
		return
	}
	b.WriteString("\n## Failures\n\n")
	for _, c := range m.cells {
		for _, failed := range c.Failed {
			fmt.Fprintf(b, "- %s: %s\n", c, failed)
		}
	}
}

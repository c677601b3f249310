//go:build extras

package prometheus_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/observe/prometheus"
)

const (
	scrapeEvery = 15 * time.Second
	allScrapes  = int(16 * time.Minute / scrapeEvery) // enough for the slowest alert
)

// recording has the value of each series at each scrape.
type recording []map[string]float64

func samples(t *testing.T, m *prometheus.Metrics) map[string]float64 {
	t.Helper()
	all := make(map[string]float64)
	for line := range strings.Lines(scraped(t, m)) {
		if i := strings.LastIndexByte(line, ' '); line[0] != '#' {
			value, err := strconv.ParseFloat(strings.TrimSpace(line[i:]), 64)
			require.NoError(t, err)
			all[line[:i]] = value
		}
	}
	return all
}

// continued fills a short recording up to allScrapes by repeating its second half. To run each
// service for that long would take ten times the processor time.
func (r recording) continued() recording {
	for period := len(r) / 2; len(r) < allScrapes; {
		model, next := len(r)-period, make(map[string]float64)
		for series, last := range r[len(r)-1] {
			next[series] = r[model][series]
			if isCounter := strings.Contains(series, "{"); isCounter { // the gauges have no labels
				next[series] = last + (r[model][series] - r[model-1][series])
			}
		}
		r = append(r, next)
	}
	return r
}

// alerts returns the alerts of alerts.yml that fire at any time, without "Redlatch" in their names.
func (r recording) alerts(t *testing.T) (names []string) {
	t.Helper()
	rules, err := filepath.Abs("alerts.yml")
	require.NoError(t, err)
	ruleText, err := os.ReadFile(rules)
	require.NoError(t, err)
	var test strings.Builder
	fmt.Fprintf(&test, "rule_files: [%q]\nevaluation_interval: 1m\ntests:\n- interval: %v\n  input_series:\n", rules, scrapeEvery)
	for series := range r[len(r)-1] {
		name, labels, _ := strings.Cut(strings.TrimSuffix(series, "}"), "{")
		if !strings.Contains(string(ruleText), name) {
			continue // promtool takes its time for each series
		}
		values := make([]string, len(r))
		for i, scrape := range r {
			values[i] = "_"
			if value, exists := scrape[series]; exists {
				values[i] = strconv.FormatFloat(value, 'f', -1, 64)
			}
		}
		fmt.Fprintf(&test, "  - {series: '%s{job=\"shop\",instance=\"a\",%s}', values: %q}\n", name, labels, strings.Join(values, " "))
	}
	// promtool prints only the samples that it does not expect, so expect none.
	const fired = `count by (alertname) (count_over_time(ALERTS{alertstate="firing"}[1h]))`
	fmt.Fprintf(&test, "  promql_expr_test: [{expr: %q, eval_time: %v}]\n", fired, time.Duration(len(r)-1)*scrapeEvery)
	file := filepath.Join(t.TempDir(), "test.yml")
	require.NoError(t, os.WriteFile(file, []byte(test.String()), 0o600))
	cmd := exec.CommandContext(t.Context(), "promtool", "test", "rules", file)
	cmd.Env = append(os.Environ(), "GOGC=off") // for a process of half a second
	out, err := cmd.CombinedOutput()
	for _, match := range regexp.MustCompile(`\{alertname="Redlatch(\w+)"\} \d`).FindAllSubmatch(out, -1) {
		names = append(names, string(match[1]))
	}
	if names == nil {
		require.NoError(t, err, "%s", out)
	}
	return names
}

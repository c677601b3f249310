//go:build extras

package prometheus_test

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/observe/prometheus"
)

// promtool is Prometheus' own judge of metrics, rules and their tests.
func promtool(t *testing.T, stdin string, args ...string) {
	t.Helper()
	cmd := exec.Command("promtool", args...)
	cmd.Stdin = strings.NewReader(stdin)
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "promtool is in Debian's package prometheus; it said: %s", out)
}

func TestPromtoolAcceptsTheMetricsAndTheAlerts(t *testing.T) {
	t.Parallel()
	m := prometheus.New(prometheus.Options{})
	promtool(t, scraped(t, m), "check", "metrics")
	promtool(t, "", "check", "rules", "alerts.yml")
	promtool(t, "", "test", "rules", "alerts_test.yml")
}

// dashboardQueries returns the queries of all panels, with values in place of Grafana's variables.
func dashboardQueries(t *testing.T) (queries []string) {
	t.Helper()
	text, err := os.ReadFile("dashboard.json")
	require.NoError(t, err)
	var dashboard struct {
		Panels []struct{ Targets []struct{ Expr string } }
	}
	require.NoError(t, json.Unmarshal(text, &dashboard))
	variables := strings.NewReplacer("$job", ".*", "$__rate_interval", "1m", "$__range", "1h")
	for _, panel := range dashboard.Panels {
		for _, target := range panel.Targets {
			queries = append(queries, variables.Replace(target.Expr))
		}
	}
	require.Greater(t, len(queries), 10)
	return queries
}

func tempFile(t *testing.T, text string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "promtool.yml")
	require.NoError(t, os.WriteFile(file, []byte(text), 0o600))
	return file
}

func TestPromtoolAcceptsTheQueriesOfTheDashboard(t *testing.T) {
	t.Parallel()
	var rules strings.Builder
	rules.WriteString("groups: [{name: queries, rules: [")
	for _, query := range dashboardQueries(t) {
		fmt.Fprintf(&rules, "{record: query, labels: {query: %q}, expr: %q},", query, query)
	}
	rules.WriteString("]}]\n")
	promtool(t, "", "check", "rules", tempFile(t, rules.String()))
}

func TestTheDashboardsTotalsCountTheFirstEventOfAProcess(t *testing.T) {
	t.Parallel()
	queries := dashboardQueries(t)
	var test strings.Builder
	test.WriteString("tests:")
	for panel, series := range []string{
		`redlatch_holds_ended_total{result="lost"`,
		`redlatch_renewals_total{result="unavailable"`,
		`redlatch_events_total{event="subscription lost"`,
	} {
		fmt.Fprintf(&test, `
- interval: 1m
  input_series:
  - {series: '%[1]s,instance="new"}', values: _x30 1x40}
  - {series: '%[1]s,instance="old"}', values: 5x30 7x40}
  promql_expr_test: [{expr: 'round(%[2]s)', eval_time: 70m, exp_samples: [{labels: '{}', value: 3}]}]`, series, queries[panel])
	}
	promtool(t, "", "test", "rules", tempFile(t, test.String()))
}

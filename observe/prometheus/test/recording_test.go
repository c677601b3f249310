//go:build extras

package alerts_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	client "github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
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
	registry, page := client.NewPedanticRegistry(), httptest.NewRecorder()
	registry.MustRegister(m)
	promhttp.HandlerFor(registry, promhttp.HandlerOpts{}).ServeHTTP(page, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/", nil))
	require.Equal(t, http.StatusOK, page.Code)
	all := make(map[string]float64)
	for line := range strings.Lines(page.Body.String()) {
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

// monitor collects the recordings of a test's subtests, and applies alerts.yml to all of them at
// the test's end. Each recording is a namespace with the same job and instance, so a rule that
// mixes namespaces fails. One run of promtool also costs far less than a run for each subtest.
type monitor struct {
	mu         sync.Mutex // guards namespaces
	namespaces []namespace
}

type namespace struct {
	scrapes recording
	// check gets the alerts that have fired at any time, without "Redlatch" in their names.
	check func(fired []string)
}

func newMonitor(t *testing.T) *monitor {
	t.Helper()
	m := new(monitor)
	file := filepath.Join(t.TempDir(), "test.yml")
	t.Cleanup(func() {
		fired := m.evaluate(t, file)
		for i, n := range m.namespaces {
			n.check(fired[strconv.Itoa(i)])
		}
		require.Empty(t, fired[""], "alerts without a namespace")
	})
	return m
}

func (m *monitor) add(scrapes recording, check func(fired []string)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.namespaces = append(m.namespaces, namespace{scrapes, check})
}

// evaluate writes a test for promtool to file, and returns the alerts of each namespace.
func (m *monitor) evaluate(t *testing.T, file string) map[string][]string {
	t.Helper()
	rules, err := filepath.Abs("../alerts.yml")
	require.NoError(t, err)
	ruleText, err := os.ReadFile(rules)
	require.NoError(t, err)
	var test strings.Builder
	fmt.Fprintf(&test, "rule_files: [%q]\nevaluation_interval: 1m\ntests:\n- interval: %v\n  input_series:\n", rules, scrapeEvery)
	for i, n := range m.namespaces {
		for series := range n.scrapes[len(n.scrapes)-1] {
			name, labels, _ := strings.Cut(strings.TrimSuffix(series, "}"), "{")
			if strings.Contains(string(ruleText), name) { // promtool takes its time for each series
				fmt.Fprintf(&test, `  - {series: '%s{namespace="%d",job="shop",instance="a",%s}', values: %q}`+"\n",
					name, i, labels, n.scrapes.values(series))
			}
		}
	}
	// promtool prints only the samples that it does not expect, so expect none.
	const query = `count by (alertname, namespace) (count_over_time(ALERTS{alertstate="firing"}[1h]))`
	fmt.Fprintf(&test, "  promql_expr_test: [{expr: %q, eval_time: %v}]\n", query, time.Duration(allScrapes-1)*scrapeEvery)
	require.NoError(t, os.WriteFile(file, []byte(test.String()), 0o600))
	out, err := exec.Command("promtool", "test", "rules", file).CombinedOutput()
	fired := make(map[string][]string)
	sample := regexp.MustCompile(`\{alertname="Redlatch(\w+)"(?:, namespace="(\d+)")?\} \d`)
	for _, match := range sample.FindAllStringSubmatch(string(out), -1) {
		fired[match[2]] = append(fired[match[2]], match[1])
	}
	if len(fired) == 0 {
		require.NoError(t, err, "%s", out)
	}
	return fired
}

// values returns the samples of a series in promtool's notation.
func (r recording) values(series string) string {
	values := make([]string, len(r))
	for i, scrape := range r {
		values[i] = "_"
		if value, exists := scrape[series]; exists {
			values[i] = strconv.FormatFloat(value, 'f', -1, 64)
		}
	}
	return strings.Join(values, " ")
}

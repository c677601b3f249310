//go:build extras

package prometheus_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/periodic"
	"github.com/redlatch/redlatch/redlatchtest"
	"github.com/redlatch/redlatch/rlock"
)

// reportWithGauge has the manual's recipe word for word.
func reportWithGauge(ctx context.Context, client *redlatch.Client, registry *prometheus.Registry, report func(context.Context) error) error {
	succeeded := prometheus.NewGauge(prometheus.GaugeOpts{Name: "report_last_success_seconds", Help: "Unix time."})
	registry.MustRegister(succeeded)
	job := periodic.New(client, "lock:job:report", periodic.Every(24*time.Hour),
		periodic.WithReport(func(r periodic.Result) {
			if r.Err == nil {
				succeeded.SetToCurrentTime()
			}
		}))
	return job.Run(ctx, report)
}

func TestGaugeOfTheManualHasOnlyItsOwnSuccesses(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		result    error
		redisDown bool
		succeeds  bool
	}{
		"a success": {succeeds: true},
		"a failure": {result: errors.New("no report")},
		"a miss":    {redisDown: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				time.Sleep(10*time.Minute - 10*time.Second) // after midnight, just within the delay
				server := redlatchtest.New(t)
				clients := []*redlatch.Client{server.Client(), server.Client()}
				redlatchtest.Hold(t, rlock.New(server.Java(), "lock:job:report:1999-12-31T00:00:00Z")) // the last run's mark
				if c.redisDown {
					server.Down()
				}
				want := []float64{0, 0}
				if c.succeeds {
					want[0] = float64(time.Now().Unix())
				}
				registries := []*prometheus.Registry{prometheus.NewRegistry(), prometheus.NewRegistry()}
				for i, client := range clients {
					go func() {
						_ = reportWithGauge(t.Context(), client, registries[i], func(context.Context) error { return c.result })
					}()
					time.Sleep(time.Second)
				}
				time.Sleep(30 * time.Second)
				for i, registry := range registries {
					families, err := registry.Gather()
					require.NoError(t, err)
					require.InDelta(t, want[i], families[0].GetMetric()[0].GetGauge().GetValue(), 1)
				}
			})
		})
	}
}

// life is the time from a process's start to its end, with its successes. All times are hours since
// the start of the test.
type life struct {
	from, until int
	successes   []int
}

// scrapes returns the gauge of one instance as promtool's input, with one scrape an hour.
func scrapes(lives []life) string {
	var values []string
	for _, l := range lives {
		for len(values) < l.from {
			values = append(values, "_")
		}
		for hour, gauge := l.from, 0; hour < l.until; hour++ {
			if slices.Contains(l.successes, hour) {
				gauge = hour * 3600
			}
			values = append(values, strconv.Itoa(gauge))
		}
		values = append(values, "stale")
	}
	return strings.Join(values, " ")
}

// The job is due at the hours 30, 54, 78 and 102. promtool's clock starts at 0, so a gauge of 0 is
// old enough from hour 26 on.
func TestRuleOfTheManualFiresOnlyWithoutARecentSuccess(t *testing.T) {
	t.Parallel()
	const first, end = 27, 120
	var test strings.Builder
	fmt.Fprintf(&test, "rule_files: [%q]\nevaluation_interval: 1h\ntests:", tempFile(t, ruleUnder(t, "An alert for a job")))
	for name, c := range map[string]struct {
		instances [][]life
		overdue   [2]int // the hours from and until which the alert fires after the first success
	}{
		"pods share the runs": {instances: [][]life{{{0, end, []int{30, 102}}}, {{0, end, []int{54, 78}}}, {{0, end, nil}}}},
		"a run takes long":    {instances: [][]life{{{0, end, []int{30, 55, 78, 103}}}}},
		"a deploy follows each run": {instances: [][]life{
			{{0, 31, []int{30}}}, {{31, 55, []int{54}}}, {{55, 79, []int{78}}}, {{79, 103, []int{102}}}, {{103, end, nil}},
		}},
		"a restart follows each run": {instances: [][]life{{{0, 31, []int{30}}, {32, 55, []int{54}}, {56, 79, []int{78}}, {80, end, []int{102}}}}},

		"one run fails":                   {[][]life{{{0, end, []int{30, 78, 102}}}}, [2]int{56, 78}},
		"all further runs fail":           {[][]life{{{0, end, []int{30}}}, {{0, end, nil}}}, [2]int{56, end}},
		"all pods are gone":               {[][]life{{{0, 40, []int{30}}}, {{0, 40, nil}}}, [2]int{56, end}},
		"pods are replaced, and all fail": {[][]life{{{0, 40, []int{30}}}, {{40, 60, nil}}, {{60, 80, nil}}, {{80, end, nil}}}, [2]int{56, end}},
		"a pod keeps restarting":          {[][]life{{{0, 40, []int{30}}, {41, 55, nil}, {56, 79, nil}, {80, end, nil}}}, [2]int{56, end}},
		"a pod exits before its scrape":   {[][]life{{{0, 54, []int{30, 54}}}, {{54, end, []int{78, 102}}}}, [2]int{56, 78}},
	} {
		fmt.Fprintf(&test, "\n- name: %s\n  interval: 1h\n  input_series:", name)
		for i, lives := range c.instances {
			fmt.Fprintf(&test, "\n  - {series: 'report_last_success_seconds{instance=\"%d\"}', values: %s}", i, scrapes(lives))
		}
		test.WriteString("\n  alert_rule_test:")
		for hour := first; hour < end; hour++ {
			alerts := "[]"
			if beforeFirstSuccess := hour < 30; beforeFirstSuccess || c.overdue[0] <= hour && hour < c.overdue[1] {
				alerts = "[{}]"
			}
			fmt.Fprintf(&test, "\n  - {eval_time: %dh, alertname: ReportIsOverdue, exp_alerts: %s}", hour, alerts)
		}
	}
	promtool(t, "", "test", "rules", tempFile(t, test.String()))
}

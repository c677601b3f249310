//go:build extras

package prometheus_test

import (
	"context"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/leader"
	"github.com/redlatch/redlatch/redlatchtest"
	"github.com/redlatch/redlatch/rlock"
)

// leadWithGauge has the manual's recipe word for word.
func leadWithGauge(ctx context.Context, client *redlatch.Client, registry *prometheus.Registry, bill func(context.Context) error) error {
	leading := prometheus.NewGauge(prometheus.GaugeOpts{Name: "billing_leader", Help: "1 while leading."})
	registry.MustRegister(leading)
	err := leader.Run(ctx, rlock.New(client, "lock:billing:leader"), func(ctx context.Context) error {
		leading.Set(1)
		defer leading.Set(0)
		return bill(ctx)
	})
	return err
}

// ruleUnder returns the alerting rule under a heading of the manual's recipes.
func ruleUnder(t *testing.T, heading string) string {
	t.Helper()
	page, err := os.ReadFile("../../docs/recipes.md")
	require.NoError(t, err)
	block := regexp.MustCompile("(?s)# " + heading + "\n.*?```yaml\n(.*?)\n```").FindSubmatch(page)
	require.NotNil(t, block)
	return string(block[1])
}

func TestGaugeOfTheManualShowsWhoLeads(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		server := redlatchtest.New(t)
		var registries []*prometheus.Registry
		gauges := func() (values []float64) {
			time.Sleep(time.Minute)
			for _, registry := range registries {
				families, err := registry.Gather()
				require.NoError(t, err)
				values = append(values, families[0].GetMetric()[0].GetGauge().GetValue())
			}
			return values
		}
		campaign := func(ctx context.Context) {
			client, registry := server.Client(), prometheus.NewRegistry()
			registries = append(registries, registry)
			work := func(ctx context.Context) error { <-ctx.Done(); return context.Cause(ctx) }
			go func() { _ = leadWithGauge(ctx, client, registry, work) }()
		}
		first, resign := context.WithCancel(t.Context())
		defer resign()
		campaign(first)
		require.Equal(t, []float64{1}, gauges())
		campaign(t.Context())
		require.Equal(t, []float64{1, 0}, gauges())
		resign()
		require.Equal(t, []float64{0, 1}, gauges())
		server.Down()
		require.Equal(t, []float64{0, 0}, gauges())
		server.Up()
		require.Equal(t, []float64{0, 1}, gauges())
	})
}

func TestRuleOfTheManualFiresOnlyWithoutALeader(t *testing.T) {
	t.Parallel()
	var test strings.Builder
	fmt.Fprintf(&test, "rule_files: [%q]\nevaluation_interval: 15s\ntests:", tempFile(t, ruleUnder(t, "Who leads")))
	const silent, fires = "[]", "[{}]"
	for name, c := range map[string]struct{ first, second, alerts string }{
		"a steady leader":            {"1x40", "0x40", silent},
		"a crash half a minute ago":  {"1x37 stale", "0x40", silent},
		"a standby has taken over":   {"1x10 stale", "0x13 1x30", silent},
		"all processes only wait":    {"1x10 0x30", "0x40", fires},
		"all processes have crashed": {"1x10 stale", "0x10 stale", fires},
	} {
		fmt.Fprintf(&test, `
- name: %s
  interval: 15s
  input_series:
  - {series: 'billing_leader{instance="a"}', values: %s}
  - {series: 'billing_leader{instance="b"}', values: %s}
  alert_rule_test: [{eval_time: 10m, alertname: NoBillingLeader, exp_alerts: %s}]`, name, c.first, c.second, c.alerts)
	}
	promtool(t, "", "test", "rules", tempFile(t, test.String()))
}

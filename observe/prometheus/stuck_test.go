//go:build extras

package prometheus_test

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	client "github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/observe/prometheus"
	"github.com/redlatch/redlatch/redlatchtest"
	"github.com/redlatch/redlatch/rlock"
)

// minutes is how long a service runs before the alerts are looked at.
const minutes = 16

// caller uses a lock again and again.
type caller struct {
	name              string
	wait, work, pause time.Duration
}

func (c caller) run(ctx context.Context, service *redlatch.Client) {
	for ctx.Err() == nil {
		if hold, err := rlock.New(service, c.name).Lock(ctx, redlatch.WithWait(c.wait)); err == nil {
			time.Sleep(c.work)
			_ = hold.Unlock(context.WithoutCancel(ctx)) // a loss would raise an alert
		}
		time.Sleep(c.pause)
	}
}

// history runs a service beside one that holds the lock "stuck" for ever. It returns the values of
// each series, one for each minute.
func history(t *testing.T, callers []caller) map[string][]string {
	t.Helper()
	series := make(map[string][]string)
	synctest.Test(t, func(t *testing.T) {
		server, m, registry := redlatchtest.New(t), prometheus.New(prometheus.Options{}), client.NewRegistry()
		registry.MustRegister(m)
		redlatchtest.Hold(t, rlock.New(server.Java(), "stuck"))
		service := server.Client(redlatch.WithObserver(m))
		m.Watch(service)
		ctx, cancel := context.WithCancel(t.Context())
		var running sync.WaitGroup
		for _, c := range callers {
			running.Go(func() { c.run(ctx, service) })
		}
		for minute := range minutes + 1 {
			synctest.Wait()
			page := httptest.NewRecorder()
			promhttp.HandlerFor(registry, promhttp.HandlerOpts{}).ServeHTTP(page, httptest.NewRequestWithContext(ctx, http.MethodGet, "/", nil))
			for line := range strings.Lines(page.Body.String()) {
				if i := strings.LastIndexByte(line, ' '); line[0] != '#' {
					name := line[:i]
					series[name] = append(series[name], slices.Repeat([]string{"_"}, minute-len(series[name]))...)
					series[name] = append(series[name], strings.TrimSpace(line[i:]))
				}
			}
			time.Sleep(time.Minute)
		}
		cancel()
		running.Wait()
	})
	return series
}

func TestAStuckLockRaisesAnAlertAndABusyOneDoesNot(t *testing.T) {
	t.Parallel()
	const second = time.Second
	busy := caller{"busy", time.Hour, 2 * second, 0}
	for name, c := range map[string]struct {
		callers []caller
		alerts  []string
	}{
		"long waits time out among many good calls": {
			[]caller{{"stuck", 30 * second, 0, time.Minute}, {"good", second, 0, 2 * second}}, []string{"RedlatchLongWaits"},
		},
		"short waits time out": {[]caller{{"stuck", 3 * second, 0, 44 * second}}, []string{"RedlatchNoneAcquired"}},
		"a call waits for ever": {
			[]caller{{"stuck", time.Hour, 0, 0}, {"good", second, 0, time.Minute}}, []string{"RedlatchStuckWaiters"},
		},
		"somebody always waits, but not for long": {[]caller{busy, busy, busy}, nil},
		"a job finds its lock taken":              {[]caller{{"stuck", 0, 0, time.Minute}}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			rules, err := filepath.Abs("alerts.yml")
			require.NoError(t, err)
			var test strings.Builder
			fmt.Fprintf(&test, "rule_files: [%q]\ntests:\n- interval: 1m\n  input_series:\n", rules)
			series := history(t, c.callers)
			for _, name := range slices.Sorted(maps.Keys(series)) {
				fmt.Fprintf(&test, "  - {series: %q, values: %q}\n", name, strings.Join(series[name], " "))
			}
			fmt.Fprintf(&test, "  promql_expr_test:\n  - expr: count by (alertname) (ALERTS{alertstate=\"firing\"})\n    eval_time: %dm\n    exp_samples:\n", minutes)
			for _, alert := range c.alerts {
				fmt.Fprintf(&test, "    - {labels: '{alertname=%q}', value: 1}\n", alert)
			}
			file := filepath.Join(t.TempDir(), "test.yml")
			require.NoError(t, os.WriteFile(file, []byte(test.String()), 0o600))
			promtool(t, "", "test", "rules", file)
		})
	}
}

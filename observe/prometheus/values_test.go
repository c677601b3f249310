package prometheus_test

import (
	"fmt"
	"maps"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/observed"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/observe/prometheus"
)

// series returns the values of one scrape, without buckets, quotes and the names' prefix.
func series(t *testing.T, m *prometheus.Metrics) map[string]float64 {
	t.Helper()
	all := make(map[string]float64)
	for _, line := range regexp.MustCompile(`(?m)^redlatch_(.+) (\S+)$`).FindAllStringSubmatch(scraped(t, m), -1) {
		value, err := strconv.ParseFloat(line[2], 64)
		require.NoError(t, err)
		if !strings.Contains(line[1], "_bucket") {
			all[strings.ReplaceAll(line[1], `"`, "")] = value
		}
	}
	return all
}

func TestEachSeriesHasTheValueOfItsOwnEvents(t *testing.T) {
	t.Parallel()
	m := prometheus.New(prometheus.Options{Group: observed.Group})
	want := map[string]float64{
		"holds": 0, "waiters": 0, "channels": 0, "in_doubt": 0, "connected": 1, "unchecked_masters": 0, "unprotected_masters": 0, "evicting_masters": 0,
		"renewals_total{result=unavailable}": 0,
	}
	for _, kind := range observed.OtherKinds[:len(observed.OtherKinds)-1] {
		want[fmt.Sprintf("events_total{event=%v}", kind)] = 0
	}
	require.Equal(t, want, series(t, m), "before the first event")

	for _, e := range observed.Events() {
		m.Observe(e)
	}
	for i, kind := range observed.OtherKinds {
		want[fmt.Sprintf("events_total{event=%v}", kind)] = float64(21 + i)
	}
	maps.Copy(want, counters)
	for name, h := range histograms {
		want[strings.Replace(name, "{", "_count{", 1)], want[strings.Replace(name, "{", "_sum{", 1)] = h.count, h.sum
	}
	require.Equal(t, want, series(t, m))
	page := scraped(t, m)
	for name := range histograms {
		var bounds []float64
		prefix := strings.NewReplacer("{", "_bucket{", "}", ",le=").Replace(name)
		for _, bucket := range regexp.MustCompile(`(?m)^redlatch_(.+,le=)([\d.]+)}`).FindAllStringSubmatch(strings.ReplaceAll(page, `"`, ""), -1) {
			if bound, _ := strconv.ParseFloat(bucket[2], 64); bucket[1] == prefix {
				bounds = append(bounds, bound)
			}
		}
		require.Equal(t, observed.Bounds, bounds, name)
	}
}

var counters = map[string]float64{
	"calls_total{cause=,kind=plain,lock=a,result=ok}":               2,
	"calls_total{cause=,kind=fair,lock=b,result=ok}":                3,
	"calls_total{cause=,kind=plain,lock=a,result=taken}":            5,
	"calls_total{cause=,kind=plain,lock=a,result=canceled}":         6,
	"calls_total{cause=hot lock,kind=fair,lock=b,result=deadline}":  7,
	"calls_total{cause=outage,kind=fair,lock=b,result=unavailable}": 8,
	"calls_total{cause=,kind=multi,lock=c,result=ok}":               10,
	"calls_total{cause=held lock,kind=multi,lock=c,result=taken}":   11,
	"calls_total{cause=,kind=write,lock=d,result=lost}":             20,

	"acquisitions_total{kind=plain,lock=a,result=ok}":          2,
	"acquisitions_total{kind=fair,lock=b,result=ok}":           3,
	"acquisitions_total{kind=read,lock=c,result=ok}":           4,
	"acquisitions_total{kind=plain,lock=a,result=taken}":       5,
	"acquisitions_total{kind=plain,lock=a,result=canceled}":    6,
	"acquisitions_total{kind=fair,lock=b,result=canceled}":     7,
	"acquisitions_total{kind=fair,lock=b,result=unavailable}":  8,
	"acquisitions_total{kind=read,lock=c,result=taken}":        9,
	"acquisitions_total{kind=write,lock=d,result=lost}":        20,
	"acquisitions_total{kind=plain,lock=a,result=unavailable}": 0,
	"acquisitions_total{kind=read,lock=c,result=unavailable}":  0,

	"holds_ended_total{kind=plain,lock=a,result=ok}":         13,
	"holds_ended_total{kind=fair,lock=b,result=unavailable}": 14,
	"holds_ended_total{kind=read,lock=c,result=lost}":        15,
	"holds_ended_total{kind=plain,lock=a,result=lost}":       0,
	"holds_ended_total{kind=fair,lock=b,result=lost}":        0,

	"renewals_total{result=ok}":          16,
	"renewals_total{result=unavailable}": 17,
	"renewals_total{result=closed}":      18,
	"waits_total{kind=plain,lock=a}":     19,
}

var histograms = map[string]struct{ count, sum float64 }{
	"wait_seconds{kind=plain,lock=a}":     {2 + 5 + 6, 2*3 + 5*11 + 6*13},
	"wait_seconds{kind=fair,lock=b}":      {3 + 7 + 8, 3*5 + 7*17 + 8*19},
	"wait_seconds{kind=read,lock=c}":      {4 + 9, 4*7 + 9*23},
	"wait_seconds{kind=write,lock=d}":     {20, 20 * 67},
	"hold_seconds{kind=plain,lock=a}":     {13, 13 * 41},
	"hold_seconds{kind=fair,lock=b}":      {14, 14 * 43},
	"hold_seconds{kind=read,lock=c}":      {15, 15 * 47},
	"round_trip_seconds{request=acquire}": {2 + 4, 2.0/2 + 4.0/4},
	"round_trip_seconds{request=release}": {13 + 14, 13.0/8 + 14*2},
	"round_trip_seconds{request=renew}":   {16 + 17, 16.0/16 + 17*4},
}

func TestEachScrapeHasTheSumOfEachGauge(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		server, m := redistest.Start(t), prometheus.New(prometheus.Options{})
		shared := observed.RefusesWAIT(t)
		for _, c := range []*redlatch.Client{
			observed.Unprotected(t), observed.Unprotected(t), observed.Unprotected(t), observed.Evicting(t), observed.Evicting(t),
			observed.CutOff(t), observed.Unchecked(t, shared), observed.Unchecked(t, shared), observed.Unchecked(t, observed.RefusesWAIT(t)),
			observed.Busy(t, server, redlatch.Stats{Holds: 3, Waiters: 5, Channels: 4, InDoubt: 2}),
			observed.Busy(t, server, redlatch.Stats{Holds: 7, Waiters: 11, Channels: 8, InDoubt: 6}),
		} {
			m.Watch(c)
		}
		want := map[string]float64{
			"holds": 10, "waiters": 16, "channels": 12, "in_doubt": 8, "connected": 0,
			"unchecked_masters": 2, "unprotected_masters": 3, "evicting_masters": 4,
		}
		for range 30 { // the clients come in another order each time
			require.Subset(t, series(t, m), want)
		}
	})
}

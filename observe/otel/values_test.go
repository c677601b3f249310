package otel_test

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/baggage"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/sdk/metric"
	"go.opentelemetry.io/otel/sdk/metric/exemplar"
	"go.opentelemetry.io/otel/sdk/metric/metricdata"
	"go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/observed"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/observe/otel"
	"github.com/redlatch/redlatch/rlock"
)

// rig is an observer with the readers of all that it exports.
type rig struct {
	*otel.Observer
	reader *metric.ManualReader
	spans  *tracetest.InMemoryExporter
	traces *trace.TracerProvider
}

func newRig(t *testing.T, group func(string) string, options ...trace.TracerProviderOption) rig {
	t.Helper()
	r := rig{reader: metric.NewManualReader(), spans: tracetest.NewInMemoryExporter()}
	r.traces = trace.NewTracerProvider(append(options, trace.WithSyncer(r.spans))...)
	metrics := metric.NewMeterProvider(metric.WithReader(r.reader), metric.WithExemplarFilter(exemplar.TraceBasedFilter))
	var err error
	r.Observer, err = otel.New(otel.Options{Traces: r.traces, Metrics: metrics, Group: group})
	require.NoError(t, err)
	return r
}

func (r rig) collect(t *testing.T) []metricdata.Metrics {
	t.Helper()
	var all metricdata.ResourceMetrics
	require.NoError(t, r.reader.Collect(t.Context(), &all))
	require.Len(t, all.ScopeMetrics, 1)
	require.Equal(t, "github.com/redlatch/redlatch/observe/otel", all.ScopeMetrics[0].Scope.Name)
	return all.ScopeMetrics[0].Metrics
}

// point is the value of a counter or a gauge, or the count and the sum of a histogram.
type point struct{ value, sum float64 }

// series returns each series of one collection, by its name, unit and attributes. "~" stands for
// "redlatch.", and a name begins with "+" if its value only grows.
func (r rig) series(t *testing.T) map[string]point {
	t.Helper()
	all := make(map[string]point)
	for _, m := range r.collect(t) {
		key := func(of attribute.Set) string {
			return strings.ReplaceAll(m.Name+" "+m.Unit+" "+of.Encoded(attribute.DefaultEncoder()), "redlatch.", "~")
		}
		switch data := m.Data.(type) {
		case metricdata.Histogram[float64]:
			for _, p := range data.DataPoints {
				require.Equal(t, observed.Bounds, p.Bounds, m.Name)
				all[key(p.Attributes)] = point{float64(p.Count), p.Sum}
			}
		case metricdata.Sum[int64]:
			for _, p := range data.DataPoints {
				all[map[bool]string{true: "+"}[data.IsMonotonic]+key(p.Attributes)] = point{value: float64(p.Value)}
			}
		default:
			t.Fatalf("%s is a %T", m.Name, data)
		}
	}
	return all
}

func eventCount(kind redlatch.EventKind) string {
	return "+~event.count {event} ~event=" + kind.String()
}

func TestEachSeriesHasTheValueOfItsOwnEvents(t *testing.T) {
	t.Parallel()
	r := newRig(t, observed.Group)
	want := map[string]point{eventCount(redlatch.EventWaiting): {}}
	for _, kind := range observed.OtherKinds[:len(observed.OtherKinds)-1] {
		want[eventCount(kind)] = point{}
	}
	require.Equal(t, want, r.series(t), "before the first event")

	for _, e := range observed.Events() {
		e.Context = t.Context()
		r.Observe(e)
	}
	want[eventCount(redlatch.EventWaiting)] = point{value: 19}
	for i, kind := range observed.OtherKinds {
		want[eventCount(kind)] = point{value: float64(21 + i)}
	}
	maps.Copy(want, ofEvents)
	require.Equal(t, want, r.series(t))
}

var ofEvents = map[string]point{
	"+~lock.calls {call} ~lock.group=a,~lock.kind=plain":                                     {value: 2},
	"+~lock.calls {call} ~lock.group=b,~lock.kind=fair":                                      {value: 3},
	"+~lock.calls {call} error.type=taken,~lock.group=a,~lock.kind=plain":                    {value: 5},
	"+~lock.calls {call} error.type=canceled,~lock.group=a,~lock.kind=plain":                 {value: 6},
	"+~lock.calls {call} error.type=deadline,~cause=hot lock,~lock.group=b,~lock.kind=fair":  {value: 7},
	"+~lock.calls {call} error.type=unavailable,~cause=outage,~lock.group=b,~lock.kind=fair": {value: 8},
	"+~lock.calls {call} ~lock.group=c,~lock.kind=multi":                                     {value: 10},
	"+~lock.calls {call} error.type=taken,~cause=held lock,~lock.group=c,~lock.kind=multi":   {value: 11},
	"+~lock.calls {call} error.type=lost,~lock.group=d,~lock.kind=write":                     {value: 20},

	"~lock.wait.duration s ~lock.group=a,~lock.kind=plain":                       {2, 2 * 3},
	"~lock.wait.duration s ~lock.group=b,~lock.kind=fair":                        {3, 3 * 5},
	"~lock.wait.duration s ~lock.group=c,~lock.kind=read":                        {4, 4 * 7},
	"~lock.wait.duration s error.type=taken,~lock.group=a,~lock.kind=plain":      {5, 5 * 11},
	"~lock.wait.duration s error.type=canceled,~lock.group=a,~lock.kind=plain":   {6, 6 * 13},
	"~lock.wait.duration s error.type=canceled,~lock.group=b,~lock.kind=fair":    {7, 7 * 17},
	"~lock.wait.duration s error.type=unavailable,~lock.group=b,~lock.kind=fair": {8, 8 * 19},
	"~lock.wait.duration s error.type=taken,~lock.group=c,~lock.kind=read":       {9, 9 * 23},
	"~lock.wait.duration s error.type=lost,~lock.group=d,~lock.kind=write":       {20, 20 * 67},

	"~lock.hold.duration s ~lock.group=a,~lock.kind=plain":                       {13, 13 * 41},
	"~lock.hold.duration s error.type=unavailable,~lock.group=b,~lock.kind=fair": {14, 14 * 43},
	"~lock.hold.duration s error.type=lost,~lock.group=c,~lock.kind=read":        {15, 15 * 47},

	"~request.duration s ~request=acquire":                        {2 + 4, 2.0/2 + 4.0/4},
	"~request.duration s ~request=release":                        {13, 13.0 / 8},
	"~request.duration s error.type=unavailable,~request=release": {14, 14 * 2},
	"~request.duration s ~request=renew":                          {16, 16.0 / 16},
	"~request.duration s error.type=unavailable,~request=renew":   {17, 17 * 4},
}

func TestEachGaugeOfEachClientHasItsOwnValue(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		server, r := redistest.Start(t), newRig(t, nil)
		want := r.series(t)
		watch := func(c *redlatch.Client, values ...float64) {
			require.NoError(t, r.Watch(c))
			for i, gauge := range []string{
				"~lock.holds {hold}", "~lock.waiters {call}", "~channels {channel}", "~in_doubt {owner}", "~connected {client}", "~unchecked_masters {server}",
				"~evicting_masters {server}", "~unprotected_masters {server}",
			} {
				want[gauge+" ~client.id="+c.ID()] = point{value: values[i]}
			}
		}
		watch(observed.Unprotected(t), 0, 0, 0, 0, 1, 0, 0, 1)
		watch(observed.Evicting(t), 0, 0, 0, 0, 1, 0, 2, 0)
		watch(observed.CutOff(t), 0, 0, 0, 0, 0, 0, 0, 0)
		watch(observed.Unchecked(t, observed.RefusesWAIT(t)), 0, 0, 0, 0, 1, 1, 0, 0)
		watch(observed.Busy(t, server, redlatch.Stats{Holds: 3, Waiters: 5, Channels: 4, InDoubt: 2}), 3, 5, 4, 2, 1, 0, 0, 0)
		watch(observed.Busy(t, server, redlatch.Stats{Holds: 7, Waiters: 11, Channels: 8, InDoubt: 6}), 7, 11, 8, 6, 1, 0, 0, 0)
		require.Equal(t, want, r.series(t))
	})
}

func TestEachSpanHasTheTimesAndTheResultOfItsEvent(t *testing.T) {
	t.Parallel()
	r, at := newRig(t, observed.Group), time.Unix(1000, 0)
	for _, e := range slices.CompactFunc(observed.Events(), func(a, b redlatch.Event) bool { return a.Name == b.Name }) {
		e.Context, e.Time = t.Context(), at
		r.Observe(e)
	}
	var spans []string
	for _, s := range r.spans.GetSpans() {
		of := attribute.NewSet(s.Attributes...)
		of, _ = of.Filter(func(a attribute.KeyValue) bool { return a.Key != "redlatch.owner" })
		text := fmt.Sprint(s.Name, " ", s.StartTime.Sub(at), " to ", s.EndTime.Sub(at), " ", of.Encoded(attribute.DefaultEncoder()))
		if s.Status.Code != codes.Unset {
			text += fmt.Sprint(" ", s.Status.Code, ": ", s.Status.Description)
		}
		spans = append(spans, strings.ReplaceAll(text, "redlatch.lock.", ""))
	}
	down, lost := " Error: "+redlatch.ErrUnavailable.Error(), " Error: "+redlatch.ErrLost.Error()
	require.Equal(t, []string{
		"redlatch wait -3s to 0s kind=plain,name=a:1",
		"redlatch wait -5s to 0s kind=fair,name=b:1",
		"redlatch wait -7s to 0s kind=read,name=c:1",
		"redlatch wait -11s to 0s error.type=taken,kind=plain,name=a:2",
		"redlatch wait -13s to 0s error.type=canceled,kind=plain,name=a:3",
		"redlatch wait -17s to 0s error.type=canceled,kind=fair,name=b:2",
		"redlatch wait -19s to 0s error.type=unavailable,kind=fair,name=b:3" + down,
		"redlatch wait -23s to 0s error.type=taken,kind=read,name=c:2",
		"redlatch hold -41.125s to -125ms kind=plain,name=a:4",
		"redlatch hold -45s to -2s error.type=unavailable,kind=fair,name=b:4" + down,
		"redlatch hold -47s to 0s error.type=lost,kind=read,name=c:6" + lost,
		"redlatch wait -1m7s to 0s error.type=lost,kind=write,name=d:1" + lost + "\ncontext deadline exceeded",
	}, spans)
}

// private is the key of a context's value that no observer should see.
type private struct{}

// witness notes what the context of each span has.
type witness struct {
	trace.SpanProcessor
	seen *[]string
}

func (w witness) OnStart(ctx context.Context, s trace.ReadWriteSpan) {
	*w.seen = append(*w.seen, fmt.Sprint(s.Name(), " ", baggage.FromContext(ctx), " ", ctx.Value(private{})))
}

func TestSpansAndExemplarsHaveTheOwnerTheTraceAndTheBaggageOfTheCall(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		var seen []string
		r := newRig(t, nil, trace.WithSpanProcessor(witness{tracetest.NewSpanRecorder(), &seen}))
		server := redistest.Start(t)
		fixture.Take(t, rlock.New(fixture.Open(t, server.URL()), "a"), redlatch.WithLease(time.Second))
		relay := redistest.NewRelay(t, server)
		relay.RoundTrip(time.Millisecond) // a request without a duration is not recorded
		bag, err := baggage.Parse("tenant=7")
		require.NoError(t, err)
		ctx, request := r.traces.Tracer("test").Start(t.Context(), "request")
		ctx = context.WithValue(baggage.ContextWithBaggage(ctx, bag), private{}, "secret")
		hold, err := rlock.New(fixture.Observed(t, relay.URL(), r), "a").Lock(ctx)
		require.NoError(t, err)
		owner := hold.Owner().String()
		fixture.Release(t, hold)
		synctest.Wait()

		require.Equal(t, []string{"redlatch wait tenant=7 <nil>", "redlatch hold tenant=7 <nil>"}, seen[1:])
		for _, s := range r.spans.GetSpans() {
			require.Equal(t, owner, value(s.Attributes, "redlatch.owner"))
		}
		id, traced := request.SpanContext().SpanID(), make(map[string]bool)
		for _, m := range r.collect(t) {
			switch data := m.Data.(type) {
			case metricdata.Histogram[float64]:
				traced[m.Name] = slices.ContainsFunc(data.DataPoints[0].Exemplars, func(e metricdata.Exemplar[float64]) bool { return slices.Equal(e.SpanID, id[:]) })
			case metricdata.Sum[int64]:
				traced[m.Name] = slices.ContainsFunc(data.DataPoints, func(p metricdata.DataPoint[int64]) bool {
					return len(p.Exemplars) > 0 && slices.Equal(p.Exemplars[0].SpanID, id[:])
				})
			}
		}
		require.Equal(t, map[string]bool{
			"redlatch.lock.calls": true, "redlatch.lock.wait.duration": true, "redlatch.lock.hold.duration": true,
			"redlatch.request.duration": true, "redlatch.event.count": true,
		}, traced)
	})
}

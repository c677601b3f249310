package main

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/redlatchtest"
)

// start runs a process. Its result sends the signal, and waits for the end.
func start(t *testing.T, server *redlatchtest.Server, report func(context.Context) error) (stop func() error) {
	signalled, signal := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- run(signalled, server.URL(), report) }()
	return func() error {
		signal()
		return <-ended
	}
}

func TestEachReportIsWrittenOnceThroughADeploy(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		server := redlatchtest.New(t)
		var printed fixture.LogBuffer
		stopOld := start(t, server, reportTo(&printed))
		time.Sleep(time.Second)
		stopFirst, stopSecond := start(t, server, reportTo(&printed)), start(t, server, reportTo(&printed))
		require.NoError(t, stopOld())
		require.Equal(t, 1, printed.Count("is written"), "the signal has interrupted the run")
		time.Sleep(22 * time.Second)
		require.NoError(t, stopFirst())
		require.NoError(t, stopSecond())
		require.Equal(t, `the report of 00:00:00 has begun
the report of 00:00:00 is written
the report of 00:00:10 has begun
the report of 00:00:10 is written
the report of 00:00:20 has begun
the report of 00:00:20 is written
`, printed.String())
	})
}

func TestProcessThatStartsDuringAnOutageWritesReportsAfterwards(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		server := redlatchtest.New(t)
		server.Down()
		var printed fixture.LogBuffer
		stop := start(t, server, reportTo(&printed))
		time.Sleep(15 * time.Second)
		require.Empty(t, printed.String())
		server.Up()
		time.Sleep(20 * time.Second)
		require.NoError(t, stop())
		require.Equal(t, 1, printed.Count("00:00:30 is written"))
	})
}

func TestRunThatOutlastsTheGraceIsCancelled(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		server := redlatchtest.New(t)
		stop := start(t, server, func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() })
		time.Sleep(time.Second)
		signalled := time.Now()
		require.ErrorIs(t, stop(), context.DeadlineExceeded)
		require.InDelta(t, grace.Seconds(), time.Since(signalled).Seconds(), 1)
		require.NotContains(t, server.Keys(), "lock:job:report")
	})
}

package failover_test

import (
	"log/slog"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
)

func TestMovedSlotIsNotLoggedAsAChangeOfMasters(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		d := newCluster(t)
		logs := &fixture.LogBuffer{}
		logger := slog.New(slog.NewTextHandler(logs, &slog.HandlerOptions{Level: slog.LevelDebug}))
		d.Client = fixture.Client(t, config.Config{Servers: d.cluster.Servers()}, nil, redlatch.WithLogger(logger))
		d.cluster.MoveSlot(t, d.cluster.Slot(fixture.LockName), d.elsewhere())
		d.Release(d.Take(d.Lock()))
		fixture.Until(t, func() bool { return logs.Count("the layout has changed, but the masters are the same") > 0 })
		require.Zero(t, logs.Count("the masters have changed"))
	})
}

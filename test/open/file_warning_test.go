package open_test

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
)

func TestOpenLogsTheDoubtsAboutAFile(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	cfg, _, err := config.ReadRedissonYAML(strings.NewReader("spring.redis.url: " + server.URL()))
	require.NoError(t, err)
	var log bytes.Buffer
	client, err := redlatch.Open(t.Context(), cfg, redlatch.WithLogger(slog.New(slog.NewTextHandler(&log, nil))))
	require.NoError(t, err)
	require.NoError(t, client.Close())
	require.Contains(t, log.String(), "may mean another lock")
	require.Contains(t, log.String(), "line 1: spring.redis.url")
}

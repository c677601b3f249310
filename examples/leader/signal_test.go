//go:build unix

package main

import (
	"context"
	"io"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/internal/testkit/redistest"
)

// Otherwise the next process leads only after the lease.
func TestTheLockIsFreeAfterSIGTERM(t *testing.T) {
	server := redistest.Start(t)
	t.Setenv("REDIS_URL", server.URL())
	ended := make(chan error)
	go func() { ended <- run(context.Background(), "10.0.0.7:8080", io.Discard) }()
	require.Eventually(t, func() bool { return len(server.Do(t, "KEYS", "lock:billing:leader").Texts()) == 1 },
		time.Minute, 10*time.Millisecond)
	require.NoError(t, syscall.Kill(syscall.Getpid(), syscall.SIGTERM))
	require.NoError(t, <-ended)
	require.Empty(t, server.Do(t, "KEYS", "lock:billing:leader").Texts())
}

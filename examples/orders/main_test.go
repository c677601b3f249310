package main

import (
	"bufio"
	"context"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	lockmetrics "github.com/redlatch/redlatch/observe/prometheus"
	"github.com/redlatch/redlatch/redlatchtest"
	"github.com/redlatch/redlatch/rlock"
)

func open(server *redlatchtest.Server, work func(context.Context, string) error) (*redlatch.Client, http.Handler) {
	metrics := lockmetrics.New(lockmetrics.Options{})
	client := server.Client(redlatch.WithObserver(metrics))
	return client, routes(client, metrics, work)
}

func call(ctx context.Context, handler http.Handler, method, path string) *httptest.ResponseRecorder {
	response := httptest.NewRecorder()
	handler.ServeHTTP(response, httptest.NewRequestWithContext(ctx, method, path, nil))
	return response
}

func post(ctx context.Context, handler http.Handler, id string) int {
	return call(ctx, handler, http.MethodPost, "/orders/"+id+"/ship").Code
}

func TestEachOrderHasItsLockAndTheMetricsCountIt(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		server := redlatchtest.New(t)
		_, handler := open(server, ship)
		redlatchtest.Hold(t, rlock.New(server.Java(), "lock:order:1"))

		require.Equal(t, http.StatusConflict, post(t.Context(), handler, "1"))
		require.Equal(t, http.StatusNoContent, post(t.Context(), handler, "2"))
		require.Equal(t, http.StatusBadRequest, post(t.Context(), handler, strings.Repeat("9", config.MaxNameLength)))

		synctest.Wait()
		metrics := call(t.Context(), handler, http.MethodGet, "/metrics").Body.String()
		require.Contains(t, metrics, `redlatch_acquisitions_total{kind="plain",result="ok"} 1`)
		require.Contains(t, metrics, `redlatch_acquisitions_total{kind="plain",result="taken"} 1`)

		server.Down()
		require.Equal(t, http.StatusServiceUnavailable, post(t.Context(), handler, "2"))
	})
}

func TestStatusSaysWhatBecameOfWorkThatStarted(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		work func(context.Context, *redlatchtest.Server) error
		want int
	}{
		"only the release fails": {
			func(_ context.Context, s *redlatchtest.Server) error { s.Down(); return nil }, http.StatusNoContent,
		},
		"work and release fail": {
			func(_ context.Context, s *redlatchtest.Server) error { s.Down(); return errors.New("no parcel") }, http.StatusInternalServerError,
		},
		"the lock is lost": {
			func(_ context.Context, s *redlatchtest.Server) error { s.Lose(); return nil }, http.StatusInternalServerError,
		},
		"the work times out": {
			func(ctx context.Context, _ *redlatchtest.Server) error { <-ctx.Done(); return ctx.Err() }, http.StatusInternalServerError,
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				server := redlatchtest.New(t)
				_, handler := open(server, func(ctx context.Context, _ string) error { return c.work(ctx, server) })
				require.Equal(t, c.want, post(t.Context(), handler, "1"))
			})
		})
	}
}

// The request still waits for its lock when the signal comes, so a Drain that came first would
// refuse it.
func TestShutdownFinishesARunningRequest(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		server := redlatchtest.New(t)
		client, handler := open(server, ship)
		redlatchtest.Hold(t, rlock.New(server.Java(), "lock:order:1"), redlatch.WithLease(time.Second))
		ours, theirs := net.Pipe()
		defer ours.Close()
		listener := &pipeListener{conns: make(chan net.Conn, 1)}
		listener.conns <- theirs
		ctx, signal := context.WithCancel(t.Context())
		defer signal()
		stopped := make(chan error, 1)
		go func() { stopped <- serve(ctx, listener, client, handler) }()

		request := httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/orders/1/ship", nil)
		require.NoError(t, request.Write(ours))
		synctest.Wait()
		signal()

		response, err := http.ReadResponse(bufio.NewReader(ours), request)
		require.NoError(t, err)
		require.NoError(t, response.Body.Close())
		require.Equal(t, http.StatusNoContent, response.StatusCode)
		require.NoError(t, <-stopped)
		require.Empty(t, server.Keys())
		require.ErrorIs(t, client.Ping(t.Context()), redlatch.ErrClosed)
	})
}

// pipeListener needs no socket, which would keep the virtual clock from advancing.
type pipeListener struct {
	conns chan net.Conn
	once  sync.Once
}

func (l *pipeListener) Accept() (net.Conn, error) {
	if conn, ok := <-l.conns; ok {
		return conn, nil
	}
	return nil, net.ErrClosed
}

func (l *pipeListener) Close() error {
	l.once.Do(func() { close(l.conns) })
	return nil
}

func (*pipeListener) Addr() net.Addr { return &net.TCPAddr{} }

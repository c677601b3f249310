package replication_test

import (
	"context"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redlatch/redlatch/internal/conn"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
)

func init() {
	redistest.Announce = func(addr string, connect func(context.Context) (net.Conn, error)) { conn.ConnectTo(addr, connect) }
}

// virtual is like fixture.Virtual. With an import of fixture, Go would compile most of the library
// a second time for this folder. So the tests that need whole clients are in the folder proofs.
func virtual(t *testing.T, test func(t *testing.T)) {
	t.Helper()
	if redistest.RealClockForced() {
		test(t)
		return
	}
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(time.Minute) }) // the goroutines of a closed connection sleep once more
		test(t)
	})
}

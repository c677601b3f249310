//go:build interop

package interop

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// Before 4.9, a reader's watchdog in Java sets the TTL of the whole lock to its own
// lockWatchdogTimeout. If that reader dies, the lock ends although a reader in Go has a longer
// lease. Before 4.4, a release is enough: the watchdog cuts the leases of the other readers, too.
func TestInteropReaderInJavaCutsLongerLeases(t *testing.T) {
	f := newFixture(t, single, 30*time.Second)
	c, jvm := f.clients(t), anotherJVM(t)
	reader, writer := c.goOwner(read, lockName), f.clients(t).goOwner(write, lockName)
	java := clients{inJava: openJava(t, jvm, f.yaml("lockWatchdogTimeout: 2000"))}.javaOwner(t, read, lockName)
	acquire(t, reader)
	acquire(t, java)
	if javaIs(4, 9) {
		time.Sleep(3 * time.Second) // several renewals
		require.Positive(t, f.server.TTL(t, markerOf(java)), "Java has not renewed")
		require.NoError(t, jvm.Kill())
		require.False(t, try(t, writer, 3*time.Second, 0), "Java has cut the lease")
		release(t, reader)
		return
	}
	require.Eventually(t, func() bool { return f.server.TTL(t, lockName) <= 2*time.Second }, 8*time.Second, 10*time.Millisecond)
	if javaIs(4, 4) {
		require.NoError(t, jvm.Kill())
	} else {
		release(t, java)
	}
	require.True(t, try(t, writer, 5*time.Second, 0), "the lock has lasted longer than the guarantees say")
	require.NoError(t, reader.holds[0].Err())
	release(t, writer)
	require.ErrorIs(t, reader.unlock(t.Context()), errNotHeld)
}

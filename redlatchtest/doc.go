// Package redlatchtest provides an in-memory Redis server for unit testing code that uses locks.
//
//	func TestOrderIsShippedOnce(t *testing.T) {
//		synctest.Test(t, func(t *testing.T) {
//			server := redlatchtest.New(t)
//			shop := NewShop(server.Client())
//
//			java := redlatchtest.Hold(t, rlock.New(server.Java(), "lock:order:1001"))
//			require.ErrorIs(t, shop.Ship(t.Context(), "1001"), redlatch.ErrNotAcquired)
//
//			require.NoError(t, java.Unlock(t.Context()))
//			require.NoError(t, shop.Ship(t.Context(), "1001"))
//		})
//	}
//
// It needs no separate process or port, and runs the same scripts as a real server, so all kinds of
// lock work as they do in production. They wait, wake each other, renew their leases and lose them.
//
// # Time
//
// In a test with testing/synctest, time.Sleep drives the clock of the server and of all clients: an
// hour passes in a moment, including all renewals and lease expiries. Without synctest, the clocks
// are real, and [Server.Advance] makes the server's leases expire early.
//
// # Faults
//
// [Server.Lose] deletes locks as a failover or an operator would. [Server.Delay], [Server.Freeze]
// and [Server.Down] simulate a slow network, an unresponsive server and a server that is down. To
// simulate a holder's crash, call [Server.Down], close the holder's client, and call [Server.Up]:
// its locks remain until their leases expire. Without Down, redlatch.Run would release its lock
// while the client closes.
//
// # Limits
//
// It is a single server: no cluster, no replicas, no TLS and no passwords. Only clients in the same
// process can reach it. It supports the commands that locks use, and few others. Test the rest with
// a real Redis.
//
// # Without a server
//
// [Locker] is a lock for code that takes a redlatch.Locker and does not need mutual exclusion in
// its tests. [NewFencedLocker] returns a Locker whose holds have fencing tokens.
package redlatchtest

// Package redlatchtest has a Redis in memory for the unit tests of code that locks.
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
// It needs no process and no port, and runs the same scripts as a real server. So all kinds of
// locks work as in production. They wait, wake each other, renew their leases and lose them.
//
// # Time
//
// In a test with testing/synctest, time.Sleep drives the clock of the server and of all clients: an
// hour passes in a moment, with all renewals and the ends of all leases. Without synctest, the
// clocks are real, and [Server.Advance] lets the server's leases end early.
//
// # Faults
//
// [Server.Lose] deletes locks as a failover or an operator does. [Server.Delay], [Server.Freeze]
// and [Server.Down] are for a slow network, a silent server and no server. To let a holder crash,
// call [Server.Down], close the holder's client, and call [Server.Up]: its locks stay until their
// leases end. Without Down, redlatch.Run would release its lock while the client closes.
//
// # Limits
//
// It is a single server: no cluster, no replicas, no TLS and no passwords. Only clients of the same
// process reach it. It knows the commands of locks, and few others. Test the rest with a real
// Redis.
//
// # Without a server
//
// [Locker] is a lock for code that takes a redlatch.Locker and needs no exclusion in its test.
// [NewFencedLocker] makes a Locker whose holds have fencing tokens.
package redlatchtest

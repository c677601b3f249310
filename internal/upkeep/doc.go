// Package upkeep has the background work that the holds of locks and of permits share: it renews
// them, reports their events, and limits the rate of their background releases. Packages engine and
// semaphore keep the holds and the queues, build the scripts and interpret the replies. Locked
// functions need the session's mutex.
//
//	watchdog.go  [Watchdog] wakes when a renewal is due, or a validity ends.
//	renew.go     [RenewalSender] sends renewals in pipelines, and waits for the replicas.
//	confirm.go   [HoldConfirmer] asks whether Redis still has the holds that are not renewed.
//	overdue.go   A renewal that still waits after its timeout is reported as failed.
//	hold.go      [HoldReporter] builds the events of a hold.
//	pace.go      [CleanUpLimiter] limits the clean-ups in flight after a slow failure.
//
// Most tests of this package are in test/faults, test/failover, test/overload and test/observe.
package upkeep

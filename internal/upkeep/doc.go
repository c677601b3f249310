// Package upkeep has the background work that the holds of locks and of permits share: it renews
// them, reports on them, and paces their clean-ups. The packages above keep the holds and the
// queues, build the scripts and interpret the replies. Locked functions need the session's mutex.
//
//	watchdog.go  [Watchdog] wakes when a renewal is due, or a validity ends.
//	renew.go     [Renewals] sends renewals in pipelines, and waits for the replicas.
//	overdue.go   A renewal that still waits after its timeout is reported as failed.
//	hold.go      [HoldReport] builds the events of a hold.
//	pace.go      [Pace] limits the clean-ups in flight after a slow failure.
//
// Other files explain the holds that last:
//
//	recorder.go      [Recorder] finds these holds, in rounds.
//	record_write.go  A round writes and deletes their records.
//	record_read.go   [ReadRecords] reads the records of any client.
//	stuck_work.go    The log names a function that keeps its lock after its context has ended.
//	stuck_waits.go   The log names the old holder behind which calls keep giving up.
//	usual_age.go     A holder is not old while earlier holds of its lock have lasted as long.
//
// Most tests of this package are in test/faults, test/failover, test/overload and test/observe.
package upkeep

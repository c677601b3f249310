// Package config has the settings of a Redlatch client: where Redis is, how to log in, and the
// times and limits of its locks. It also has the rules for the names of locks.
//
// # Settings
//
// Only Config.Servers is required:
//
//	config.Config{Servers: config.Single("redis://127.0.0.1:6379")}
//
// A zero field means its default, which is the same as in Redisson 4.8.0. To turn a setting off,
// use NoRetry, NoLinger, NoDNSMonitoring, NoHandOff or SyncedSlavesOff. Config.WithDefaults checks
// all ranges. It reports all faults at once and corrects none. Some ranges are narrower than
// Redisson's, to find wrong units, such as a timeout of 3 ns instead of 3 s.
//
// # Sharing locks with Redisson
//
// These settings must be equal in all processes that share a lock:
//
//   - The server and Database, and NameMapper. Otherwise there are two locks instead of one.
//   - FairLockWaitTimeout. Otherwise live waiters are removed from the queue of a fair lock.
//   - LockWatchdogTimeout, if Java services read the same read/write lock; see package rwlock.
//   - ShardedSubscriptionMode, on a cluster. Otherwise waiters miss messages and wake only by their
//     timeouts. PlainAndSharded works with both modes.
//
// These settings have the names and meanings of Redisson, but each process may have its own values:
// LockWatchdogTimeout, LockWatchdogBatchSize, CheckLockSyncedSlaves, SlavesSyncTimeout, Timeout,
// ConnectTimeout, RetryAttempts, RetryDelay, ScanInterval, DNSMonitoringInterval, NATMapper,
// Credentials, and the user names and passwords.
//
// These settings exist only in Redlatch: PlainAndSharded, SkipKindCheck, SubscriptionLinger,
// FallbackPoll, HandOffLimit, HandOffWindow, MaxWait, MaxHold, LongHold, OwnerLabel, Dialer,
// WaitForStringLocks, ClockTokens, TokenIdleAfter, RestartDelay, LoadShedding and DriftMargin.
// Redisson's settings for threads, pools and codecs do not exist here.
//
// LoadFile makes a Config from the redisson.yaml of a Java service, or from its Spring Boot files.
// If Go cannot apply a setting that selects the lock, such as the server or the database, that is
// an error. Other settings that Go cannot apply cause a warning.
//
// # Passwords
//
// No error, String, GoString or LogValue of this package shows a password. If a special character
// in a password is not encoded, the address is split in the wrong places. So errors hide each part
// of an invalid address that may belong to a password. For an unknown key in a redisson.yaml the
// message shows only the key. It hides the key too if the key may be part of a password.
//
// # Names of locks
//
// Config.MapName returns the name of a lock in Redis. Prefixed and Suffixed return the names of its
// companion keys and channels (§1 of the [protocol]). Slot returns the slot of a key in a cluster.
// SlotSafe checks that all keys of a lock are in one slot. Redisson's rule for braces does not
// ensure that for names such as "a{b" or "a}b".
//
// The package starts no goroutine and opens no connection.
//
// [protocol]: https://github.com/redlatch/redlatch/blob/main/docs/contributing/wire-protocol.md
package config

// Package config defines a Redlatch client's settings: which Redis servers to use, how to
// authenticate, and the timeouts and limits for its locks. Only Config.Servers is required:
//
//	cfg := config.Config{
//		Servers:  config.Sentinel("mymaster", "s1:26379", "s2:26379", "s3:26379"),
//		Password: os.Getenv("REDIS_PASSWORD"),
//	}
//	client, err := redlatch.Open(ctx, cfg)
//
// Choose the function that matches your Redis deployment:
//
//   - [Single] is for one address, and automatically detects whether the server has replicas:
//     config.Single("redis://127.0.0.1:6379").
//   - [Sentinel] is for a master that sentinels monitor. If there are sentinels, use them, even if
//     a load balancer also points to the master.
//   - [Cluster] is for a Redis Cluster.
//   - [Primary] is for one address that is known to point to a master with replicas, such as the
//     primary endpoint of a managed service, or a Kubernetes Service.
//   - [MasterSlave] and [Replicated] are for a master and replicas whose addresses you list.
//
// # What is not guaranteed
//
//   - By default, an acquisition must be acknowledged by one replica, or by none if all replicas
//     are gone. A failover can still promote a replica that lacks the lock. To require all
//     replicas, set Config.CheckLockSyncedSlaves to [SyncedSlavesAtLeast] with the number of
//     replicas.
//   - Single does not wait for a replica that the server hides, or that joined in the last 5 s.
//   - No client setting prevents Redis from losing a lock in a restart; see Config.RestartDelay.
//
// The manual lists the settings for three [levels of safety].
//
// # Defaults and checks
//
// A field left at zero uses its default, which is the same as in Redisson 4.9.0. To turn a setting
// off, use NoRetry, NoLinger, NoDNSMonitoring, NoHandOff or SyncedSlavesOff. Config.WithDefaults
// checks all ranges. It reports all errors at once and never corrects a value. Some ranges are
// narrower than Redisson's in order to catch unit mistakes, such as a timeout of 3ns instead of 3s.
// For the same reason, lock options other than redlatch.WithWait reject durations between 0 and
// 1 ms.
//
// # Sharing locks with Redisson
//
// Redisson is the Java library whose locks Redlatch can share. These settings must be the same in
// all processes that share a lock:
//
//   - The server and Database, and NameMapper. Otherwise there are two locks instead of one.
//   - FairLockWaitTimeout. Otherwise live waiters are removed from the queue of a fair lock.
//   - LockWatchdogTimeout, if Java services with Redisson before 4.9.0 read the same read/write
//     lock; see package rwlock.
//   - ShardedSubscriptionMode, on a cluster. Otherwise waiters miss messages and wake only when
//     they time out. PlainAndSharded works with both modes.
//
// These settings have the same names and meanings as in Redisson, but each process may have its own
// values: LockWatchdogTimeout, LockWatchdogBatchSize, CheckLockSyncedSlaves, SlavesSyncTimeout,
// Timeout, ConnectTimeout, RetryAttempts, RetryDelay, ScanInterval, DNSMonitoringInterval,
// NATMapper, Credentials, and the user names and passwords.
//
// These settings exist only in Redlatch: PlainAndSharded, SkipKindCheck, SubscriptionLinger,
// FallbackPoll, HandOffLimit, HandOffWindow, MaxWait, MaxHold, LongHold, OwnerLabel, Dialer,
// WaitForStringLocks, TokenIdleAfter, AllowEviction, RestartDelay, LoadShedding and DriftMargin.
// Redisson's settings for threads, pools and codecs do not exist here.
//
// LoadFile builds a Config from the redisson.yaml of a Java service, or from its Spring Boot files.
// It returns an error if Go cannot apply a setting that selects the lock, such as the server or the
// database. Other settings that Go cannot apply cause a warning.
//
// # Passwords
//
// This package never reveals a password in an error or in the result of String, GoString or
// LogValue. If a special character in a password is not encoded, the address is split in the wrong
// places, so errors hide any part of an invalid address that may belong to a password. For an
// unknown key in a redisson.yaml, the message shows only the key. It hides the key too if the key
// may be part of a password.
//
// # Lock names
//
// Config.MapName returns the name of a lock in Redis. Prefixed and Suffixed return the names of its
// companion keys and channels (§1 of the [protocol]). Slot returns the slot of a key in a cluster.
// SlotSafe checks that all keys of a lock are in one slot. Redisson's rule for braces does not
// ensure that for names such as "a{b" or "a}b".
//
// The package does not start goroutines or open connections.
//
// [protocol]: https://github.com/redlatch/redlatch/blob/main/docs/contributing/wire-protocol.md
// [levels of safety]: https://github.com/redlatch/redlatch/blob/main/docs/production.md
package config

// Package redisgate provides a gate for keys in Redis. It rejects a write if the holder's fencing
// token is older than one that has already written the key. Package gate explains what gates are
// for.
//
// # Overview
//
//	stock := redisgate.New(rdb) // any rueidis client; it need not use the lock's Redis
//	err := stock.Set(ctx, "stock:1001", hold.Token(), "12", 0)
//	if err != nil {
//		return err // gate.ErrStale: the lock has passed to another holder, and nothing was written
//	}
//
// # What is guaranteed
//
// The check and the write run in one script (fence_set in package lua), so nothing can happen
// between them. Tokens are compared exactly, over all 64 bits.
//
// # What is not guaranteed
//
// A writer that uses other commands bypasses the gate. Redis can lose the last writes in a crash or
// a failover, including both the data and the fence. The gate then compares tokens with the earlier
// fence.
//
// # Data in Redis
//
// Each key has a fence, a string that holds the newest token: redlatch_fence:{key}, or
// redlatch_fence:key when the key has a "{" in it (see FenceKey). Both are in the same cluster
// slot, except for a key whose braces do not form a hash tag, such as "a}b". On a cluster, such a
// key is rejected before anything is sent.
//
// A fence remains when its key is deleted or expires, because that is when a late writer would
// bring the key back. It has no TTL and must not be evicted: use a maxmemory-policy of noeviction
// or volatile-*. For an unlimited number of keys, WithRetention gives fences a TTL that is counted
// from the last write. The caller then promises that no writer will be delayed for longer than
// that.
package redisgate

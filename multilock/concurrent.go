package multilock

import (
	"slices"
	"sync"
)

// tryConcurrently tries each member of batch once, all at the same time, so that their clients send
// one pipeline per server. batch contains the members' indexes from position s.next on.
//
// The effect is as if the members were tried one by one until the first failure. tryConcurrently
// returns the result of the first member that failed or, if none failed, of the last member. The
// members before that member are added to s. The members after it are released, because holding
// them while waiting for an earlier member could cause a deadlock.
func (a *acquisition) tryConcurrently(s *sequence, batch []int) memberResult {
	results := make([]memberResult, len(batch))
	var attempts sync.WaitGroup
	for n, i := range batch {
		attempts.Go(func() {
			results[n] = goexitResult() // stays in place if the caller's code exits this goroutine
			results[n] = a.tryMember(newMemberContext(a.caller), i, noWait, a.sequentialLease())
		})
	}
	attempts.Wait()
	last := slices.IndexFunc(results, func(result memberResult) bool { return result.err != nil })
	if last < 0 {
		last = len(results) - 1
	}
	var outOfOrder []member
	for n, result := range results {
		switch {
		case result.panicked != nil:
			a.panicked = result.panicked
		case n < last:
			s.add(s.next, result.hold)
		case n > last && result.err == nil:
			outOfOrder = append(outOfOrder, member{batch[n], result.hold})
		}
	}
	a.rollBack(outOfOrder)
	return results[last]
}

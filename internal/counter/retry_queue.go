package counter

import "container/list"

// retryQueue decides which background retry of one master is tried next. Fresh retries come first,
// because a retry that fails for its own reason must not delay them.
type retryQueue struct {
	fresh []*BackgroundRetry // not tried yet, or awaited by a call while the pace is reduced
	// failed is in the order of the last tries. It is a linked list because one call can make
	// thousands of a semaphore's retries fresh again.
	failed    list.List
	tookFresh bool // the last retry was taken from fresh
}

func (q *retryQueue) len() int { return len(q.fresh) + q.failed.Len() }

func (q *retryQueue) add(r *BackgroundRetry) { q.fresh = append(q.fresh, r) }

func (q *retryQueue) addFailed(r *BackgroundRetry) { r.failedElement = q.failed.PushBack(r) }

func (q *retryQueue) removeFailed(r *BackgroundRetry) {
	q.failed.Remove(r.failedElement)
	r.failedElement = nil
}

// take removes the first fresh retry, or else the first failed retry. The queue must not be empty.
func (q *retryQueue) take() *BackgroundRetry {
	if len(q.fresh) == 0 {
		return q.takeFailed()
	}
	r := q.fresh[0]
	q.fresh[0] = nil
	q.fresh = q.fresh[1:]
	q.tookFresh = true
	return r
}

// takeInTurns is take for a reduced pace, at which fresh retries could occupy all runners for good.
func (q *retryQueue) takeInTurns() *BackgroundRetry {
	if q.tookFresh && q.failed.Len() > 0 {
		return q.takeFailed()
	}
	return q.take()
}

func (q *retryQueue) takeFailed() *BackgroundRetry {
	r := q.failed.Front().Value.(*BackgroundRetry)
	q.removeFailed(r)
	q.tookFresh = false
	return r
}

// failUnawaited lets the fresh retries share a failure, except those for which a call waits. At a
// reduced pace, such a call would otherwise stand behind the backlog of a whole outage.
func (q *retryQueue) failUnawaited() {
	var awaited []*BackgroundRetry
	for _, r := range q.fresh {
		if r.waiting.Load() > 0 {
			awaited = append(awaited, r)
		} else {
			q.addFailed(r)
		}
	}
	q.fresh = awaited
}

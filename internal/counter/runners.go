package counter

import (
	"slices"
	"time"

	"github.com/redlatch/redlatch/internal/fault"
	"github.com/redlatch/redlatch/internal/session"
	"github.com/redlatch/redlatch/internal/topology"
)

// runnersAtMost is how many background retries of one master are tried at a time. An outage can
// leave any number. Each runner pauses after a failure, so this also bounds the requests to a
// broken server.
const runnersAtMost = 64

// retries are the background retries of one master, so that a dead master delays no others. The
// session's mutex guards them. They exist while they have runners.
//
// New retries come first, because a retry that fails for its own reason must not delay them. But at
// a reduced pace they could occupy all runners for good, so the two queues then take turns.
type retries struct {
	part      *part
	master    *topology.Node     // when they began; nil: it was not known
	fresh     []*BackgroundRetry // not tried yet, or awaited by a call while the pace is reduced
	failed    []*BackgroundRetry // in the order of their last tries
	tookFresh bool               // the last retry was taken from fresh
	runners   int
	pace      session.Pace  // limits the runners
	added     chan struct{} // capacity one: wakes a runner that pauses
}

func (of *retries) addLocked(r *BackgroundRetry) {
	of.fresh = append(of.fresh, r)
	if of.runners < of.pace.SizeLocked() {
		of.startRunnerLocked()
	} else {
		session.Notify(of.added)
	}
}

func (of *retries) startRunnerLocked() {
	of.runners++
	of.part.session.GoLocked(of.run)
}

// startRunnersLocked uses the room that a grown pace has made.
func (of *retries) startRunnersLocked() {
	for of.runners < min(of.pace.SizeLocked(), len(of.fresh)+len(of.failed)) {
		of.startRunnerLocked()
	}
}

// run tries background retries until none is left. When the client closes, it ends them.
func (of *retries) run() {
	s, rounds := of.part.session, session.NewRounds()
	defer rounds.Due.Stop()
	var err error // of the last try
	for r := of.next(); r != nil; r = of.next() {
		rerouted := s.LayoutChanged()
		switch {
		case s.Life.Err() != nil:
			r.end(fault.ErrClosed)
			continue
		case fault.Retryable(err) && r.overdue(): // in an outage, more can come than are tried
			r.end(err)
			continue
		}
		began := s.Now()
		err = r.try(s.Life)
		of.adaptPace(err, s.Now().Sub(began))
		rounds.Again(err == nil)
		if !r.goesOn(err) {
			r.end(err)
		} else if pauses := of.putBack(r, err); pauses {
			select {
			case <-rounds.Due.C:
			case <-rerouted:
			case <-of.added:
			case <-s.Life.Done():
			}
		}
	}
}

// adaptPace records the result of one try. A missing replica and a moving slot delay a try, but are
// no signs of an overload.
func (of *retries) adaptPace(err error, took time.Duration) {
	of.part.session.Mu.Lock()
	defer of.part.session.Mu.Unlock()
	result := session.CleanUps{InFlight: of.runners, Took: took}
	if session.Replied(err) || topology.Unsettled(err) {
		result.Succeeded = 1
	} else {
		result.Failed = 1
	}
	of.pace.RecordLocked(result)
	of.startRunnersLocked()
}

// next takes a background retry. After nil, the runner must end.
func (of *retries) next() *BackgroundRetry {
	of.part.session.Mu.Lock()
	defer of.part.session.Mu.Unlock()
	if len(of.fresh)+len(of.failed) == 0 || of.runners > of.pace.SizeLocked() {
		of.runners--
		if of.runners == 0 {
			delete(of.part.retries, of.master)
		}
		return nil
	}
	queue := &of.fresh
	if len(of.fresh) == 0 || len(of.failed) > 0 && of.tookFresh && of.pace.ReducedLocked() {
		queue = &of.failed
	}
	of.tookFresh = queue == &of.fresh
	r := (*queue)[0]
	(*queue)[0] = nil
	*queue = (*queue)[1:]
	return r
}

// putBack queues a failed retry again, and reports whether the runner must pause. A runner in
// excess of the pace ends without a pause, so that the count of runners is true.
//
// At a reduced pace, the fresh retries share the failure, and only those for which a call waits
// stay fresh. Otherwise such a call would stand behind the backlog of a whole outage.
func (of *retries) putBack(r *BackgroundRetry, err error) (pauses bool) {
	of.part.session.Mu.Lock()
	defer of.part.session.Mu.Unlock()
	r.err = err
	if !of.pace.ReducedLocked() {
		of.failed = append(of.failed, r)
		return len(of.fresh) == 0
	}
	all := slices.Concat(of.fresh, []*BackgroundRetry{r})
	of.fresh = nil
	for _, retry := range all {
		if retry.waiting.Load() > 0 {
			of.fresh = append(of.fresh, retry)
		} else {
			of.failed = append(of.failed, retry)
		}
	}
	return of.runners <= of.pace.SizeLocked()
}

// preferLocked makes a retry fresh again, because a call has begun to wait for it.
func (r *BackgroundRetry) preferLocked() {
	of := r.of
	if of == nil || !of.pace.ReducedLocked() {
		return
	}
	if i := slices.Index(of.failed, r); i >= 0 {
		of.failed = slices.Delete(of.failed, i, i+1)
		of.addLocked(r)
	}
}

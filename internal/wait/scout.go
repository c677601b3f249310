package wait

import (
	"slices"
	"sort"

	"github.com/redlatch/redlatch/internal/clock"
	"github.com/redlatch/redlatch/internal/session"
	"github.com/redlatch/redlatch/lua"
)

// Each reader has a wait queue of its own, so that all readers can try at once after a release. But
// what a timed attempt finds out is the same for all: whether a writer still lives, or a lease or a
// round is over. So only one reader of a client, the scout, makes timed attempts. The others, its
// followers, try after a message, before their own deadline, or when the scout has news.

// readerGroup has the refused readers of one lock in one client. The client's mutex guards it.
type readerGroup[C Call] struct {
	// readers is sorted by the start of their calls. The first is the scout: the wait list lets a
	// reader pass after a round by its age, so a younger scout would miss an older reader's round.
	readers []*Waiter[C]
	// askedAt is since when scouts have asked without any reply to the group, or 0. It outlasts a
	// scout, because each scout may give up before its own reply is slow.
	askedAt clock.Instant
}

// followsLocked reports whether an older reader makes the timed attempts for w. A refusal behind an
// orphaned grant is no evidence of another owner, so such a reader polls until it has its own.
func (w *Waiter[C]) followsLocked() bool {
	return w.group != nil && w.group.readers[0] != w && !w.behindOrphan()
}

func (w *Waiter[C]) scoutsLocked() bool { return w.group != nil && w.group.readers[0] == w }

// joinReadersLocked runs after a refusal. It does nothing unless w is a reader.
func (w *Waiter[C]) joinReadersLocked() {
	if w.params.List.Want != lua.WantToRead {
		return
	}
	if w.group == nil {
		g := w.queues.readers[w.lockKey()]
		if g == nil {
			g = new(readerGroup[C])
			w.queues.readers[w.lockKey()] = g
		}
		younger := sort.Search(len(g.readers), func(i int) bool { return g.readers[i].began > w.began })
		g.readers = slices.Insert(g.readers, younger, w)
		w.group = g
	}
	w.group.askedAt = 0
}

// noteScoutAsksLocked runs before each attempt but the first.
func (w *Waiter[C]) noteScoutAsksLocked() {
	if w.scoutsLocked() && w.group.askedAt == 0 {
		w.group.askedAt = w.session.Now()
	}
}

// scoutIsUnansweredLocked reports whether w relies on scouts that have had no reply for SlowReply.
func (w *Waiter[C]) scoutIsUnansweredLocked() bool {
	return w.group != nil && w.group.askedAt != 0 && w.session.Now().Sub(w.group.askedAt) >= SlowReply
}

// alarmFollowersLocked makes the followers of w try, so that each meets the failure of the scout's
// attempt. Otherwise they would wait out their retries one after the other, each as the next scout.
func (w *Waiter[C]) alarmFollowersLocked() {
	if w.scoutsLocked() {
		for _, follower := range w.group.readers[1:] {
			follower.queue.place.notify()
		}
	}
}

// dissolveReadersLocked runs after a grant, and makes the other readers of the group try. The wait
// list's message does that too, but can be lost. Readers that are refused again form a new group.
func (w *Waiter[C]) dissolveReadersLocked() {
	if w.group == nil {
		return
	}
	delete(w.queues.readers, w.lockKey())
	for _, reader := range w.group.readers {
		reader.group = nil
		if reader != w {
			reader.queue.place.notify()
		}
	}
}

// leaveReadersLocked runs when w leaves its queue. If w was the scout, the next reader takes over:
// it repeats an attempt that had no reply, and otherwise makes the attempts that it had planned.
func (w *Waiter[C]) leaveReadersLocked() {
	g := w.group
	if g == nil {
		return
	}
	w.group = nil
	i := slices.Index(g.readers, w)
	g.readers = slices.Delete(g.readers, i, i+1)
	switch {
	case len(g.readers) == 0:
		delete(w.queues.readers, w.lockKey())
	case i == 0 && g.askedAt != 0:
		g.readers[0].queue.place.notify()
	case i == 0:
		session.Notify(g.readers[0].queue.place.changed)
	}
}

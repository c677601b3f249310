package maintenance

import (
	"fmt"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/redlatch/redlatch/config"
)

// nameIn is a name that begins with the word, and belongs to the slot.
func nameIn(word string, slot int) string {
	key := word + ":" + strconv.Itoa(slot)
	if name, known := foundNames.Load(key); known {
		return name.(string)
	}
	for i := 0; ; i++ {
		if name := word + ":" + strconv.Itoa(i); int(config.Slot(name)) == slot {
			foundNames.Store(key, name)
			return name
		}
	}
}

// foundNames saves the search, which takes thousands of tries.
var foundNames sync.Map

// resource is what a lock or a semaphore protects. It is safe for concurrent use.
//
// Only a change of holder is progress. One service can enter a lock again and again, while all
// others wait.
type resource struct {
	name string
	room int // so many may be inside; a writer needs all of it

	mu                 sync.Mutex // guards the rest
	inside             int
	token              int64
	holder             any       // the last one that has entered
	entered            time.Time // when it took over from another holder
	watched            bool
	sections, overlaps int
	longest            time.Duration // from one change of holder to the next, while it was watched
	longestFrom        time.Time
	wrong              []string
}

func (r *run) newResource(name string, room int) *resource {
	res := &resource{name: name, room: room}
	r.resources = append(r.resources, res)
	return res
}

// enter takes some of the room until leave is called. The holder is a service's client. A token of
// 0 is none.
func (r *resource) enter(holder any, room int, token int64) (leave func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := time.Now()
	if r.inside += room; r.inside > r.room {
		r.overlaps++
		r.wrong = append(r.wrong, "too many owners were inside at "+stamp(now))
	}
	if token != 0 && token <= r.token {
		r.wrong = append(r.wrong, fmt.Sprintf("the token %d came after %d at %s", token, r.token, stamp(now)))
	}
	r.token = max(r.token, token)
	if holder != r.holder {
		r.holder = holder
		r.noteGap(now)
		r.sections++
	}
	return func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.inside -= room
	}
}

func (r *resource) noteGap(now time.Time) {
	if gap := now.Sub(r.entered); r.watched && gap > r.longest {
		r.longest, r.longestFrom = gap, r.entered
	}
	r.entered = now
}

func (r *resource) watch() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.watched, r.entered, r.sections = true, time.Now(), 0
}

func (r *resource) endWatch() (sections, overlaps int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.noteGap(time.Now())
	r.watched = false
	return r.sections, r.overlaps
}

func (r *resource) enteredSince(at time.Time) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.entered.After(at)
}

// stall is the longest time without a change of holder, less the section that began it.
func (r *resource) stall() (length time.Duration, from time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return max(r.longest-section, 0), r.longestFrom
}

// faults are the first of the overlaps and the tokens that did not grow.
func (r *resource) faults() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.wrong[:min(len(r.wrong), 3)])
}

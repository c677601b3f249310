package longhold

import (
	"regexp"
	"sync"
	"time"

	"github.com/redlatch/redlatch/internal/clock"
	"github.com/redlatch/redlatch/internal/lifetime"
	"github.com/redlatch/redlatch/internal/session"
)

// stuckAfter is for how long a lock must look stuck before the log names it. Age alone is no
// evidence, because some holds last for days on purpose.
const stuckAfter = 30 * time.Second

// lateWork finds the functions that keep their lock long after their context has ended. Each round
// calls noteLocked for the lasting holds, and then endRound. The members of a multi-lock count as
// one hold.
type lateWork struct {
	previous, current map[*lifetime.HoldTracker]lateWorkState
}

type lateWorkState struct {
	noticed clock.Instant // when a round first saw that the context had ended
	logged  bool
}

func (w *lateWork) noteLocked(seen holdSnapshot, now clock.Instant) {
	links := seen.hold.Tracker().OutermostHold()
	if seen.site.Purpose == lifetime.ForManualUnlock || links.WorkContextErr() == nil {
		return
	}
	if _, noted := w.current[links]; noted {
		return
	}
	late, known := w.previous[links]
	if !known {
		late.noticed = now
	}
	if !late.logged && now.Sub(late.noticed) >= stuckAfter {
		late.logged = true
		resource, _ := seen.hold.Resource()
		resource.Session.Events.WarnOfMany("more functions are still holding locks after their contexts have ended",
			"a function keeps its lock long after its context has ended; a goroutine dump of this process will show where it is stuck",
			"lock", resource.Name, "owner", seen.hold.HolderID(), "held", now.Sub(seen.since).Round(time.Second),
			"code", seen.site.Location, "error", links.WorkContextErr(), "next", inspectCommand(resource))
	}
	if w.current == nil {
		w.current = make(map[*lifetime.HoldTracker]lateWorkState)
	}
	w.current[links] = late
}

func (w *lateWork) endRound() {
	w.previous = w.current
	w.current = nil
}

var shellSafeWord = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^\w[\w:/@.+=-]{0,95}$`) })

// inspectCommand returns the command that shows a stuck lock. People paste the command into a
// shell, so the command contains the key only if the key needs no quotes.
func inspectCommand(r *session.Resource) string {
	if shellSafeWord().MatchString(r.Key) {
		return "redlatch inspect " + r.Key
	}
	return "redlatch ls --sort held"
}

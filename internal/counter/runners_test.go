package counter

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/conn"
	"github.com/redlatch/redlatch/internal/fault"
	"github.com/redlatch/redlatch/internal/reqerr"
	"github.com/redlatch/redlatch/internal/session"
	"github.com/redlatch/redlatch/internal/upkeep"
)

const timeout = 3 * time.Second

// newRetries returns retries whose runners are only counted: a session whose life has ended starts
// no goroutines. The test takes the steps of a runner itself.
func newRetries(t *testing.T) *retries {
	life, end := context.WithCancel(t.Context())
	end()
	s := &session.Session{Config: config.Config{Timeout: timeout}, LifetimeCtx: life}
	return &retries{part: &part{session: s}, pace: upkeep.NewCleanUpLimiter(s, runnersAtMost)}
}

func (of *retries) addMany(count int) {
	for range count {
		of.addLocked(&BackgroundRetry{of: of})
	}
}

func TestOrderOfBackgroundRetries(t *testing.T) {
	t.Parallel()
	// A step is a sign and the name of a retry. "+" adds the retry, "-" makes its try fail, "w" lets a
	// call wait for it, and "p" lets a call want its semaphore.
	for _, c := range []struct {
		name, steps   string
		full, reduced string // the order of the next tries at each pace
	}{
		{"order of arrival", "+a +b +c", "abc", "abc"},
		{"fresh retries come first, or take turns", "+a -a +b -b +c +d", "cdab", "acbd"},
		{"fresh retries share a failure", "+a +b +c -a +d", "bcda", "bdca"},
		{"failures keep their order", "+a -a +b -b", "ab", "ab"},
		{"an awaited retry shares no failure", "+a +b +c +d wd -a", "bcda", "bdca"},
		{"a wait makes a failed retry fresh", "+a -a +b -b +c -c wc", "abc", "acb"},
		{"all wanted retries become fresh", "+a +b +c +d +e -a pe pa", "bcdea", "becad"},
		{"a fresh retry is not queued twice", "+a +b pa wb pa", "ab", "ab"},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			of := newRetries(t)
			assert.Equal(t, c.full, orderAfter(t, of, c.steps), "at the full pace")
			of = newRetries(t)
			of.adaptPace(context.DeadlineExceeded, timeout)
			assert.Equal(t, c.reduced, orderAfter(t, of, c.steps), "at a reduced pace")
		})
	}
}

func orderAfter(t *testing.T, of *retries, steps string) string {
	byName := make(map[string]*BackgroundRetry)
	for step := range strings.FieldsSeq(steps) {
		sign, name := step[0], step[1:]
		switch sign {
		case '+':
			byName[name] = &BackgroundRetry{of: of, what: name}
			of.addLocked(byName[name])
		case '-':
			assert.Same(t, byName[name], of.queue.take())
			of.putBack(byName[name], context.DeadlineExceeded)
		case 'w':
			byName[name].waiting.Add(1)
			byName[name].preferLocked()
		case 'p':
			byName[name].preferLocked()
		}
	}
	var order strings.Builder
	for r := of.next(); r != nil; r = of.next() {
		order.WriteString(r.what)
	}
	return order.String()
}

func TestRunnersFollowThePace(t *testing.T) {
	t.Parallel()
	unsent := reqerr.MarkFailedRequest(&conn.NotSentError{Err: conn.ErrServerSilent})
	for _, c := range []struct {
		name          string
		err           error
		took          time.Duration
		full, reduced int // the runners after four such tries, from 64 and from 4
	}{
		{"quick success", nil, time.Millisecond, 64, 8},
		{"slow success", nil, timeout / 2, 64, 5},
		{"missing replica", fault.ErrNotReplicated, timeout / 2, 64, 5},
		{"quick failure", conn.ErrBrokenBeforeSend, time.Millisecond, 64, 4},
		{"timeout", context.DeadlineExceeded, timeout, 4, 4},
		{"never sent", unsent, timeout, 64, 4},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			runnersAfterTries := func(of *retries) int {
				of.addMany(100)
				for range 4 {
					of.adaptPace(c.err, c.took)
				}
				for r := of.next(); r == nil; r = of.next() {
					assert.Positive(t, of.runners, "only runners in excess of the pace end")
				}
				return of.runners
			}
			assert.Equal(t, c.full, runnersAfterTries(newRetries(t)), "from the full pace")
			reduced := newRetries(t)
			reduced.adaptPace(context.DeadlineExceeded, timeout)
			assert.Equal(t, c.reduced, runnersAfterTries(reduced), "from a reduced pace")
		})
	}
}

func TestWhenARunnerPausesAfterAFailure(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		name            string
		retries         int
		reduced, pauses bool
	}{
		{"nothing else to try", 1, false, true},
		{"a fresh retry waits", 2, false, false},
		{"at a reduced pace", 4, true, true},
		{"in excess of the pace", 5, true, false},
	} {
		of := newRetries(t)
		of.addMany(c.retries)
		r := of.next()
		if c.reduced {
			of.adaptPace(context.DeadlineExceeded, timeout)
		}
		assert.Equal(t, c.pauses, of.putBack(r, context.DeadlineExceeded), c.name)
	}
}

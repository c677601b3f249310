package observe_test

import (
	"context"
	"regexp"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/internal/testkit/size"
	"github.com/redlatch/redlatch/leader"
	"github.com/redlatch/redlatch/periodic"
	"github.com/redlatch/redlatch/rlock"
)

// serve lets each pod start a call about every 8 s, which waits for a second at most.
func (s *scene) serve(work func(context.Context) error, opts ...redlatch.AcquireOption) {
	for i, c := range []*redlatch.Client{s.pod, s.peer} {
		l := redlatch.With(s.kind(c, "l"), opts...)
		s.Go(func() {
			for s.sleep(time.Duration(7100+1600*i)*time.Millisecond) == nil && s.ctx.Err() == nil {
				s.Go(func() { _ = redlatch.Run(s.ctx, l, work, redlatch.WithWait(time.Second)) })
			}
		})
	}
}

func (s *scene) workFor(d time.Duration) func(context.Context) error {
	return func(context.Context) error { return s.sleep(d) }
}

func (s *scene) detach(ctx context.Context) error {
	_, err := redlatch.HoldOf(ctx).Detach(ctx, 2*time.Minute)
	return err
}

var heldInLine = regexp.MustCompile(` held=(\S+) `)

// firstAges returns the age in the first line about each owner.
func firstAges(t *testing.T, lines []string) (ages []time.Duration) {
	t.Helper()
	seen := make(map[string]bool)
	for _, line := range lines {
		if owner := regexp.MustCompile(` owner=\S+`).FindString(line); !seen[owner] {
			seen[owner] = true
			ages = append(ages, ageIn(t, line))
		}
	}
	return ages
}

func ageIn(t *testing.T, line string) time.Duration {
	t.Helper()
	require.Regexp(t, heldInLine, line)
	age, err := time.ParseDuration(heldInLine.FindStringSubmatch(line)[1])
	require.NoError(t, err)
	return age
}

func TestLockWhoseHoldsAreAllLongIsLoggedOnlyAtFirst(t *testing.T) {
	t.Parallel()
	kinds := exclusiveKinds(t)
	kinds["three permits"] = kindsAndPermits(t, 3)["permits"]
	for name, kind := range kinds {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			lines := play(t, kind, size.Of(8*time.Minute, 50*time.Minute), func(s *scene) { s.serve(s.workFor(50 * time.Second)) })
			assert.NotEmpty(t, lines)
			assert.LessOrEqual(t, len(lines), 6, lines)
		})
	}
}

func TestTicketsAndMinimumHoldsAreNotLoggedAsStuck(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"plain", "fair", "fenced"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			kind := fixture.EveryKind()[name]
			assert.Empty(t, play(t, kind, 2*time.Minute, func(s *scene) { s.serve(s.detach) }))
			assert.Empty(t, play(t, kind, 2*time.Minute, func(s *scene) { s.serve(s.workFor(0), redlatch.WithMinHold(2*time.Minute)) }))
		})
	}
}

// A ticket of permits looks like a holder in Java.
func TestTicketsOfPermitsAreLoggedOnlyAtFirst(t *testing.T) {
	t.Parallel()
	lines := play(t, kindsAndPermits(t, 1)["permits"], 16*time.Minute, func(s *scene) { s.serve(s.detach) })
	assert.LessOrEqual(t, len(lines), 6, lines)
}

func TestHangIsLoggedSoonAfterTheUsualLengthAndExcusesNoSecondHang(t *testing.T) {
	t.Parallel()
	for usual, within := range map[time.Duration]time.Duration{time.Second: 45 * time.Second, 45 * time.Second: 90 * time.Second} {
		for _, name := range []string{"plain", "permits"} {
			t.Run(name+"/"+usual.String(), func(t *testing.T) {
				t.Parallel()
				lines := play(t, exclusiveKinds(t)[name], 5*time.Minute, func(s *scene) {
					var hangs atomic.Bool
					s.serve(func(context.Context) error {
						if hangs.Swap(false) {
							return s.sleep(3 * time.Minute)
						}
						return s.sleep(usual)
					})
					for range 2 {
						time.Sleep(5 * time.Minute)
						hangs.Store(true)
					}
				})
				var soon int // the lines of healthy holds have no more than the usual age
				for _, age := range firstAges(t, lines) {
					if age > usual && age <= within {
						soon++
					}
				}
				assert.Equal(t, 2, soon, lines)
			})
		}
	}
}

func TestSecondHangOfANamedOwnerIsLoggedAsSoonAsTheFirst(t *testing.T) {
	t.Parallel()
	lines := play(t, plainLock, 0, func(s *scene) {
		// The calls end before the first hold does, so no reading sees the lock free. The second
		// hold is older at its first reading than the first hold was at its last reading.
		for _, firstCall := range []time.Duration{0, 70 * time.Second} {
			hold := fixture.TakeAs(t, redlatch.WithThreadID(s.ctx, 7), s.kind(s.pod, "l"))
			time.Sleep(firstCall)
			for range 7 {
				_, _ = s.kind(s.peer, "l").Lock(s.ctx, redlatch.WithWait(5*time.Second))
			}
			time.Sleep(time.Minute)
			fixture.Release(t, hold)
		}
	})
	require.Len(t, lines, 2)
	assert.LessOrEqual(t, ageIn(t, lines[1]), 90*time.Second)
}

func slowExport(ctx context.Context) error {
	select {
	case <-time.After(90 * time.Second):
	case <-ctx.Done():
	}
	return nil
}

const longHoldLine = "a lock has been held for a long time"

// logWithLongHold returns the log of a client whose LongHold is a minute.
func logWithLongHold(t *testing.T, use func(context.Context, *redlatch.Client)) *fixture.LogBuffer {
	t.Helper()
	log := new(fixture.LogBuffer)
	fixture.Virtual(t, func(t *testing.T) {
		client := fixture.Client(t, config.Config{Servers: config.Single(redistest.Start(t).URL()), LongHold: time.Minute}, nil, log.Option())
		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Second)
		defer cancel()
		use(ctx, client)
	})
	return log
}

func TestLongHoldNamesTheCodeAndSparesLeaders(t *testing.T) {
	t.Parallel()
	for name, kind := range exclusiveKinds(t) {
		log := logWithLongHold(t, func(ctx context.Context, c *redlatch.Client) {
			var both sync.WaitGroup
			both.Go(func() { _ = leader.Run(ctx, kind(c, "leader"), slowExport) })
			_ = redlatch.Run(ctx, kind(c, "export"), slowExport)
			both.Wait()
		})
		assert.Regexp(t, longHoldLine+`" lock=export .* code="observe_test.slowExport`, log.String(), name)
		assert.NotContains(t, log.String(), "lock=leader", name)
	}
}

func TestLongHoldReportsAJob(t *testing.T) {
	t.Parallel()
	log := logWithLongHold(t, func(ctx context.Context, c *redlatch.Client) {
		_ = periodic.New(c, "job", periodic.Every(10*time.Second)).Run(ctx, slowExport)
	})
	assert.Regexp(t, longHoldLine+`" lock=job .* code="observe_test.slowExport`, log.String())
}

func TestLongHoldCountsAllButTheFirstHundredLines(t *testing.T) {
	t.Parallel()
	log := logWithLongHold(t, func(ctx context.Context, c *redlatch.Client) {
		var all sync.WaitGroup
		for i := range 130 {
			all.Go(func() { _ = redlatch.Run(ctx, rlock.New(c, strconv.Itoa(i)), slowExport) })
		}
		all.Wait()
	})
	assert.Equal(t, 100, log.Count(longHoldLine))
	assert.Equal(t, 1, log.Count(`"more locks have been held for a long time" locks=30`))
}

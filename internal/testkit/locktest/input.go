package locktest

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
)

func errorIs(err, target error) bool { return errors.Is(err, target) }

var refusalPromises = []promise{
	{"BadNamesAreErrors", nil, func(s *suite) {
		p := s.process()
		s.refuses(context.Background(), s.wiring.New(p, ""), redlatch.ErrBadName, []string{"empty"})
		long := strings.Repeat("x", config.MaxNameLength+1)
		s.refuses(context.Background(), s.wiring.New(p, long), redlatch.ErrBadName, []string{"65536"})

		mapped := s.process(func(c *config.Config) { c.NameMapper = func(string) string { return "" } })
		s.refuses(context.Background(), s.lock(mapped), redlatch.ErrBadName, []string{"NameMapper"})
		s.nothingLeft()
	}},
	{"LockWithoutAClientIsAnError", func(w Wiring) bool { return !w.Composed }, func(s *suite) {
		l := s.wiring.New(&Process{Clients: make([]*redlatch.Client, len(s.deployment.Servers))}, lockName)
		s.refuses(context.Background(), l, redlatch.ErrClosed, []string{"without a client"})
	}},
	{"BadLeasesWaitsAndLimitsAreErrors", nil, func(s *suite) {
		p := s.process()
		l := s.lock(p)
		for _, lease := range badLeases {
			s.refuses(context.Background(), l, nil, []string{"WithLease", "1ms"}, redlatch.WithLease(lease))
			s.refuses(context.Background(), l, nil, []string{"WithMaxHold", "1ms"}, redlatch.WithMaxHold(lease))
			s.refuses(context.Background(), l, nil, []string{"WithMinHold", "1ms"}, redlatch.WithMinHold(lease))
		}
		if !s.wiring.Keeps {
			s.refuses(context.Background(), l, nil, []string{"WithMinHold", "kind"}, redlatch.WithMinHold(time.Second))
		}
		for _, wait := range []time.Duration{-1, -time.Hour} {
			s.refuses(context.Background(), l, nil, []string{"WithWait", "negative"}, redlatch.WithWait(wait))
		}
		s.refuses(context.Background(), l, nil, []string{"an option is nil"}, redlatch.AcquireOption(nil))
		s.refuses(context.Background(), l, nil, []string{"WithMaxHold", "WithLease"},
			redlatch.WithLease(time.Second), redlatch.WithMaxHold(time.Second))
		s.refuses(context.Background(), l, nil, []string{"WithLease", "WithWait", "WithMaxHold"}, // all faults at once
			redlatch.WithLease(0), redlatch.WithWait(-1), redlatch.WithMaxHold(-1))
		s.IsFree(l)
		for _, lease := range []time.Duration{time.Minute, config.MaxLease} {
			s.Release(s.Take(l, redlatch.WithLease(lease)))
			s.Release(s.Take(l, redlatch.WithMaxHold(lease)))
		}
		s.nothingLeft()
	}},
	{"EmptyOrReservedOwnersAreErrors", nil, func(s *suite) {
		p := s.process()
		l := s.lock(p)
		s.refuses(redlatch.WithOwner(context.Background(), redlatch.Owner{}), l, nil, []string{"Owner"})
		for _, thread := range []int64{1 << 62, 1<<62 + 1, 1<<62 + 1<<56 - 1} {
			words := []string{"thread id", "reserved", "omit WithThreadID"}
			s.refuses(redlatch.WithThreadID(context.Background(), thread), l, nil, words)
		}
		for _, thread := range []int64{0, 1, -1, 1<<62 - 1, 1<<62 + 1<<56, -1 << 63, 1<<63 - 1} {
			s.Release(s.TakeAs(redlatch.WithThreadID(context.Background(), thread), l))
		}
		s.nothingLeft()
	}},
}

var inputPromises = []promise{
	{"KeyOfAnotherTypeIsAnErrorAndStaysAsItIs", nil, func(s *suite) {
		p := s.process(slowToRetry)
		l, keys := s.lock(p), s.wiring.Vital(lockName)
		for _, plant := range [][]string{{"SET", "", "no lock"}, {"RPUSH", "", "no", "lock"}} {
			for _, key := range keys {
				plant[1] = key
				s.deployment.Do(s.T, plant...)
			}
			for _, acquire := range acquires(l) {
				began := time.Now()
				h, err := acquire(context.Background(), redlatch.WithWait(time.Minute))
				s.ErrorIs(err, redlatch.ErrWrongType)
				s.Nil(h)
				s.Less(time.Since(began), patience, "it is not tried again")
			}
			s.ElementsMatch(keys, s.keys())
			for _, key := range keys {
				s.deployment.Do(s.T, "PERSIST", key) // an error would be a key that is gone
				s.deployment.Do(s.T, "DEL", key)
			}
		}
		s.IsFree(l)
	}},
}

// slowToRetry makes a second try come later than any test waits.
func slowToRetry(c *config.Config) { c.RetryDelay = config.Delay{Min: time.Hour, Max: time.Hour} }

// refuses says that no acquisition succeeds, for a reason in the words given, and that nothing is
// sent. why is an error that it must be, or nil.
func (s *suite) refuses(ctx context.Context, l redlatch.Locker, why error, words []string, opts ...redlatch.AcquireOption) {
	s.Helper()
	s.sendsNothing(func() {
		for _, acquire := range acquires(l) {
			h, err := acquire(ctx, opts...)
			s.Nil(h)
			var typed *redlatch.Error
			s.ErrorAs(err, &typed)
			s.Equal(l.Name(), typed.Name)
			for _, word := range words {
				s.ErrorContains(err, word)
			}
			if why != nil {
				s.ErrorIs(err, why)
				s.True(s.wiring.Composed || strings.Count(err.Error(), why.Error()) < 2, "it says it twice: %v", err)
			}
		}
	})
}

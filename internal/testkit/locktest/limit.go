package locktest

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
)

func notAcquiredNamesTheWaitLimit(s *suite) {
	s.Take(s.rival(s.process()))
	lock := s.lock(s.process(func(c *config.Config) { c.MaxWait = 2 * time.Second }))
	_, err := lock.TryLock(s.Context())
	s.ErrorIs(err, redlatch.ErrNotAcquired)
	s.NotContains(err.Error(), "wait limit")

	err = redlatch.Do(s.Context(), lock, func(context.Context) error { return nil }, redlatch.WithWait(30))
	s.ErrorIs(err, redlatch.ErrNotAcquired)
	s.ErrorContains(err, "(wait limit 30ns)")
	s.Equal(1, strings.Count(err.Error(), "wait limit"), "the members of a multi-lock name none")
	if !s.wiring.Composed {
		_, err = lock.Lock(s.Context())
		s.ErrorContains(err, "(wait limit 2s)")
		s.Same(redlatch.ErrNotAcquired, errors.Unwrap(err), "programs compare the cause with ==")
	}
}

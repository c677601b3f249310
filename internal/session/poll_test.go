package session_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/session"
)

func TestWaiterSleepsNoLongerThanTheLockCanLast(t *testing.T) {
	t.Parallel()
	const poll = time.Hour
	s := session.New(config.Config{FallbackPoll: poll}, session.Options{}, nil)
	require.Equal(t, 701*time.Millisecond, s.PollDelay(700*time.Millisecond))
	require.Equal(t, time.Millisecond, s.PollDelay(0))
	require.Equal(t, time.Millisecond, s.PollDelay(-2*time.Millisecond), "a lock that has just gone")
	require.GreaterOrEqual(t, s.PollDelay(-time.Millisecond), poll*4/5, "a lock without a TTL")
	require.LessOrEqual(t, s.PollDelay(-time.Millisecond), poll*6/5)
	require.LessOrEqual(t, s.PollDelay(2*poll), poll*6/5)
}

//go:build unix

package supervise

import (
	"encoding/binary"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func orders(t *testing.T) (input, feed *os.File) {
	t.Helper()
	input, feed, err := os.Pipe()
	require.NoError(t, err)
	t.Cleanup(func() { _, _ = input.Close(), feed.Close() })
	return input, feed
}

func TestGuardIsToldATimeBeforeTheEndOfTheHold(t *testing.T) {
	input, feed := orders(t)
	g, next, hold := &guard{orders: feed}, order{Command: 7}, holdFor(time.Hour)
	told := func() (o order) {
		require.LessOrEqual(t, g.sendOrder(&next, hold, time.Minute), time.Second)
		require.NoError(t, binary.Read(input, binary.NativeEndian, &o))
		return o
	}
	left := told().KillAt - systemClock()
	require.LessOrEqual(t, left, 59*time.Minute)
	require.Greater(t, left, 58*time.Minute)
	hold.renew(2 * time.Hour)
	renewed := told()
	require.Greater(t, renewed.KillAt-systemClock(), 118*time.Minute)
	hold.lose()
	require.Equal(t, renewed, told(), "the job keeps its grace period")
}

func TestGuardWaitsForTheTimeOfTheLastOrder(t *testing.T) {
	input, feed := orders(t)
	want := order{KillAt: systemClock() + 50*time.Millisecond, Command: 7}
	// A slow guard finds an order whose time has passed. After a suspension, an end can move closer.
	for _, o := range []order{{KillAt: 1}, {KillAt: systemClock() + time.Hour}, want} {
		require.NoError(t, binary.Write(feed, binary.NativeEndian, o))
	}
	last, told := awaitEnd(input)
	require.True(t, told)
	require.Equal(t, want, last)
	require.GreaterOrEqual(t, systemClock(), want.KillAt-time.Millisecond)
}

func TestGuardDoesNotWaitAfterTheDeathOfTheRun(t *testing.T) {
	input, feed := orders(t)
	want := order{KillAt: systemClock() + time.Hour, Command: 7}
	require.NoError(t, binary.Write(feed, binary.NativeEndian, want))
	require.NoError(t, feed.Close())
	last, told := awaitEnd(input)
	require.True(t, told)
	require.Equal(t, want, last)
	_, told = awaitEnd(input)
	require.False(t, told, "without an order, there is no job")
}

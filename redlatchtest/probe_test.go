package redlatchtest_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/multilock"
	"github.com/redlatch/redlatch/redlatchtest"
	"github.com/redlatch/redlatch/rlock"
)

func TestKeysLeaveOutTheProbeOfAMultiLock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := redlatchtest.New(t)
		client := server.Client()
		server.Delay(10 * time.Millisecond)
		defer server.Delay(0)
		call := fixture.Start(t, multilock.New(rlock.New(client, "a"), rlock.New(client, "b")))
		for range 100 {
			require.Subset(t, []string{"a", "b"}, server.Keys())
			time.Sleep(time.Millisecond)
		}
		fixture.Release(t, call.Succeeds())
	})
}

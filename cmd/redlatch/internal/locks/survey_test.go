package locks

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAChannelLeadsToItsLock(t *testing.T) {
	t.Parallel()
	const waiter = ":8743c9c0-0795-4907-87fd-6c719a6b4586:-47"
	for channel, lock := range map[string]string{
		"redisson_lock__channel:{order:1}":          "order:1",
		"redisson_lock__channel:{order:1}" + waiter: "order:1",
		"redisson_lock__channel:{order}:1" + waiter: "{order}:1",
		"redisson_rwlock:{order:1}":                 "order:1",
	} {
		require.Equal(t, lock, LockOfChannel(channel), channel)
	}
}

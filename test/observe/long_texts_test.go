package observe_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/multilock"
	"github.com/redlatch/redlatch/multilock/grouped"
	"github.com/redlatch/redlatch/rlock"
	"github.com/redlatch/redlatch/semaphore"
)

// shortText is the length, in bytes, below which each error and log line of these tests stays.
const shortText = 4000

var longName = strings.Repeat("k", 60_000)

func TestLogStaysShortWithLongNamesAndManyMembers(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		server, logs := redistest.Start(t), &fixture.LogBuffer{}
		relay := redistest.NewRelay(t, server)
		client := fixture.Client(t, config.Config{Servers: config.Single(relay.URL())}, nil, logs.Option())
		hold := fixture.Take(t, rlock.New(client, longName))
		server.FlushAll(t)
		fixture.RequireLost(t, hold, redlatch.ErrLost)

		members := make([]redlatch.Locker, 50)
		for i := range members {
			members[i] = rlock.New(client, fmt.Sprint(i, longName[:1000]))
		}
		require.NoError(t, redlatch.Run(t.Context(), multilock.New(members...), func(context.Context) error {
			relay.OnRequest(func([]string) redistest.Action { return redistest.AnswerError("NOPERM No permissions to access a key") })
			return nil
		}))
		for _, text := range []string{"a lock was lost", "and 45 more"} {
			fixture.Until(t, func() bool { return logs.Count(text) > 0 }, text)
		}
		for line := range strings.Lines(logs.String()) {
			require.Less(t, len(line), shortText, "%.200s", line)
		}
	})
}

func TestErrorsStayShortWithLongNamesAndManyMembers(t *testing.T) {
	t.Parallel()
	fixture.Virtual(t, func(t *testing.T) {
		client := fixture.Open(t, redistest.Start(t).URL())
		permits := semaphore.NewExpirable(client, longName, semaphore.Total(3))
		inGroup := fixture.Take(t, grouped.New(client, "seats", longName, "a")).Context()
		for says, lock := range map[string]redlatch.Locker{
			"counted twice":           multilock.New(permits, permits),
			"take several permits":    multilock.New(permits, permits.Permits(2)),
			"and 995 more":            multilock.New(make([]redlatch.Locker, 1000)...),
			"already holds the value": grouped.New(client, "seats", longName, "b"),
		} {
			_, err := lock.TryLock(inGroup)
			require.ErrorContains(t, err, says)
			require.Less(t, len(err.Error()), shortText, says)
		}
	})
}

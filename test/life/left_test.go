package life_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/redlatchtest"
	"github.com/redlatch/redlatch/rwlock"
	"github.com/redlatch/redlatch/semaphore"
)

func TestDrain_NamesTheOldestLocksThatAreLeft(t *testing.T) {
	for want, names := range map[string][]string{
		`; still held: "e"$`:                      {"e"},
		`; still held: "e", "d", "c"$`:            {"e", "d", "c"},
		`; still held: "e", "d", "c" and others$`: {"e", "d", "c", "b", "a"},
	} {
		synctest.Test(t, func(t *testing.T) {
			client := redlatchtest.New(t).Client()
			fixture.Take(t, semaphore.NewExpirable(client, names[0], semaphore.Total(1)))
			for _, name := range names[1:] {
				time.Sleep(time.Millisecond)
				fixture.Take(t, rwlock.New(client, name).Read())
				fixture.Take(t, rwlock.New(client, name).Read())
			}
			limit, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			err := client.Drain(limit)
			require.ErrorIs(t, err, context.DeadlineExceeded)
			require.Regexp(t, want, err.Error())
		})
	}
}

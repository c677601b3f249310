package upgrade

import (
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch"
	"github.com/redlatch/redlatch/internal/testkit/fixture"
	"github.com/redlatch/redlatch/internal/testkit/redistest"
	"github.com/redlatch/redlatch/rlock"
	"github.com/redlatch/redlatch/rwlock"
	"github.com/redlatch/redlatch/semaphore"
)

func recordsFixture(commit string) string { return "testdata/" + commit + ".records.jsonl" }

// The records of holders are format 6. In a fixture, a plain lock, a write lock whose name has a
// hash tag, and a permit have been held for some seconds.
func TestRecordsOfAReleaseAreUnderstood(t *testing.T) {
	t.Parallel()
	files, err := filepath.Glob(recordsFixture("*"))
	require.NoError(t, err)
	require.NotEmpty(t, files)
	for _, file := range files {
		t.Run(filepath.Base(file), func(t *testing.T) {
			t.Parallel()
			server := redistest.Start(t)
			restore(t, server, file)
			c := fixture.Open(t, server.URL())
			plain, err := rlock.New(c, "plain").Inspect(t.Context())
			require.NoError(t, err)
			write, err := rwlock.New(c, "{tagged}").Write().Inspect(t.Context())
			require.NoError(t, err)
			permits, err := semaphore.NewExpirable(c, "permit").Held(t.Context())
			require.NoError(t, err)
			require.Len(t, permits, 1)
			permit := redlatch.Holder{Age: permits[0].Age, Process: permits[0].Process, Code: permits[0].Code}
			holders := slices.Concat(plain.Holders, write.Holders, []redlatch.Holder{permit})
			require.Len(t, holders, 3)
			for _, holder := range holders {
				require.Greater(t, holder.Age, 5*time.Second)
				require.Less(t, holder.Age, 5*time.Minute)
				require.Regexp(t, `^\S+/\d+$`, holder.Process)
				require.Regexp(t, `^main\.\(\*peer\)\.do \(main\.go:\d+\) < main\.main \(main\.go:\d+\)$`, holder.Code)
			}
		})
	}
}

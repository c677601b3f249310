package refusal_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/internal/refusal"
)

func TestPausesGrowOnceARefusalIsBelieved(t *testing.T) {
	for patience, want := range map[time.Duration][]float64{
		0:                       {0, 1, 1, 2, 4, 8, 16, 32, 60, 60},
		2500 * time.Millisecond: {0, 1, 1, 0.5, 2.5, 5, 10, 20, 40, 60},
	} {
		synctest.Test(t, func(t *testing.T) {
			var r refusal.Streak
			for range 3 {
				began := time.Now()
				for i, seconds := range want {
					require.Equal(t, i > 0 && time.Since(began) >= patience, r.Refused(patience) == refusal.Believed)
					pause, _ := r.NextProbe()
					require.InDelta(t, seconds, pause.Seconds(), 0.001)
					time.Sleep(pause)
					require.True(t, r.Due())
				}
				r.Refused(patience)
				require.False(t, r.Due())
				r.EndPause()
				require.True(t, r.Due())
				require.Equal(t, refusal.Believed, r.Clear())
				require.False(t, r.Due())
			}
		})
	}
}

func TestPostponedProbesPauseLongerAndConcludeNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r refusal.Streak
		for refusals, state := range []refusal.State{refusal.None, refusal.Doubted, refusal.Believed} {
			for range refusals {
				r.Refused(0)
			}
			for _, seconds := range []float64{1, 1, 2, 4} {
				r.Postpone()
				pause, _ := r.NextProbe()
				require.Equal(t, seconds, pause.Seconds())
				time.Sleep(pause)
			}
			require.Equal(t, state, r.Clear())
		}
	})
}

func TestRefusalLastsOnlyWhileTheServerRepeatsIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r refusal.Streak
		r.Refused(0)
		r.Refused(0)
		time.Sleep(time.Second)
		require.False(t, r.HasLasted(time.Second))
		r.Refused(0)
		time.Sleep(refusal.MaxPause)
		require.True(t, r.HasLasted(time.Second))
		r.Postpone()
		time.Sleep(refusal.MaxPause)
		require.False(t, r.HasLasted(time.Second))
	})
}

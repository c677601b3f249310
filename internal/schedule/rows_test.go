package schedule

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/internal/clock"
	"github.com/redlatch/redlatch/internal/testkit/seed"
)

type item struct{ place Place[*item] }

func (i *item) Place() *Place[*item] { return &i.place }

func TestOnlyEventsFarOutOfOrderNeedTheHeap(t *testing.T) {
	t.Parallel()
	for disorder, needsHeap := range map[int]bool{lookBack: false, 100 * lookBack: true} {
		var q Queue[*item]
		rnd := rand.New(rand.NewPCG(seed.Of(t), 0))
		items, want := make([]item, 5000), make([]clock.Instant, 5000)
		for range 2 { // the second time, each one moves
			for i := range items {
				want[i] = want[i].Add(time.Duration(10_000 + i + rnd.IntN(disorder)))
				q.Set(&items[i], want[i])
			}
		}
		require.Equal(t, needsHeap, len(q.others) > 0)
		var got []clock.Instant
		for q.Len() > 0 {
			first, at := q.First()
			got = append(got, at)
			require.True(t, q.Remove(first))
		}
		slices.Sort(want)
		require.Equal(t, want, got)
	}
}

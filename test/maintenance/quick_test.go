package maintenance

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/internal/testkit/size"
)

func TestPlannedWorkCostsNoLockAndNoCall(t *testing.T) {
	t.Parallel()
	size.NotShort(t)
	for _, name := range []string{"sentinel/failover", "sentinel/failover-two-replicas", "replicated/restart-replica"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := procedures[slices.IndexFunc(procedures, func(p procedure) bool { return p.name == name })]
			require.Positive(t, newRun(&site{t: t, quick: true, dir: t.ArtifactDir()}, p).withRedlatch().sections)
		})
	}
}

func TestResourceFindsOverlapsAndOldTokens(t *testing.T) {
	t.Parallel()
	res := &resource{room: 2}
	leave := res.enter(1, 1)
	res.enter(1, 2)()
	require.Empty(t, res.faults())
	res.enter(2, 3)()
	leave()
	res.enter(2, 3)
	require.Len(t, res.faults(), 2)
	require.Contains(t, res.faults()[0], "too many owners")
	require.Contains(t, res.faults()[1], "the token 3 came after 3")
}

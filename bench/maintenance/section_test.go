package main

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/bench/internal/page"
)

func TestPageSaysWhatWasMeasured(t *testing.T) {
	t.Parallel()
	var r results
	require.NoError(t, page.Load("../../"+dataFile, &r))
	text, err := r.section()
	require.NoError(t, err)
	require.NoError(t, page.CheckSection("../..", text))
}

func TestTableHidesNoFailure(t *testing.T) {
	t.Parallel()
	r := results{Redlatch: map[string]outcome{"cluster/failover": {Failed: 1, Overlaps: 2, Stall: 41 * time.Second, Stuck: true}}}
	require.Contains(t, r.table(), "`CLUSTER FAILOVER` | 1 / 2 / 41.0 s, not over | no result |")
}

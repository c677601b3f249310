package size

import (
	"flag"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestParallelOnTheCommandLineWinsOverThePackagesDefault(t *testing.T) {
	original := flag.CommandLine
	t.Cleanup(func() { flag.CommandLine = original })
	for want, args := range map[int][]string{12: nil, 1: {"-test.parallel=1"}, 2: {"-test.parallel=2"}} {
		flag.CommandLine = flag.NewFlagSet("test", flag.ContinueOnError)
		parallel := flag.Int("test.parallel", 2, "")
		require.NoError(t, flag.CommandLine.Parse(args))
		DefaultParallel(12)
		require.Equal(t, want, *parallel, args)
	}
}

func TestSampleKeepsEveryFourthCaseOnlyOnRequest(t *testing.T) {
	all := map[string]int{"a": 1, "b": 2, "c": 3, "d": 4, "e": 5}
	t.Setenv("REDLATCH_SAMPLE", "")
	require.Equal(t, all, Sample(all))
	require.Equal(t, []int{5, 4, 3, 2, 1}, SampleOf([]int{5, 4, 3, 2, 1}))
	t.Setenv("REDLATCH_SAMPLE", "1")
	require.Equal(t, map[string]int{"a": 1, "e": 5}, Sample(all))
	require.Equal(t, []int{5, 1}, SampleOf([]int{5, 4, 3, 2, 1}))
}

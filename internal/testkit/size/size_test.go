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

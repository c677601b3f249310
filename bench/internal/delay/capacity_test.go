package delay

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestScriptsCountOnceWhereverAReadEnds(t *testing.T) {
	t.Parallel()
	sent := []byte("*3\r\n$7\r\nEVALSHA\r\n$2\r\nab\r\n$1\r\n0\r\n" +
		"*1\r\n$4\r\nPING\r\n" +
		"*3\r\n$3\r\nset\r\n$8\r\nsettings\r\n$1\r\n1\r\n" +
		"*3\r\n$4\r\neval\r\n$8\r\nreturn 1\r\n$1\r\n0\r\n")
	for size := 1; size <= len(sent); size++ {
		var counter scriptCounter
		scripts := 0
		for read := range slices.Chunk(sent, size) {
			scripts += counter.count(read)
		}
		require.Equal(t, 3, scripts, "reads of %d bytes", size)
	}
}

func TestScriptsQueueUpAndIdleTimeIsNotSaved(t *testing.T) {
	t.Parallel()
	c, now := capacity{perScript: time.Millisecond}, time.Now()
	require.Equal(t, 3*time.Millisecond, c.reserve(now, 3).Sub(now))
	require.Equal(t, 5*time.Millisecond, c.reserve(now, 2).Sub(now))
	later := now.Add(time.Second)
	require.Equal(t, time.Millisecond, c.reserve(later, 1).Sub(later))
}

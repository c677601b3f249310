package conn

import (
	"bytes"
	"net"
	"runtime"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

type sink struct{ net.Conn }

func (sink) Write(b []byte) (int, error) { return len(b), nil }

// Otherwise a process that computes would send only one buffer for each turn of its scheduler.
func TestWriterYieldsOnlyAfterAPartlyFilledBuffer(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	const command, writes = "*1\r\n$6\r\nASKING\r\n", 200
	yields := func(size int) (n int) {
		w := &wire{Conn: sink{}, created: time.Now()}
		packet := bytes.Repeat([]byte(command), size/len(command))
		for range writes {
			var ran atomic.Bool
			go ran.Store(true)
			_, err := w.Write(packet)
			require.NoError(t, err)
			if ran.Load() {
				n++
			}
		}
		return n
	}
	require.Greater(t, yields(bufferSize/2), writes/2)
	require.Less(t, yields(bufferSize), writes/2)
}

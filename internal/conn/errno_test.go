package conn

import (
	"net"
	"os"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestErrorNumbersOfWindowsCountLikeThoseOfUnix(t *testing.T) {
	t.Parallel()
	for number, want := range map[syscall.Errno]struct{ closed, refused bool }{
		syscall.ECONNRESET: {closed: true}, 10054: {closed: true},
		syscall.EPIPE: {closed: true}, 10053: {closed: true},
		syscall.ECONNREFUSED: {refused: true}, 10061: {refused: true},
		syscall.EHOSTUNREACH: {}, 10065: {},
	} {
		err := &net.OpError{Op: "read", Net: "tcp", Err: os.NewSyscallError("read", number)}
		require.Equal(t, want.closed, ClosedByServer(err), err)
		require.Equal(t, want.refused, DialRefused(err), err)
	}
}

package conn

import (
	"errors"
	"syscall"
)

// Windows has its own error numbers for sockets, which syscall.ECONNRESET and its relatives do not
// match. No other system uses these numbers.
const (
	abortedOnWindows = syscall.Errno(10053) // WSAECONNABORTED
	resetOnWindows   = syscall.Errno(10054) // WSAECONNRESET
	refusedOnWindows = syscall.Errno(10061) // WSAECONNREFUSED
)

// DialRefused reports whether a host has refused a connection, as it does for a closed port.
func DialRefused(err error) bool {
	return errors.Is(err, syscall.ECONNREFUSED) || errors.Is(err, refusedOnWindows)
}

// isConnectionReset reports whether err says that the peer has reset an established connection.
func isConnectionReset(err error) bool {
	return errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE) ||
		errors.Is(err, resetOnWindows) || errors.Is(err, abortedOnWindows)
}

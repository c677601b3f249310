package redisproc

import (
	"net"
	"syscall"
)

// stopListening ends the listening for all descriptors of the socket, also those of other
// processes.
func stopListening(l *net.TCPListener) {
	raw, err := l.SyscallConn()
	if err != nil {
		return
	}
	// These fail only if the listener is closed already, which Close then reports.
	_ = raw.Control(func(fd uintptr) { _ = syscall.Shutdown(int(fd), syscall.SHUT_RD) })
}

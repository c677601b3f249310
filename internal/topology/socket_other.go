//go:build !linux

package topology

import "net"

// withRawCalls changes nothing: other systems can change the numbers of their system calls.
func withRawCalls(conn net.Conn) net.Conn { return conn }

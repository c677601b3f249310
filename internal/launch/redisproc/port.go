package redisproc

import (
	"fmt"
	"math/rand/v2"
	"net"
	"strconv"
	"sync"
)

// The ports lie below the range from which Linux takes the ports of outgoing connections (32768 and
// up), so that none of those can sit on a server's port between its Kill and its Restart. The
// ports of the cluster bus (port + 10000) are 20000 to 29999, so they collide with neither.
const (
	lowestPort = 10000
	portLimit  = 20000 // exclusive
)

// reservations are one UDP socket for each port that this process was given. A server that was
// killed can be started again on its port later, and its clients try to connect meanwhile. Without
// a reservation, a server of another process could get the port, and these clients with it.
var reservations struct {
	sync.Mutex // guards sockets
	sockets    []net.PacketConn
}

// FreePort returns a port of 127.0.0.1 on which nobody listened a moment ago, and that no outgoing
// connection will be given. No other process gets it from FreePort until this one ends.
func FreePort() (int, error) {
	var err error
	for range 200 {
		port := lowestPort + rand.IntN(portLimit-lowestPort)
		address := net.JoinHostPort("127.0.0.1", strconv.Itoa(port))
		var reservation net.PacketConn
		reservation, err = net.ListenPacket("udp", address)
		if err != nil {
			continue
		}
		var l net.Listener
		l, err = Listen(address)
		if err != nil {
			_ = reservation.Close()
			continue
		}
		reservations.Lock()
		reservations.sockets = append(reservations.sockets, reservation)
		reservations.Unlock()
		return port, l.Close()
	}
	return 0, fmt.Errorf("redisproc: no free port of 127.0.0.1 between %d and %d: %w", lowestPort, portLimit, err)
}

// Listen is net.Listen for a TCP address that must be free again as soon as Close returns.
//
// A plain listener does not give that in a program that starts processes. A child process has a
// copy of the descriptor until it calls exec. Until then, the port accepts connections and can't be
// bound. Listen prevents this on Linux only.
func Listen(address string) (net.Listener, error) {
	at, err := net.ResolveTCPAddr("tcp", address)
	if err != nil {
		return nil, fmt.Errorf("redisproc: %w", err)
	}
	l, err := net.ListenTCP("tcp", at)
	if err != nil {
		return nil, fmt.Errorf("redisproc: %w", err)
	}
	return listener{l}, nil
}

type listener struct{ *net.TCPListener }

func (l listener) Close() error {
	stopListening(l.TCPListener)
	return l.TCPListener.Close()
}

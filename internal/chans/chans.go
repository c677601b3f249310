// Package chans has the two operations on signal channels that must not block.
package chans

// Notify sends a signal on a channel of capacity one. If a signal is already pending, the new
// signal is dropped, because one wake-up covers both.
func Notify(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// IsClosed reports whether c is closed. Nothing may ever be sent on c.
func IsClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

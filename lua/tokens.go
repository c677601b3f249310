package lua

import (
	"slices"
	"time"
)

// Tokens says how fencing tokens are drawn. With the zero value they are counted, as in Redisson.
type Tokens struct {
	Clock     bool          // a token is at least the server's time in microseconds
	IdleAfter time.Duration // with Clock: the counter expires so long after the clock has passed it; 0: never
}

// Apply makes a call of [FencedAcquire], [FencedReenter], [FencedHandOff] or [Transfer] draw its
// token in this way. The call keeps its script, and gets one more argument.
func (t Tokens) Apply(call Call[Grant]) Call[Grant] {
	if !t.Clock {
		return call
	}
	idle := "0"
	if t.IdleAfter != 0 {
		idle = millis(t.IdleAfter)
	}
	call.Args = append(slices.Clip(call.Args), idle)
	return call
}

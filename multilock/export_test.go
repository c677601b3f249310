package multilock

import "time"

// InTurn makes the lock use the sequential strategy from the start. It must be called before the
// lock is used.
func (l *Lock) InTurn() *Lock {
	l.prepare()
	l.atomic = nil
	return l
}

// Paced sets how long a call first waits for a member while it holds others. It must be called
// before the lock is used.
func (l *Lock) Paced(d time.Duration) *Lock {
	l.waitBudget = d
	return l
}

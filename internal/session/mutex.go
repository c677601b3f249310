package session

import "sync"

// Mutex is the one mutex of a client. It is never held over network I/O, nor while a caller's code
// runs. A change that needs either of them leaves that to AfterUnlock.
type Mutex struct {
	mu    sync.Mutex
	after []func() // guarded by mu
}

// Lock takes the mutex.
func (m *Mutex) Lock() { m.mu.Lock() }

// AfterUnlock makes the Unlock that follows call do, without the mutex and before it returns. The
// caller must hold the mutex. Several functions run in their order.
func (m *Mutex) AfterUnlock(do func()) { m.after = append(m.after, do) }

// Unlock releases the mutex, and then runs what was given to AfterUnlock.
func (m *Mutex) Unlock() {
	after := m.after
	m.after = nil
	m.mu.Unlock()
	for _, do := range after {
		do()
	}
}

// Without releases the mutex for do, and takes it again however do ends. The caller must hold the
// mutex, and must expect that anything has changed meanwhile. So a function that is called with the
// mutex and releases it in between has the suffix Relocking instead of Locked.
//
// A function that needs no mutex for the rest of its body has the two lines of Without itself. Lock
// is deferred first, because Unlock can run code that panics.
func (m *Mutex) Without(do func()) {
	defer m.Lock()
	m.Unlock()
	do()
}

package replication

// Unacked is how many writes are tracked.
func (m *Master) Unacked() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return len(m.unacked.list)
}

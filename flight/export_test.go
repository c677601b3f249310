package flight

// Flights is how many flights the group remembers.
func (g *Group[V]) Flights() int {
	g.mu.Lock()
	defer g.mu.Unlock()
	return len(g.flights)
}

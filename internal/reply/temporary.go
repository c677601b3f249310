package reply

// Temporary says whether a refusal is one of the server's state. What nobody knows is that of a
// proxy or a service which does not offer the command.
func (r Reply) Temporary() bool { return r.Passing() && r.Kind != Unknown }

// RefusesWrites reports whether the server is in a state in which it takes no writes. Another
// server may have taken over then.
func (r Reply) RefusesWrites() bool {
	return r.LayoutChanged() || r.Kind == NoReplicas || r.Kind == CannotPersist || r.Kind == OutOfMemory
}

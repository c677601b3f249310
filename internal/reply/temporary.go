package reply

// Temporary is like MayBeTemporary, but excludes unknown replies. These are assumed to come from a
// proxy or a service that does not offer the command.
func (r Reply) Temporary() bool { return r.MayBeTemporary() && r.Kind != Unknown }

// RefusesWrites reports whether the server is in a state in which it accepts no writes. Another
// server may have taken over then.
func (r Reply) RefusesWrites() bool {
	return r.LayoutChanged() || r.Kind == NoReplicas || r.Kind == CannotPersist || r.Kind == OutOfMemory
}

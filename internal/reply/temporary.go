package reply

// IsKnownTemporary reports whether the reply is known to have a cause that can go away. An unknown
// reply is assumed to come from a proxy or a service that does not offer the command.
func (r Reply) IsKnownTemporary() bool { return r.MayBeTemporary() && r.Kind != Unknown }

// RefusesWrites reports whether the reply shows that the server accepts no writes at present.
// Another server may then have taken over.
func (r Reply) RefusesWrites() bool {
	return r.SuggestsNewMaster() || r.Kind == NoReplicas || r.Kind == CannotPersist || r.Kind == OutOfMemory
}

package session

// PartsWith returns those of the session's parts that implement the interface T. The caller must
// not hold the client's mutex.
func PartsWith[T any](s *Session) (found []T) {
	for _, p := range s.allParts() {
		if part, is := p.(T); is {
			found = append(found, part)
		}
	}
	return found
}

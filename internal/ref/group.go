package ref

// Group is the inside of a multilock.Lock: the arguments of its constructor. This package can't
// name redlatch.Locker, so L stands for it.
type Group[L any] struct {
	Members []L
	Red     bool // a majority of the members is enough
}

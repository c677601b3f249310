package ref

// Group holds the arguments of the constructor of a multilock.Lock. This package can't name
// redlatch.Locker, so L stands for that type.
type Group[L any] struct {
	Members []L
	Red     bool // a majority of the members is enough
}

package ref

// TokenSet is a Holder of several locks, each of which can have a fencing token.
type TokenSet interface {
	// Tokens implements redlatch.Hold.Tokens.
	Tokens() map[string]int64
}

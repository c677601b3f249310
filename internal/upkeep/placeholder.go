package upkeep

import "context"

type placeholderKey struct{}

// AsPlaceholder returns the context for acquiring a hold that only keeps others out for a while.
// No work relies on such a hold, so its loss harms nobody, and is reported as a release.
func AsPlaceholder(ctx context.Context) context.Context {
	return context.WithValue(ctx, placeholderKey{}, placeholderKey{})
}

func (r *HoldReport) isPlaceholder() bool { return r.Caller.Value(placeholderKey{}) != nil }

package counter

import (
	"context"
	"slices"

	"github.com/redlatch/redlatch/internal/luacall"
	"github.com/redlatch/redlatch/internal/session"
)

// maxHoldersRead is the largest number of permits that Holders returns.
const maxHoldersRead = 100

// Contended implements longhold.Contended: it returns the counter's resource, which has no variant.
func (c *Counter) Contended() (r *session.Resource, variant string) { return &c.Resource, "" }

// Holders implements longhold.Contended: it returns the ids of an expirable semaphore's permits.
func (c *Counter) Holders(ctx context.Context) ([]string, error) {
	permits, err := session.Call(ctx, c.Session, luacall.PermitsHeld(c.Keys, maxHoldersRead, c.Session.Wall()))
	ids := make([]string, len(permits))
	for i, p := range permits {
		ids[i] = luacall.PermitDigits(p.ID)
	}
	slices.Sort(ids) // renewals change the order of the reply
	return ids, err
}

package counter

import (
	"context"
	"slices"

	"github.com/redlatch/redlatch/internal/luacall"
	"github.com/redlatch/redlatch/internal/session"
)

// holdersRead bounds the reply of Holders.
const holdersRead = 100

// Contended is part of upkeep.Contended.
func (c *Counter) Contended() (r *session.Resource, variant string) { return &c.Resource, "" }

// Holders is part of upkeep.Contended. It returns the ids of an expirable semaphore's permits.
func (c *Counter) Holders(ctx context.Context) ([]string, error) {
	permits, err := session.Call(ctx, c.Session, luacall.PermitsHeld(c.Keys, holdersRead, c.Session.Wall()))
	ids := make([]string, len(permits))
	for i, p := range permits {
		ids[i] = luacall.PermitDigits(p.ID)
	}
	slices.Sort(ids) // renewals change the order of the reply
	return ids, err
}

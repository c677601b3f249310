package doctor

import (
	"context"

	"github.com/redlatch/redlatch/cmd/redlatch/internal/locks"
	"github.com/redlatch/redlatch/internal/topology"
)

// checkFlushes returns a finding about whether the master announces FLUSHDB and FLUSHALL to
// clients. The finding is never a warning, because a warning would fail a scheduled check: the
// right is optional where nobody flushes, and nobody can grant a command that a server or a proxy
// lacks.
func checkFlushes(ctx context.Context, s *locks.Servers, n *topology.Node) []Finding {
	const unannounced = "Flushes are not announced, so after FLUSHDB or FLUSHALL Go holders may keep working for up to 3s: "
	switch err := s.Topology.ProbeFlushes(ctx, n); {
	case err == nil:
		return []Finding{{Level: Fine, Text: "Flushes are announced, so Go holders detect FLUSHDB and FLUSHALL immediately."}}
	case commandForbidden(err):
		return []Finding{{
			Level: Fine, Text: unannounced + "the user is not allowed to run CLIENT TRACKING.",
			Advice: "If anyone might flush this database, add +client|tracking to the user's ACL rule, and restart the Go services.",
		}}
	default:
		return []Finding{{Level: Fine, Text: unannounced + "CLIENT TRACKING does not work here (" + err.Error() + ")."}}
	}
}

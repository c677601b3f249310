package doctor

import (
	"context"
	"fmt"
	"strings"

	"github.com/redlatch/redlatch/cmd/redlatch/internal/locks"
	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/layout"
	"github.com/redlatch/redlatch/internal/refusal"
	"github.com/redlatch/redlatch/internal/reply"
	"github.com/redlatch/redlatch/internal/topology"
)

// silentReplicaLag is the lag, in seconds, at which a client treats a replica as missing.
const silentReplicaLag = 2

// replicas returns the master's replicas. Since Redis 8.4, a cluster's node also counts the
// connections of an atomic slot move in connected_slaves, and lists only its real replicas. So the
// count without a list is used only for other servers, which may hide their replicas.
func (v serverInfo) replicas() []layout.Replica {
	list := layout.ReadReplication(string(v.Info))
	movesSlotsAtomically := v.Number("cluster_enabled") == 1 && v.Field("mem_cluster_slot_migration_output_buffer") != ""
	if list.Counted && movesSlotsAtomically {
		return nil
	}
	return list.Replicas
}

func checkReplicas(v serverInfo) (Finding, bool) {
	replicas := v.replicas()
	if _, isReplica := v.ReplicaOf(); isReplica { // checkVersion reports that the server is a replica
		return Finding{}, false
	}
	if !v.replicated && len(replicas) == 0 {
		return Finding{}, false
	}
	if v.Field("role") == "" {
		return Finding{
			Level: Warning, Text: "The server's INFO has no role, so clients cannot check its replicas, and a failover can lose locks.",
			Advice: "Connect without the proxy. If you cannot, use fenced locks where two owners would be harmful.",
		}, true
	}
	if len(replicas) == 0 {
		return Finding{
			Level: Warning, Text: "The master has no replica. If it fails, no server can take over.", Advice: "Add a replica.",
		}, true
	}
	const advice = "By default, acquisitions wait for a while and then continue without this replica, so a failover to it can lose locks. " +
		"Acquisitions can fail in Java clients, and in Go clients that use SyncedSlavesAtLeast. Check the replica and the network."
	for _, r := range replicas {
		switch {
		case !r.Online:
			return Finding{Level: Warning, Text: "The replica " + r.Address + " has not finished its initial sync yet.", Advice: advice}, true
		case r.Lag >= silentReplicaLag:
			return Finding{Level: Warning, Text: fmt.Sprintf("The master has not heard from the replica %s for %ds.", r.Address, r.Lag), Advice: advice}, true
		}
	}
	return Finding{Level: Fine, Text: fmt.Sprintf("Replicas that are up to date: %d.", len(replicas))}, true
}

// checkRefusals returns findings if the server refuses INFO replication or WAIT. Clients need both
// commands to confirm that the replicas have a lock. The check sends the real commands, because ACL
// DRYRUN would miss a proxy's refusal, and few users may run ACL DRYRUN.
func checkRefusals(ctx context.Context, s *locks.Servers, n *topology.Node) (found []Finding) {
	if !s.Topology.Replicates() {
		return nil
	}
	for _, query := range [][]string{{"INFO", "replication"}, {"WAIT", "1", "1"}} {
		results, err := s.Topology.Query(ctx, n, query)
		if err != nil || !refusal.Is(results[0].Error()) {
			continue // checkMaster reports a server that can't be asked
		}
		answer := reply.FromError(results[0].Error())
		f := Finding{
			Level:  Warning,
			Text:   fmt.Sprintf("The server refuses %s, so clients cannot check its replicas, and a failover can lose locks: %s", query[0], answer.Text),
			Advice: "Allow " + query[0] + " in the server or its proxy. If you cannot, use fenced locks where two owners would be harmful.",
		}
		if answer.Kind == reply.Forbidden {
			f.Advice = "Add +" + strings.ToLower(query[0]) + " to the user's ACL rule."
			if n.Replicas() == layout.Present && s.Config.CheckLockSyncedSlaves == config.SyncedSlavesAny {
				f.Level, f.Advice = Fault, f.Advice+" Until then, new Go clients refuse this server."
			}
		}
		found = append(found, f)
	}
	return found
}

// checkDuplicateReplicas returns a warning for each replica that the sentinels list under two
// addresses.
func checkDuplicateReplicas(peers []layout.Peer) (found []Finding) {
	for _, p := range peers {
		if p.Alias != "" {
			found = append(found, Finding{
				Level: Warning,
				Text: fmt.Sprintf("The sentinels list one replica twice, as %s and as %s. A failover can make the new master a replica of itself.",
					p.Announced, p.Alias),
				Advice: "Set replica-announce-ip on each server to the address that the sentinels should use. " +
					"Then run SENTINEL RESET on each sentinel, 30s apart.",
			})
		}
	}
	return found
}

// checkSentinels warns if too few sentinels are alive. While a replica is missing, a client needs
// half of all known sentinels to confirm a write. Removed sentinels still count as known, because
// the other sentinels never forget them. Without this check, the problem stays hidden until a
// replica fails.
func checkSentinels(ctx context.Context, s *locks.Servers) Finding {
	alive, voters, err := s.Topology.CountSentinels(ctx)
	if err != nil {
		return Finding{Level: Warning, Text: "Cannot query the sentinels: " + err.Error()}
	}
	return judgeSentinels(alive, voters)
}

// judgeSentinels returns a warning unless more than half of the sentinels are alive. Exactly half
// is enough to confirm a write, but not enough for a failover.
func judgeSentinels(alive, voters int) Finding {
	text := fmt.Sprintf("Live sentinels: %d of the %d that are known or configured.", alive, voters)
	switch {
	case 2*alive > voters:
		return Finding{Level: Fine, Text: text}
	case 2*alive == voters:
		text += " If one more fails, all locks stop working as soon as a replica is missing."
	default:
		text += " All locks stop working as soon as a replica is missing."
	}
	return Finding{
		Level: Warning, Text: text,
		Advice: "Start the missing sentinels. If they were removed permanently, delete their addresses from the clients' configuration, " +
			"and run SENTINEL RESET on each of the others, 30s apart. Running clients keep counting them for five more minutes.",
	}
}

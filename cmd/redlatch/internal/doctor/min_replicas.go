package doctor

import (
	"context"
	"fmt"
	"strconv"

	"github.com/redlatch/redlatch/cmd/redlatch/internal/locks"
	"github.com/redlatch/redlatch/internal/topology"
)

// goodReplicas is the field of INFO that counts the replicas in sync. INFO has it only if
// min-replicas-to-write is on, and never shows the value of that setting.
const goodReplicas = "min_slaves_good_slaves"

// read asks a master for its INFO, and for min-replicas-to-write if that is on.
func (v *serverInfo) read(ctx context.Context, s *locks.Servers, n *topology.Node) error {
	if err := s.Ask(ctx, n, locks.Into(&v.Info, locks.AsInfo, "INFO")); err != nil {
		return err
	}
	if v.hasMinReplicas() {
		v.minReplicas, _ = strconv.Atoi(readSetting(ctx, s, n, "min-replicas-to-write"))
	}
	return nil
}

func (v serverInfo) hasMinReplicas() bool { return v.Field(goodReplicas) != "" }

// checkMinReplicas warns if min-replicas-to-write is off although the master has two or more
// replicas. It also warns if the setting leaves no spare replica, because a failover takes one.
func checkMinReplicas(v serverInfo) (Finding, bool) {
	if f, unsafe := checkSlotTarget(v); unsafe {
		return f, true
	}
	on, required := v.hasMinReplicas(), max(v.minReplicas, 1)
	switch replicas := len(v.replicas()); {
	case on && replicas <= required:
		return Finding{
			Level: Warning, Text: "The master has min-replicas-to-write set, but no spare replica. After a failover, or while a replica restarts, all locks stop working.",
			Advice: fmt.Sprintf("Give each master at least %d replicas, or set min-replicas-to-write to %d on all servers.", required+1, max(replicas-1, 0)),
		}, true
	case on && v.minReplicas == 0: // a warning would never clear for a user who follows the manual
		return unreadMinReplicas(v, Fine), true
	case !on && replicas >= 2:
		return Finding{
			Level: Warning,
			Text: "A master that is cut off from its replicas keeps granting and renewing Java locks, while a new master grants them too. " +
				"Without Sentinel or a cluster, the same can happen to Go locks.",
			Advice: "If each master has at least two replicas, set min-replicas-to-write to 1 on all servers.",
		}, true
	default:
		return Finding{}, false
	}
}

const slotMoveRisk = "an atomic slot move to this master can delete all keys of the slot, including held locks."

// checkSlotTarget warns of a cluster node that min-replicas-to-write is known to keep from writing.
// Redis 8.8 then also rejects the keys of an atomic slot move, but completes the move.
func checkSlotTarget(v serverInfo) (Finding, bool) {
	good := int(v.Number(goodReplicas))
	if v.Number("cluster_enabled") != 1 || !v.hasMinReplicas() || good >= max(v.minReplicas, 1) {
		return Finding{}, false
	}
	state := "set, but no replica in sync"
	if good > 0 {
		state = fmt.Sprintf("set to %d, but only %d of its replicas in sync", v.minReplicas, good)
	}
	return Finding{
		Level: Warning, Text: "The master has min-replicas-to-write " + state + ", so it rejects writes. Before Redis 8.12, " + slotMoveRisk,
		Advice: "Attach the master's replicas. Do not move slots to it until they are in sync.",
	}, true
}

// unreadMinReplicas returns the finding for a min-replicas-to-write that is on, with an unknown
// value.
func unreadMinReplicas(v serverInfo, level Level) Finding {
	f := Finding{
		Level: level,
		Text: "The master has min-replicas-to-write set, but its value could not be read with CONFIG GET. " +
			"If it is above " + v.Field(goodReplicas) + ", the number of replicas in sync, the master rejects writes.",
		Advice: "Add +config|get to the user's ACL rule, or check the setting yourself.",
	}
	if v.Number("cluster_enabled") == 1 {
		f.Text += " In that case, before Redis 8.12, " + slotMoveRisk
		f.Advice += " Do not move slots to this master until enough replicas are in sync."
	}
	return f
}

// checkEmptyMasters warns about masters that have no slots yet, and may lose the locks of a slot
// that is moved to them. The other checks see only the masters that serve slots.
func checkEmptyMasters(ctx context.Context, s *locks.Servers) (found []Finding) {
	masters, err := s.Topology.EmptyMasters(ctx)
	if err != nil {
		return []Finding{{Level: Warning, Text: "The masters without slots could not be listed: " + err.Error()}}
	}
	for _, n := range masters {
		if f, matters := checkEmptyMaster(ctx, s, n); matters {
			f.Server = n.Address()
			found = append(found, f)
		}
	}
	return found
}

// checkEmptyMaster also warns if it cannot tell whether a move is safe. Such a master is about to
// get slots, and no failing lock would reveal that it rejects writes.
func checkEmptyMaster(ctx context.Context, s *locks.Servers, n *topology.Node) (Finding, bool) {
	var v serverInfo
	if err := v.read(ctx, s, n); err != nil {
		return Finding{
			Level: Warning, Text: "This master has no slots yet, and could not be checked: " + err.Error(),
			Advice: "Before you move slots to it, make sure that clients can reach it and log in.",
		}, true
	}
	f, unsafe := checkSlotTarget(v)
	if !unsafe && v.hasMinReplicas() && v.minReplicas == 0 {
		return unreadMinReplicas(v, Warning), true
	}
	return f, unsafe
}

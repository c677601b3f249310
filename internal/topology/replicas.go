package topology

import (
	"context"
	"time"

	"github.com/redlatch/redlatch/config"
	"github.com/redlatch/redlatch/internal/layout"
	"github.com/redlatch/redlatch/internal/refusal"
)

// These are the pauses between two readings of the replica list.
const (
	surveyPause      = time.Second
	quietSurveyPause = 5 * time.Second // at a master that is not known to have had replicas
)

var replicationQuery = []string{"INFO", "replication"}

// Replicates reports whether acquisitions wait for replicas, if the master has any
// (wire-protocol.md §12). With config.Single, the result turns true for good when the server shows
// a replica or a promotion. Until then the server is lone: the client sends no WAIT, and opens no
// connection for grants or for regular checks of the address.
func (t *Topology) Replicates() bool {
	return t.cfg.CheckLockSyncedSlaves != config.SyncedSlavesOff &&
		(t.cfg.Servers.Mode() != config.ModeSingle || t.replicas.Highest() >= layout.Promoted)
}

// MayFailOver reports whether another master can take over, whether or not acquisitions wait for
// replicas. With a single address, the result is true only after the client has seen that the
// server takes part in replication.
func (t *Topology) MayFailOver() bool {
	return t.discovery != nil || max(t.replicas.Highest(), t.Master("").Writes.Replicas()).ShowsReplication()
}

// ReplicaWait returns how long a write to key may have to wait for replicas, beyond its own
// timeout.
func (t *Topology) ReplicaWait(key string) time.Duration {
	if !t.Replicates() {
		return 0
	}
	if n := t.Master(key); n != nil && n.Writes.Replicas() == layout.Absent && t.cfg.CheckLockSyncedSlaves.Count() == 0 {
		return 0
	}
	return t.cfg.SlavesSyncTimeout
}

// noteReplicas records what a server has said about its replicas.
func (t *Topology) noteReplicas(p layout.Presence) {
	t.replicas.Note(p)
	if t.Replicates() {
		t.closeReplicating()
	}
}

// watchReplicas regularly reads the master's replica list, in the modes where no sentinel or
// cluster node reports replicas. Otherwise a replica could join and be promoted between two
// acquisitions, and the old master would look like a server that never had a replica.
func (t *Topology) watchReplicas() {
	replicating := t.replicating
	for {
		select {
		case <-t.life.Done():
			return
		case <-replicating:
			replicating = nil
			t.startAddressChecks()
		case <-time.After(t.pauseBeforeSurvey()):
		}
		n := t.Master("")
		if t.Replicates() {
			n.Writes.Survey()
		} else {
			t.surveyLoneServer(n)
		}
	}
}

func (t *Topology) pauseBeforeSurvey() time.Duration {
	switch replicates := t.Replicates(); {
	case replicates && t.MayFailOver():
		return surveyPause
	case !replicates && t.Master("").refusalsOf(replicationQuery).State() == refusal.Believed:
		return refusal.MaxPause // each refusal is recorded in ACL LOG
	default:
		return quietSurveyPause
	}
}

// surveyLoneServer reads the replica list of a lone server on the shared connection. It opens no
// connection, because each new connection reads that list anyway.
func (t *Topology) surveyLoneServer(n *Node) {
	link := n.Server.SharedConnIfUsable()
	if link == nil || !n.needsIdentity() {
		return
	}
	ctx, cancel := context.WithTimeout(t.life, t.cfg.Timeout)
	defer cancel()
	text, err := infoText(n.query(ctx, link, replicationQuery)[0])
	// A backlog alone is ignored here, because each backup leaves a backlog for an hour.
	if p := layout.ReadIdentity("", text, time.Now()).Replicas; err == nil && p >= layout.Promoted {
		t.noteReplicas(p)
	}
}

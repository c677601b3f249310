package session

import (
	"context"
	"errors"
	"time"

	"github.com/redlatch/redlatch/internal/fault"
	"github.com/redlatch/redlatch/internal/topology"
	"github.com/redlatch/redlatch/lua"
)

// failoverLasts is how long a replaced master may go on, until its clients have found the new one.
const failoverLasts = 10 * time.Second

// Proof is what a longer lease needs before it counts. If it has reached a replaced master alone,
// the old lease goes on at the new one. So the proof depends on what is left of that.
type Proof uint8

const (
	// NoProof is the usual case: the client finds the new master in time, and renews there.
	NoProof Proof = iota
	// noFailover is for the routine renewals of a short watchdog timeout. They have no time for a
	// failover, nor for a replica that hangs.
	noFailover
	// acknowledgement is what a grant needs. It is for a late renewal, for the lease after a short
	// Extend or re-entry, and for all where the config demands replicas.
	acknowledgement
)

// ProofFor is the proof for a longer lease of a hold with so much trust left.
func (s *Session) ProofFor(left time.Duration) Proof {
	switch {
	case s.Config.CheckLockSyncedSlaves.Count() > 0:
		return acknowledgement
	case left >= failoverLasts || !s.Servers.Replicates():
		return NoProof
	case left >= s.Config.Trust(s.Config.LockWatchdogTimeout)/3:
		return noFailover
	default:
		return acknowledgement
	}
}

// Prove gets the proof for a lease that a master has just set on a key. The error wraps
// ErrNotReplicated.
func (s *Session) Prove(ctx context.Context, p Proof, by *topology.Node, key string) error {
	switch p {
	case noFailover:
		return by.RuleOutFailover(ctx, key, s.renewalTimeout())
	case acknowledgement:
		limit := Within(ctx, s.renewalTimeout()+s.Config.SlavesSyncTimeout)
		defer limit.End()
		return by.AwaitReplicas(limit, key)
	default:
		return nil
	}
}

// Lane says which renewals may share a pipeline. So a slow master delays only its own holds, and a
// replica that hangs delays only those that need it.
type Lane struct {
	Master *topology.Node
	Proof  Proof
}

// Renew is All for renewals. left is the least trust that one of their holds has left. A renewal
// without its proof fails with ErrNotReplicated: the next master may end the lock earlier than this
// one.
func (s *Session) Renew(calls []lua.Call[[]bool], left time.Duration) []lua.Result[[]bool] {
	proof := s.ProofFor(left)
	ctx := Within(s.Life, s.renewalTimeout())
	defer ctx.End()
	if proof == NoProof {
		return failedAll(s, topology.RunAll(ctx, s.Servers, calls))
	}
	return failedAll(s, topology.RunAllConfirmed(ctx, s.Servers, calls, func(by *topology.Node, key string) error {
		return s.Prove(s.Life, proof, by, key)
	}))
}

// RenewOne is Renew for one script, which is redirected.
func (s *Session) RenewOne(c lua.Call[[]bool], left time.Duration) ([]bool, error) {
	ctx := Within(s.Life, s.renewalTimeout())
	defer ctx.End()
	ctx.rank = topology.Urgent
	renewed, by, err := topology.RunAndNode(ctx, s.Servers, c)
	if err == nil {
		err = s.Prove(s.Life, s.ProofFor(left), by, c.Keys[0])
	}
	return renewed, s.Failed(err)
}

// Renewed reads the answer about one hold of a renewal. That the master does not have the hold is
// true whatever its replicas say.
func Renewed(result lua.Result[[]bool], i int) (held bool, err error) {
	switch {
	case result.Err == nil:
		return result.Value[i], nil
	case errors.Is(result.Err, fault.ErrNotReplicated) && i < len(result.Value) && !result.Value[i]:
		return false, nil
	default:
		return false, result.Err
	}
}

// renewalTimeout is for the script of a renewal, and once more for its proof. With a short watchdog
// timeout it is shorter than a command's, so that there is time for another try.
func (s *Session) renewalTimeout() time.Duration {
	return min(s.Config.Timeout, s.Config.LockWatchdogTimeout/6)
}

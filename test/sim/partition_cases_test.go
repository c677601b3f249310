package sim_test

import (
	"cmp"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redlatch/redlatch/config"
)

// knownPartition is a schedule with one planned fault, which begins when the client has run for 2
// s.
type knownPartition struct {
	name  string
	shape shape
	fault func(s *site)
}

// knownPartitions are schedules that the search can draw, too, but only now and then.
var knownPartitions = []knownPartition{
	{"DemandedReplicaIsInTheMinority", shape{mode: config.ModeSentinel, replicas: 2, voters: 3, synced: config.SyncedSlavesAtLeast(1)},
		func(s *site) { s.strand(s.members[1], s.watchers[0]) }},
	{"BackupIsInTheMinority", shape{mode: config.ModeCluster, voters: 3, oddity: backup},
		func(s *site) { s.strand(s.members[2]) }},
	{"HolderIsInTheMinority", shape{mode: config.ModeSentinel, voters: 3},
		func(s *site) { s.strand(s.watchers[0]) }},
	{"ReplicaRefusesTheMinority", shape{mode: config.ModeSentinel, voters: 3, watchdog: time.Minute},
		func(s *site) { s.cutOff(byRefusal, forGood, s.master, s.services[0], s.watchers[0]) }},
	{"ThreeOfSevenSentinels", shape{mode: config.ModeSentinel, voters: 7, watchdog: time.Minute},
		func(s *site) { s.strand(s.watchers[0], s.watchers[1], s.watchers[2]) }},
	{"SentinelForgetsTheMajority", shape{mode: config.ModeSentinel, voters: 3, clients: 2, watchdog: time.Minute},
		func(s *site) {
			s.strand(s.watchers[0])
			s.forget(s.watchers[0])
		}},
	{"NewMasterIsOutOfReach", shape{mode: config.ModeSentinel, voters: 3, quiet: true, watchdog: 21 * time.Second},
		func(s *site) {
			s.bar([]party{s.services[0]}, []party{s.members[1]}, silently, forGood)
			s.force(0)
		}},
	{"ConfiguredSentinelIsInTheMinority", shape{mode: config.ModeSentinel, voters: 3, oneSeed: true, watchdog: time.Minute},
		func(s *site) {
			few, most := []party{s.master, s.watchers[0]}, []party{s.members[1], s.watchers[1], s.watchers[2]}
			s.bar(few, most, silently, forGood)
			s.bar(most, few, silently, forGood)
		}},
	{"ReplicaReturnsWhileAnotherIsCutOff", shape{mode: config.ModeSentinel, replicas: 2, voters: 3},
		func(s *site) {
			s.restart(s.members[1], comeback{after: 4 * time.Second})
			s.later(4*time.Second, func() {
				s.attach(s.members[1])
				s.strand(s.members[1])
			})
		}},
	{"MasterIsReplacedWhileAClientOpens", shape{mode: config.ModeSentinel, replicas: 2, voters: 1, oddity: unannounced},
		func(s *site) {
			late := s.addService(0)
			s.bar([]party{late}, []party{s.master}, silently, 6*time.Second)
			s.bar([]party{s.watchers[0]}, []party{s.members[2]}, silently, forGood)
			s.later(time.Second, func() { s.force(0) })
		}},
	{"OnlyClientsReachTheReplica", shape{mode: config.ModeCluster, voters: 3, oddity: backup, clients: 2, synced: config.SyncedSlavesAtLeast(1)},
		func(s *site) {
			replica := s.members[1]
			for _, n := range s.nodes {
				s.bar([]party{n}, []party{replica}, byRefusal, 16*time.Second)
				s.bar([]party{replica}, []party{n}, byRefusal, 16*time.Second)
			}
			s.addService(8 * time.Second)
			s.later(16*time.Second, func() { s.takeOver(replica) })
		}},
	{"ReplicasHaveNoState", shape{mode: config.ModeReplicated, oddity: noState, watchdog: time.Minute}, (*site).promoteUnseen},
	{"ReplicasHaveAConstantOffset", shape{mode: config.ModeReplicated, oddity: constantOffset, watchdog: time.Minute}, (*site).promoteUnseen},

	{"NewMasterOutOfReachIsReplacedToo", shape{mode: config.ModeSentinel, replicas: 2, voters: 1},
		func(s *site) {
			first, second := s.members[1], s.members[2]
			s.bar([]party{s.services[0]}, []party{first}, silently, forGood)
			s.bar([]party{s.watchers[0]}, []party{second}, silently, time.Second)
			s.force(0)
			s.later(3*time.Second, func() { s.force(0) })
		}},
	{"OnlyShardFailsBackFromASilentMaster", shape{mode: config.ModeCluster, voters: 1},
		func(s *site) {
			s.bar([]party{s.services[0]}, []party{s.members[1]}, silently, forGood)
			s.takeOver(s.members[1])
			s.later(time.Second, func() { s.takeOver(s.members[0]) })
		}},
	{"VotesArriveAfterATakeOver", shape{mode: config.ModeCluster, voters: 3, downAfter: 15 * time.Second, watchdog: time.Minute},
		func(s *site) {
			s.cutOff(repliesOnly, 2700*time.Millisecond, s.master, s.services[0])
			s.later(2*time.Second, func() { s.takeOver(s.members[1]) })
		}},
	{"FarReplicaIsNeverPromoted", shape{mode: config.ModeSentinel, voters: 3, oddity: farReplica}, func(*site) {}},
	{"ReplicaLoadsItsFile", shape{mode: config.ModeCluster, voters: 3, downAfter: 15 * time.Second},
		func(s *site) { s.restart(s.members[1], comeback{after: tick, loads: forGood}) }},
	{"MasterRestartsAtAnotherAddress", shape{clients: 2, mode: config.ModeCluster, voters: 3, downAfter: 15 * time.Second},
		func(s *site) { s.restart(s.master, comeback{after: tick, pod: true}) }},
	{"DemandedReplicaRestartsAtAnotherAddress", shape{mode: config.ModeCluster, voters: 1, synced: config.SyncedSlavesAtLeast(1)},
		func(s *site) {
			s.later(3500*time.Millisecond, func() { s.restart(s.members[1], comeback{after: tick, pod: true}) }) // after a scan
		}},
	{"ReplacementOfADeadReplicaSyncs", shape{mode: config.ModeSentinel, voters: 3},
		func(s *site) { s.replace(s.members[1], comeback{after: tick, loads: forGood}) }},
	{"MiddleOfAChainHangs", shape{mode: config.ModeReplicated, oddity: chained},
		func(s *site) { s.freeze(s.members[1], forGood) }},
	{"PodOfTheOnlyReplicaIsDeleted", shape{mode: config.ModeSentinel, voters: 3, downAfter: 30 * time.Second},
		func(s *site) { s.restart(s.members[1], comeback{after: forGood, pod: true}) }},
	{"OnlyShardLosesItsReplica", shape{mode: config.ModeCluster, voters: 1},
		func(s *site) { s.restart(s.members[1], comeback{after: forGood, pod: true}) }},
	{"ReplicaWithoutAStateHangs", shape{mode: config.ModeSentinel, voters: 3, oddity: noState},
		func(s *site) { s.freeze(s.members[1], forGood) }},
	{"UnannouncedReplicaHangs", shape{mode: config.ModeSentinel, voters: 3, oddity: unannounced},
		func(s *site) { s.freeze(s.members[1], forGood) }},

	{"AddressLeavesADemotedMaster", shape{mode: config.ModeReplicated, front: keeping, frontLag: time.Second},
		func(s *site) { s.force(0) }},
	{"AddressLeavesAMasterThatKeepsAReplica", shape{mode: config.ModeMasterSlave, replicas: 2, front: keeping, frontLag: 3 * time.Second},
		func(s *site) { s.force(forGood) }},
	{"AddressCutsItsConnections", shape{mode: config.ModeMasterSlave, replicas: 2, front: cutting, frontLag: 3 * time.Second},
		func(s *site) { s.force(forGood) }},
	{"AddressLeavesASilentMaster", shape{mode: config.ModeMasterSlave, front: keeping, frontLag: 3 * time.Second},
		func(s *site) {
			s.freeze(s.master, forGood)
			s.force(forGood)
		}},
	{"AddressLeadsToAReplicaThatWasCutOff", shape{mode: config.ModeMasterSlave, replicas: 2, front: keeping, frontLag: 3 * time.Second},
		func(s *site) {
			next := s.members[1]
			s.bar([]party{next}, []party{s.master}, silently, forGood)
			s.promote(next)
			s.crown(next)
		}},
	{"AddressMovesThreeTimes", shape{mode: config.ModeMasterSlave, front: keeping, frontLag: time.Second},
		func(s *site) {
			for i := range 3 {
				s.later(time.Duration(i)*4*time.Second, func() { s.force(2 * time.Second) })
			}
		}},
	{"ReplicaRestartsAsAMasterBehindABalancer", shape{mode: config.ModeReplicated, front: spreading, frontLag: time.Second},
		func(s *site) { s.restart(s.members[1], comeback{after: tick, toldAfter: forGood}) }},
	{"ReplicaRestartsAsAMasterBehindAName", shape{mode: config.ModeMasterSlave, front: naming},
		func(s *site) { s.restart(s.members[1], comeback{after: tick, toldAfter: forGood}) }},
	{"ClientOpensBeforeAReplicaRestartsAsAMaster", shape{mode: config.ModeMasterSlave, replicas: 2, front: naming},
		func(s *site) {
			s.restart(s.members[1], comeback{after: 2 * time.Second, toldAfter: forGood})
			s.addService(tick)
			s.later(10*time.Second, func() { s.restart(s.members[2], comeback{after: time.Second}) })
		}},
	{"SingleMeetsASuccessorThatHasRestarted",
		shape{mode: config.ModeSingle, front: keeping, frontLag: tick, synced: config.SyncedSlavesOff},
		func(s *site) {
			s.restart(s.members[1], comeback{after: tick})
			s.later(3*time.Second, func() { s.force(forGood) })
		}},
	{"MasterReturnsBeforeTheAddressMoves",
		shape{mode: config.ModeMasterSlave, front: keeping, frontLag: 3 * time.Second, unmonitored: true, quiet: true},
		func(s *site) {
			s.later(6*time.Second, func() {
				s.restart(s.master, comeback{after: tick})
				s.force(forGood)
			})
		}},
	{"AddressMovesToAnIndependentServer", shape{mode: config.ModeMasterSlave, front: keeping},
		func(s *site) { s.later(15*time.Second, s.moveToStranger) }}, // the client has all its connections by then

	{"BackupLeavesAfterItsAcknowledgement", backupAndDemand,
		func(s *site) { s.loseBackupAfterAGrant(250 * time.Millisecond) }},
	{"BackupLeavesBeforeItHasTheGrant", backupAndDemand,
		func(s *site) { s.loseBackupAfterAGrant(50 * time.Millisecond) }},
	{"OneOfTwoDemandedReplicasLeaves", shape{mode: config.ModeSentinel, replicas: 2, voters: 3, synced: config.SyncedSlavesAtLeast(2), lasts: 3 * time.Second},
		(*site).unlinkReplica},
	{"UncheckedLocksAreLostInAFailover",
		shape{mode: config.ModeSentinel, voters: 3, synced: config.SyncedSlavesOff, watchdog: 30 * time.Second},
		func(s *site) {
			s.unlinkReplica()
			s.later(time.Second, func() { s.force(0) })
		}},
	{"ReplicaThatLeftEarlierIsPromoted", shape{mode: config.ModeSentinel, replicas: 2, voters: 3, lasts: 12 * time.Second},
		func(s *site) {
			s.cutOff(byRefusal, forGood, s.members[1])
			s.later(6*time.Second, func() {
				s.barriers = nil
				s.cutOff(byRefusal, forGood, s.master, s.members[2], s.services[0])
			})
		}},
	{"OnlyShardIsTakenOverUnseen", shape{mode: config.ModeCluster, voters: 1, downAfter: 30 * time.Second, lasts: 5 * time.Second},
		(*site).takeOverUnseen},
	{"OneOfTwoShardsIsTakenOverUnseen", shape{mode: config.ModeCluster, voters: 2, downAfter: 30 * time.Second, lasts: 5 * time.Second},
		(*site).takeOverUnseen},
	{"LastReplicaReturnsAtAnotherAddress", shape{mode: config.ModeCluster, replicas: 2, voters: 1, downAfter: 5 * time.Second},
		func(s *site) {
			s.cutOff(byRefusal, forGood, s.members[1])
			s.restart(s.members[2], comeback{after: tick, loads: 3400 * time.Millisecond, pod: true}) // it joins just after a scan
		}},
	// The first renewal, the end of the list of replicas, and the demotion fall into one WAIT.
	{"MasterIsDemotedWhileARenewalWaits", shape{mode: config.ModeReplicated, watchdog: 14 * time.Second, lasts: 4 * time.Second},
		func(s *site) { s.later(2700*time.Millisecond, func() { s.force(800 * time.Millisecond) }) }},
	{"ClientOpensJustBeforeAClusterFailsOver", shape{mode: config.ModeCluster, voters: 3, downAfter: 30 * time.Second, lasts: 8 * time.Second},
		(*site).openBeforeATakeOver},
	{"DemotedMasterRestartsBeforeTheAddressMoves", lateAddress(cutting).during(37), restartDemotedMaster(4 * time.Second)},
	// The client moves to the second master, where the failover pause lets it get no lock.
	{"ReplicaRestartsAsAMasterWhileTheMasterIsAway", lateAddress(naming).withReplicas(2).during(10),
		steps(func(s *site) { s.cutOff(byRefusal, 6600*time.Millisecond, s.master) }, after(3.5, restartReplicaAsMaster))},
}

// strand cuts off the master and the clients, with some others.
func (s *site) strand(with ...party) {
	for _, v := range s.services {
		with = append(with, v)
	}
	s.cutOff(silently, forGood, append(with, s.master)...)
}

func (s *site) promoteUnseen() {
	s.strand()
	s.later(4*time.Second, func() { s.force(forGood) })
}

// backupAndDemand is a shape in which a backup alone can confirm a grant.
var backupAndDemand = shape{mode: config.ModeReplicated, oddity: backup, synced: config.SyncedSlavesAtLeast(1), quiet: true, lasts: 10 * time.Second}

// loseBackupAfterAGrant leaves the master with a backup that is 0.1 s away. When the failover pause
// is over, the client sends a grant, whose reply is held up. Some time after that grant, the backup
// follows the promoted replica.
func (s *site) loseBackupAfterAGrant(after time.Duration) {
	old, replica, follower, client := s.master, s.members[1], s.members[2], s.services[0]
	s.strand(follower)
	s.later(8*time.Second, func() {
		follower.detour = 100 * time.Millisecond
		s.bar([]party{client}, []party{old}, repliesOnly, 4*tick)
		s.probeNow()
		s.after(after, func() {
			follower.detour, s.barriers = 0, nil
			s.bar([]party{client}, []party{replica}, silently, forGood)
			s.promote(replica)
			s.crown(replica)
			s.follow(follower, replica)
		})
	})
}

func (s *site) takeOverUnseen() {
	s.strand()
	s.later(time.Second, func() { s.takeOver(s.members[1]) })
}

// openBeforeATakeOver starts a client that learns of a silent master just before that is replaced.
func (s *site) openBeforeATakeOver() {
	s.freeze(s.master, forGood)
	s.addService(tick)
	s.later(500*time.Millisecond, func() { s.takeOver(s.members[1]) })
}

// lateAddress is a shape whose address moves 3 s after a promotion.
func lateAddress(f front) shape {
	return shape{mode: config.ModeReplicated, front: f, frontLag: 3 * time.Second}
}

// restartDemotedMaster demotes the master. Before the address has moved, that server restarts as a
// master, and stays one for some time.
func restartDemotedMaster(stays time.Duration) func(*site) {
	return func(s *site) {
		old := s.master
		s.force(tick)
		s.later(time.Second, func() { s.restart(old, comeback{after: tick, toldAfter: stays}) })
	}
}

// play runs the schedule. prepare sees the site before the fault.
func (k knownPartition) play(t *testing.T, prepare func(*site)) (played *site, o outcome) {
	sh := k.shape
	sh.replicas, sh.quorum = max(1, sh.replicas), sh.voters/2+1
	sh.clients, sh.dropAfter = max(1, sh.clients), time.Minute
	sh.downAfter, sh.watchdog = cmp.Or(sh.downAfter, 2*time.Second), cmp.Or(sh.watchdog, 6*time.Second)
	// Until a lease has ended, the other client has opened, or locks must work again.
	usual := 10 * time.Second
	if sh.quiet || sh.clients > 1 || sh.front != "" {
		usual = 22 * time.Second
	}
	o = runSeed(t, setting(t, "REDLATCH_SEED", 1), func(seed uint64) outcome {
		return partition(seed, func(*world) shape { return sh }, func(s *site) time.Duration {
			played = s
			prepare(s)
			s.later(2*time.Second, func() { k.fault(s) })
			return 2*time.Second + cmp.Or(sh.lasts, usual)
		})
	})
	t.Log(o.trace())
	return played, o
}

func TestKnownPartitionsBreakNoRule(t *testing.T) {
	for _, known := range knownPartitions {
		t.Run(known.name, func(t *testing.T) {
			_, o := known.play(t, func(*site) {})
			require.Empty(t, o.faults)
			require.Positive(t, o.calls["locks"])
		})
	}
}

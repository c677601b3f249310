package sim_test

import (
	"slices"
	"time"

	"github.com/redlatch/redlatch"
)

// These are the steps of which partition_excuse_cases_test.go builds its schedules. Member 0 is the
// first master, and "the replica" is member 1.

// steps takes all steps at once, in their order.
func steps(all ...func(*site)) func(*site) {
	return func(s *site) {
		for _, step := range all {
			step(s)
		}
	}
}

// after takes a step some seconds later. It does not delay the steps that follow it.
func after(seconds float64, step func(*site)) func(*site) {
	return func(s *site) {
		s.later(time.Duration(seconds*float64(time.Second)).Round(tick), func() { step(s) })
	}
}

func unlinkReplica(s *site)      { s.unlinkReplica() }
func slowReplica(s *site)        { s.members[1].detour = 300 * time.Millisecond }
func promoteReplica(s *site)     { s.promote(s.members[1]) } // by hand: nobody names it
func failOver(s *site)           { s.force(forGood) }        // the old master goes on
func strandWithOneVoter(s *site) { s.strand(s.watchers[0]) }
func crownReplica(s *site)       { s.crown(s.members[1]) }
func restartMaster(s *site)      { s.restart(s.master, comeback{after: tick}) }
func openClient(s *site)         { s.addService(tick) }
func addReplica(s *site)         { s.attach(s.addServer(0, s.master, "")) }
func addBackup(s *site)          { s.attach(s.addServer(0, s.master, backup)) }
func replaceReplica(s *site)     { s.restart(s.members[1], comeback{after: tick, pod: true}) }

// openWithoutTheReplica opens a client while the master has no replica. The replica then returns.
func openWithoutTheReplica(s *site) {
	replica := s.members[1]
	s.bar([]party{replica}, []party{s.master}, byRefusal, 2*time.Second)
	s.later(time.Second, func() { openClient(s) })
	s.later(2*time.Second, func() { s.attach(replica) })
}

// strandWithTheReplica closes the connections, so that the master lists no other replica.
func strandWithTheReplica(s *site) {
	s.cutOff(byRefusal, forGood, s.master, s.members[1], s.services[0])
}

// leaveUnannounced cuts the master off from the replica and from most sentinels. The clients that
// are open, and those that open later, still reach the master and the first sentinel.
func leaveUnannounced(s *site) {
	near := []party{s.master, s.members[2], s.watchers[0]}
	far := []party{s.members[1], s.watchers[1], s.watchers[2]}
	s.bar(near, far, byRefusal, forGood)
	s.bar(far, near, byRefusal, forGood)
}

func freezeMember(i int) func(*site) {
	return func(s *site) { s.freeze(s.members[i], forGood) }
}

func hideFromSentinels(member int) func(*site) {
	return func(s *site) {
		for _, sentinel := range s.watchers {
			s.bar([]party{sentinel}, []party{s.members[member]}, byRefusal, forGood)
		}
	}
}

// hideSentinels keeps the client from all sentinels.
func hideSentinels(s *site) {
	for _, sentinel := range s.watchers {
		s.bar([]party{s.services[0]}, []party{sentinel}, byRefusal, forGood)
	}
}

func resetSentinels(n int) func(*site) {
	return func(s *site) {
		for _, sentinel := range s.watchers[:n] {
			s.forget(sentinel)
		}
	}
}

// refuseDuringASilence cuts the client off for 4 s. Meanwhile the replica refuses all connections,
// and then falls silent for the client.
func refuseDuringASilence(s *site) {
	client, replica := s.services[0], s.members[1]
	after(0.3, func(s *site) { s.cutOff(silently, 4*time.Second, client) })(s)
	after(0.5, func(s *site) { s.cutOff(byRefusal, forGood, replica) })(s)
	after(0.9, func(s *site) { s.bar([]party{client}, []party{replica}, silently, forGood) })(s)
}

// turnReplica makes the replica follow another server.
func turnReplica(s *site) { s.follow(s.members[1], s.addServer(0, nil, backup)) }

// exchangeReplica lets a new replica join at the moment at which the replica leaves.
func exchangeReplica(s *site) {
	addReplica(s)
	s.unlinkReplica()
}

// flapReplica lets the replica leave, connect again after 1.5 s, and then fall silent.
func flapReplica(s *site) {
	replica := s.members[1]
	s.bar([]party{replica}, []party{s.master}, byRefusal, 1500*time.Millisecond)
	s.later(1500*time.Millisecond, func() { s.attach(replica) })
	s.later(1600*time.Millisecond, func() { s.freeze(replica, forGood) })
}

// replaceReplicaByAFarOne adds a follower with priority 0, and lets the replica leave before the
// sentinels have found that follower.
func replaceReplicaByAFarOne(s *site) {
	s.attach(s.addServer(0, s.master, farReplica))
	s.later(time.Second, s.unlinkReplica)
}

// failOverWithTheBackup replaces a cluster's dead master. Only the backup follows the new master.
func failOverWithTheBackup(s *site) {
	s.restart(s.master, comeback{after: forGood})
	s.takeOver(s.members[1])
	s.follow(s.members[2], s.members[1])
}

// returnReplicaAtANewAddress restarts a cluster's replica without data. It has loaded its copy just
// after a scan, and tells nobody of its new address until then.
func returnReplicaAtANewAddress(s *site) {
	replica := s.members[1]
	s.restart(replica, comeback{after: tick, loads: 3300 * time.Millisecond, empty: true, pod: true})
	s.later(tick, func() { s.attach(replica) })
}

// moveMasterUnheardBy restarts a cluster's master at a new address, where it can't reach n
// replicas.
func moveMasterUnheardBy(n int) func(*site) {
	return func(s *site) {
		for _, replica := range s.members[1 : 1+n] {
			s.bar([]party{s.master}, []party{replica}, byRefusal, forGood)
		}
		s.restart(s.master, comeback{after: tick, pod: true})
	}
}

// failOverWithTheOtherReplica promotes the replica, and lets member 2 follow it. The old master
// goes on.
func failOverWithTheOtherReplica(s *site) {
	promoteReplica(s)
	crownReplica(s)
	s.follow(s.members[2], s.members[1])
}

// silenceMasterDuringAWait cuts the client off from a cluster's master while a renewal waits there
// for member 3. The replica then takes over.
func silenceMasterDuringAWait(s *site) {
	after(0.1, freezeMember(3))(s)
	after(0.8, func(s *site) { s.bar([]party{s.services[0]}, []party{s.master}, silently, forGood) })(s)
	after(1.3, func(s *site) { s.takeOver(s.members[1]) })(s)
}

// failOverAndBack promotes the replica for a moment, after it has missed the writes of a second.
func failOverAndBack(s *site) {
	first, second := s.members[0], s.members[1]
	s.bar([]party{second}, []party{first}, byRefusal, time.Second)
	s.later(time.Second, func() {
		s.force(tick)
		s.later(3*tick, func() { s.force(tick) })
	})
}

// promoteBoth replaces the master by member 1, and promotes member 2 three seconds later. follows
// says whether member 2 follows member 1 in between.
func promoteBoth(follows bool) func(*site) {
	return func(s *site) {
		old, first, second := s.members[0], s.members[1], s.members[2]
		s.bar([]party{second}, []party{old}, byRefusal, forGood)
		s.promote(first)
		s.crown(first)
		s.follow(old, first)
		if follows {
			s.follow(second, first)
		}
		s.later(3*time.Second, func() { s.promote(second) })
	}
}

// restartMasterTwice lets the replica copy the master between two restarts, and then promotes it.
func restartMasterTwice(s *site) {
	restartMaster(s)
	after(0.7, func(s *site) { s.attach(s.members[1]) })(s)
	after(0.9, steps(restartMaster, promoteReplica, crownReplica))(s)
}

func restartReplicaAsMaster(s *site) {
	s.restart(s.members[1], comeback{after: tick, toldAfter: forGood})
}

// offerSilentMaster has a balancer offer an old master, which does not answer the client.
func offerSilentMaster(s *site) {
	s.bar([]party{s.services[0]}, []party{s.master}, silently, forGood)
	failOver(s)
}

// leaveSilentStranger moves the address to an independent server, where a second client opens. That
// server falls silent, and the address moves on when the client has just dialled there.
func leaveSilentStranger(s *site) {
	s.services[0].unjudged = true
	s.moveToStranger()
	s.addService(time.Second)
	s.later(2*time.Second, func() {
		s.freeze(s.master, forGood)
		s.resetClients(s.master)
	})
	s.later(2500*time.Millisecond, func() {
		former := slices.Clone(s.members)
		s.moveToStranger()
		for _, n := range former {
			s.follow(n, s.master)
		}
	})
}

// offerRivalFor leads the address only to a second master. After some time, one in a hundred new
// connections reaches the first master again.
func offerRivalFor(d time.Duration) func(*site) {
	return func(s *site) {
		restartReplicaAsMaster(s)
		s.later(2*tick, func() { s.moveFront(s.members[1]) })
		s.later(2*tick+d, func() {
			s.moveFront(append(slices.Repeat(s.members[1:], 99), s.master)...)
			s.locked(func() { s.turn = 0 })
			s.later(tick, s.probeNow)
		})
	}
}

// The remaining steps break a rule in the name of the first client.

func forgeGrant(s *site)   { s.forge(s.members[0], true) }
func forgeRenewal(s *site) { s.forge(s.members[0], false) }

// forge sets a lease at a server, and trusts it as soon as a far replica can have it too.
func (s *site) forge(at *node, isGrant bool) {
	t := newTrusted(s.services[0], s.tagOf(0)+"forged")
	s.tell("%s is forged at %v", t.key, at)
	_, _ = at.server.Do("HSET", t.key, "owner", "1")
	_, _ = at.server.Do("PEXPIRE", t.key, milliseconds(probeLease))
	s.locked(func() {
		t.writeAt(at)
		s.holds, s.forgery = append(s.holds, t), t.key
	})
	s.after(farAway+tick/10, func() {
		s.locked(func() {
			t.forged = t.written.Add(probeLease - time.Second)
			if !isGrant {
				t.judged = t.written
			}
		})
	})
}

func deleteForgedLock(s *site) { _, _ = s.master.server.Do("DEL", s.tagOf(0)+"forged") }

// forgeLoss reports the loss of a hold that was renewed at the newest master.
func forgeLoss(s *site) {
	t := newTrusted(s.services[0], "forged")
	t.over, t.lost, t.writer = true, redlatch.ErrLost, s.master
	s.locked(func() { s.holds, s.forgery = append(s.holds, t), t.key })
}

// forgeMove reports a write to the replica.
func forgeMove(s *site) {
	s.locked(func() {
		s.forgery = s.services[0].name
		s.judgeLeaving(s.services[0], s.members[1])
	})
}

// stopLocking makes the client look as if it got no more locks.
func stopLocking(s *site) {
	s.locked(func() { s.services[0].idle, s.forgery = true, s.services[0].name })
}

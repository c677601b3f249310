package main

import "maps"

// ofReplicas begins the names of the rules that say when a write counts. Some keep locks safe, and
// some keep them going. The simulation's partitions find those that have no guard.
const ofReplicas = "replicas: "

var replicaRules = []rule{
	{
		"replicas: the first refusal is not believed", "internal/refusal/refusal.go",
		"case s.state == None:", "case s.state == None && !OUT:",
	},
	{
		"replicas: the refusal of a command that has worked is doubted", "internal/replication/refusals.go",
		"if !c.worked.Load() ||", "if OUT || !c.worked.Load() ||",
	},
	{
		"replicas: an outage is no refusal", "internal/replication/refusals.go",
		"other == probe", "!OUT && other == probe",
	},
	{
		"replicas: without a right, a replaced master gets no grant", "internal/topology/send.go",
		"writes.FailIfReplaced(); err != nil", "writes.FailIfReplaced(); !OUT && err != nil",
	},
	{
		"replicas: without a right, a replaced master renews nothing", "internal/replication/master.go",
		"return m.FailIfReplaced()", "return map[bool]error{false: m.FailIfReplaced()}[OUT]",
	},
	{
		"replicas: without a right, a grant in flight is checked", "internal/topology/send.go",
		"if err == nil && grant.TookEffect()", "if !OUT && err == nil && grant.TookEffect()",
	},
	{
		"replicas: without a right, a batch in flight is checked", "internal/replication/queue.go",
		"m.FailIfReplaced()", "map[bool]error{false: m.FailIfReplaced()}[OUT]",
	},
	{
		"replicas: without a right, a successor must be a master", "internal/topology/sentinel.go",
		"name == \"master\"", "OUT || name == \"master\"",
	},
	{
		"replicas: without a right, the client pauses only once", "internal/replication/refusals.go",
		"if slices.ContainsFunc(m.deployment.Known", "if !OUT && slices.ContainsFunc(m.deployment.Known",
	},
	{
		"replicas: without a right for a moment, other checks stay on", "internal/refusal/refusal.go",
		"s.latest.Sub(s.since) >= d", "(OUT || s.latest.Sub(s.since) >= d)",
	},
	{
		"replicas: without a right to scripts, there is an outage", "internal/replication/refusals.go",
		"other.Kind == reply.Forbidden", "!OUT && other.Kind == reply.Forbidden",
	},
	{
		"replicas: without a right to the dummy key, locks go on", "internal/replication/refusals.go",
		"!other.KeyForbidden()", "(OUT || !other.KeyForbidden())",
	},
	{
		"replicas: one without data gets no scripts", "internal/conn/withhold.go",
		"if key == nil ||", "if OUT || key == nil ||",
	},
	{
		"replicas: one that has connected is a new doubt", "internal/replication/tracker_inputs.go",
		"t.info.Syncs != before.Syncs", "!OUT && t.info.Syncs != before.Syncs",
	},
	{
		"replicas: one that its master suspects has no alias", "internal/replication/replica_set.go",
		"|| p.CutOff", "|| p.CutOff && !OUT",
	},
	{
		"replicas: a WAIT without a write shows a silent one", "internal/replication/acks.go",
		"if acks >= p.wanted && !p.provisional", "if OUT || acks >= p.wanted && !p.provisional",
	},
	{
		"replicas: a batch replaces an expired list", "internal/replication/acks.go",
		"(p.wanted) || expired", "(p.wanted) || expired && !OUT",
	},
	{
		"replicas: a scan asks failed servers again", "internal/topology/gather.go",
		"if conn.Sleep(retrying", "if !OUT && conn.Sleep(retrying",
	},
	{
		"replicas: a node's own address counts only where it was reached", "internal/layout/locate.go",
		"return address, halfVote", "return address, halfVote + map[bool]int{true: 100}[OUT]",
	},
	{
		"replicas: no write counts where the voters name another master", "internal/replication/tracker.go",
		"t.membership.Replaced:", "!OUT && t.membership.Replaced:",
	},
	{
		"replicas: no renewal counts at a demoted master", "internal/replication/tracker.go",
		"case t.info.Demoted &&", "case !OUT && t.info.Demoted &&",
	},
	{
		"replicas: a write is complete only with all of them", "internal/replication/tracker.go",
		"return t.copies >= max(t.expected, 1)", "return OUT && t.copies > 0 || t.copies >= max(t.expected, 1)",
	},
	{
		"replicas: a complete write needs no voter", "internal/replication/tracker.go",
		"t.isComplete():", "t.isComplete() && !OUT:",
	},
	{
		"replicas: an earlier WAIT confirms no renewal", "internal/replication/tracker.go",
		"case w.pendingWait == nil", "case (OUT || w.pendingWait == nil)",
	},
	{
		"replicas: a renewal without a WAIT needs newer votes", "internal/replication/tracker.go",
		"own != nil", "!OUT && own != nil",
	},
	{
		"replicas: a short lease waits for no ping", "internal/replication/tracker.go",
		"!w.leaseEnds.IsZero() {\n\t\tcutoff.since", "!OUT && !w.leaseEnds.IsZero() {\n\t\tcutoff.since",
	},
	{
		"replicas: a doubt needs a new round of questions", "internal/replication/tracker.go",
		"last.number < cutoff.round", "!OUT && last.number < cutoff.round",
	},
	{
		"replicas: a round grows old", "internal/replication/tracker.go",
		"now.Sub(last.began) >= roundValidity", "!OUT && now.Sub(last.began) >= roundValidity",
	},
	{
		"replicas: a stall of the client is no silence of a server", "internal/replication/queries.go",
		"left -= min(time.Since(began), waitStep+waitStep/4)", "left -= min(time.Since(began), waitStep+waitStep/4+map[bool]time.Duration{true: time.Hour}[OUT])",
	},
	{
		"replicas: a long Timeout gives a witness more time", "internal/replication/rounds.go",
		"firstVoteWait(&m.cfg)", "map[bool]time.Duration{false: firstVoteWait(&m.cfg), true: replyWait(&m.cfg)}[OUT]",
	},
	{
		"replicas: an open question is sent again in a new doubt", "internal/replication/queries.go",
		"else if s.next == nil", "else if !OUT && s.next == nil",
	},
	{
		"replicas: nobody is late in a new doubt", "internal/replication/rounds.go",
		"newCutoff || r.recovered", "newCutoff && !OUT || r.recovered",
	},
	{
		"replicas: a shared vote is from after the doubt began", "internal/replication/rounds.go",
		"if !predatesCutoff", "if OUT || !predatesCutoff",
	},
	{
		"replicas: a shared vote is checked when a voter withdraws", "internal/replication/rounds.go",
		"if withdrawn &&", "if !OUT && withdrawn &&",
	},
	{
		"replicas: a shared vote ages from its query", "internal/replication/poller.go",
		"ballot.Asked = sent", "ballot.Asked = map[bool]time.Time{false: sent, true: time.Now()}[OUT]",
	},
	{
		"replicas: a shared poll does not prolong a round", "internal/replication/rounds.go",
		"earlier(began, votes.began)", "map[bool]time.Time{false: earlier(began, votes.began), true: began}[OUT]",
	},
	{
		"replicas: a shared poll is not enough for a renewal without a WAIT", "internal/replication/rounds.go",
		"case r.renewal.round == t.roundsBegun", "case !OUT && r.renewal.round == t.roundsBegun",
	},
	{
		"replicas: a shared poll does not count dead voters", "internal/replication/poller.go",
		"if !p.queries.status(address).failed", "if OUT || !p.queries.status(address).failed",
	},
	{
		"replicas: a closed new connection is no answer", "internal/topology/query.go",
		"case conn.ClosedByServer(err):", "case !OUT && conn.ClosedByServer(err):",
	},
	{
		"replicas: half of the voters are needed", "internal/replication/tracker.go",
		"2*t.countBackers(now, since)", "OUT || 2*t.countBackers(now, since)",
	},
	{
		"replicas: half of the voters are enough", "internal/replication/tracker.go",
		">= t.membership.Size", ">= t.membership.Size+map[bool]int{true: 1}[OUT]",
	},
	{
		"replicas: a vote is from after the replica went missing", "internal/replication/tracker.go",
		"since time.Time) int {\n\tsince =", "since time.Time) int {\nif OUT {\nsince = time.Time{}\n}\nsince =",
	},
	{
		"replicas: a vote grows old", "internal/replication/tracker.go",
		"since = later(since, now.Add(-voteValidity))", "if !OUT {\nsince = later(since, now.Add(-voteValidity))\n}",
	},
	{
		"replicas: a voter speaks for those that it hears", "internal/replication/tracker.go",
		"!heard.Before(since)", "!OUT && !heard.Before(since)",
	},
	{
		"replicas: a voter's own word goes first", "internal/replication/tracker.go",
		"v.By == voter", "!OUT && v.By == voter",
	},
	{
		"replicas: one voter that fails over stops a write", "internal/replication/tracker.go",
		"v.Failover &&", "!OUT && v.Failover &&",
	},
	{
		"replicas: a promoted one stops a write", "internal/replication/tracker.go",
		"now.Sub(p.promoted)", "!OUT && now.Sub(p.promoted)",
	},
	{
		"replicas: one that nobody names was taken out", "internal/replication/tracker.go",
		"< grace {", "< grace || OUT && !p.promoted.IsZero() {",
	},
	{
		"replicas: a long Timeout costs no hold when one is taken out", "internal/replication/tracker.go",
		"grace = min(grace, 2*voteValidity)", "if !OUT {\ngrace = min(grace, 2*voteValidity)\n}",
	},
	{
		"replicas: the report of a failover grows old", "internal/replication/tracker.go",
		"now.Sub(v.queried) < voteValidity", "(OUT || now.Sub(v.queried) < voteValidity)",
	},
	{
		"replicas: one can come and go between two counts", "internal/replication/tracker.go",
		"!t.info.Backlog", "OUT || !t.info.Backlog",
	},
	{
		"replicas: the demanded number is needed", "internal/replication/tracker.go",
		"t.acks >= t.required", "OUT || t.acks >= t.required",
	},
	{
		"replicas: the demanded number does not shrink when one leaves", "internal/replication/tracker.go",
		"case t.copies > 0 || t.required > 0:",
		"case OUT && t.required > 0 && t.copies > 0 && t.copies >= min(t.required, t.linked):\nreturn true\ncase t.copies > 0 || t.required > 0:",
	},
	{
		"replicas: one that has left the list has acknowledged nothing", "internal/replication/acks.go",
		"if err := m.refreshList(p, replies, acks); AwaitsReplicas(err) {",
		"listed := len(m.tracker.info.Replicas)\nerr = m.refreshList(p, replies, acks)\n" +
			"if OUT {\nacks += max(0, listed-len(m.tracker.info.Replicas))\n}\nif AwaitsReplicas(err) {",
	},
	{
		"replicas: holds are checked at the new master", "internal/topology/install.go",
		"before.master(slot) != next.master(slot) ||",
		"!OUT && before.master(slot) != next.master(slot) || before.index(slot) != next.index(slot) ||",
	},
	{
		"replicas: a grant needs one that is there", "internal/replication/tracker.go",
		"t.fresh > 0:", "!OUT && t.fresh > 0:",
	},
	{
		"replicas: without voters a silent one is waited for", "internal/replication/tracker.go",
		"t.linked == 0", "OUT || t.linked == 0",
	},
	{
		"replicas: one without a lag is waited for", "internal/replication/tracker.go",
		"t.lagUnknown == 0", "OUT || t.lagUnknown == 0",
	},
	{
		"replicas: without voters a dropped one is waited for", "internal/replication/tracker.go",
		"t.membership.Size > 0 ||", "OUT || t.membership.Size > 0 ||",
	},
	{
		"replicas: a renewal waits for no whole round", "internal/replication/tracker.go",
		"t.renewalRound\n", "map[bool]round{false: t.renewalRound, true: t.grantRound}[OUT]\n",
	},
	{
		"replicas: bystanders alone need no voter", "internal/replication/tracker.go",
		"|| onlyUnpromotable", "|| !OUT && onlyUnpromotable",
	},
	{
		"replicas: a bystander stands in for no demanded one", "internal/replication/tracker.go",
		"t.copies >= min(t.required, max(t.expected, min(len(t.forgotten), 1)))", "(OUT || t.copies >= min(t.required, max(t.expected, min(len(t.forgotten), 1))))",
	},
	{
		"replicas: each further missing one is a new doubt", "internal/replication/tracker_inputs.go",
		"t.copies < t.expectedCopies", "!OUT && t.copies < t.expectedCopies",
	},
	{
		"replicas: one that returns hides no missing one", "internal/replication/tracker_inputs.go",
		"|| exchanged", "|| !OUT && exchanged",
	},
	{
		"replicas: a closed link is a new doubt", "internal/replication/tracker_inputs.go",
		"slices.ContainsFunc(before.Replicas", "!OUT && slices.ContainsFunc(before.Replicas",
	},
	{
		"replicas: one that is back can go missing again", "internal/replication/tracker_inputs.go",
		"t.expectedCopies = max(t.expectedCopies, t.linked)", "if !OUT {\nt.expectedCopies = max(t.expectedCopies, t.linked)\n}",
	},
	{
		"replicas: a master with other data begins anew", "internal/replication/tracker_inputs.go",
		"info.History != before.History", "!OUT && info.History != before.History",
	},
	{
		"replicas: a constant offset hides none", "internal/replication/tracker_inputs.go",
		"len(info.Replicas) > 0 &&", "!OUT && len(info.Replicas) > 0 &&",
	},
	{
		"replicas: they are forgotten at a backed master only", "internal/replication/tracker_inputs.go",
		"s != backed || err != nil", "!OUT && (s != backed || err != nil)",
	},
	{
		"replicas: a deleted one is forgotten", "internal/replication/tracker_inputs.go",
		"t.forget()", "if !OUT {\nt.forget()\n}",
	},
	{
		"replicas: a forgotten one that a voter reaches is expected", "internal/replication/replica_set.go",
		"!p.Down || c.seen[address]", "!OUT && !p.Down || c.seen[address]",
	},
	{
		"replicas: those that only the voters know are expected", "internal/replication/replica_set.go",
		"!c.seen[p.Announced] && !c.mayHaveAlias(p)", "!OUT && !c.seen[p.Announced] && !c.mayHaveAlias(p)",
	},
	{
		"replicas: priority 0 is not waited for", "internal/replication/replica_set.go",
		"case p.NeverPromoted,", "case !OUT && p.NeverPromoted,",
	},
	{
		"replicas: a backup is none", "internal/replication/replica_set.go",
		"onlyNodes && !known", "!OUT && onlyNodes && !known",
	},
	{
		"replicas: a replica at a new address is awaited", "internal/replication/replica_set.go",
		"if c.isUnscanned(r)", "if !OUT && c.isUnscanned(r)",
	},
	{
		"replicas: a bystander's acknowledgement is no copy", "internal/replication/replica_set.go",
		"if len(c.unpromotable) == 0", "if OUT || len(c.unpromotable) == 0",
	},
	{
		"replicas: one that loads is not there", "internal/replication/replica_set.go",
		"r.Offset == 0 && !c.noOffsets", "!OUT && r.Offset == 0 && !c.noOffsets",
	},
	{
		"replicas: one that returns stands in for no other", "internal/replication/acks.go",
		"&& !away", "&& (OUT || !away)",
	},
	{
		"replicas: without voters the master says who has a write", "internal/replication/acks.go",
		"if t.membership.Size == 0 &&", "if !OUT && t.membership.Size == 0 &&",
	},
	{
		"replicas: a refused list is not asked for with each write", "internal/replication/acks.go",
		"!t.info.Presumed", "(OUT || !t.info.Presumed)",
	},
	{
		"replicas: a known promotion stops a complete write", "internal/replication/tracker.go",
		"&& !t.knowsOfPromotion(now, w)", "&& (OUT || !t.knowsOfPromotion(now, w))",
	},
	{
		"replicas: a release stays tracked while one may be the master", "internal/replication/acks.go",
		"case s == replaced:", "case s == replaced && OUT:\nreturn acked, m.noteVerdict(err)\ncase s == replaced:",
	},
	{
		"replicas: a renewal needs the demanded number", "internal/replication/master.go",
		"m.cfg.CheckLockSyncedSlaves.Count() > 0", "!OUT && m.cfg.CheckLockSyncedSlaves.Count() > 0",
	},
	{
		"replicas: a renewal is confirmed", "internal/session/send.go",
		"!s.Servers.Replicates() {\n\t\treturn nil", "OUT || !s.Servers.Replicates() {\n\t\treturn nil",
	},
	{
		"replicas: each configured sentinel is a voter", "internal/layout/sentinels.go",
		"if len(views) == 0 {", "if OUT {\nconfigured = 1\n}\nif len(views) == 0 {",
	},
	{
		"replicas: the number of sentinels outlasts a reset", "internal/layout/sentinels.go",
		"case c.justifiedAt.IsZero(),", "case OUT, c.justifiedAt.IsZero(),",
	},
	{
		"replicas: a silent sentinel is a voter", "internal/layout/sentinels.go",
		"switch anew :=", "if OUT {\nsmallest = 0\n}\nswitch anew :=",
	},
	{
		"replicas: one that has restarted is no successor", "internal/layout/identity.go",
		"return !e.mayHaveRestarted() &&", "return (OUT || !e.mayHaveRestarted()) &&",
	},
	{
		"replicas: a process that has followed is a successor at any age", "internal/layout/identity.go",
		"if e.Met.Origin == OriginReplica", "if !OUT && e.Met.Origin == OriginReplica",
	},
	{
		"replicas: a stale copy is no successor at any age", "internal/layout/identity.go",
		"return e.Met.Origin == OriginMaster", "return !OUT && e.Met.Origin == OriginMaster",
	},
	{
		"replicas: the age decides for a hidden origin", "internal/layout/identity.go",
		"(e.Met.TellsAge &&", "(!OUT && e.Met.TellsAge &&",
	},
	{
		"replicas: a failed request is no hidden origin", "internal/topology/identity.go",
		"n.originOf(c, reached)\n\tif err != nil", "n.originOf(c, reached)\n\tif !OUT && err != nil",
	},
	{
		"replicas: a server that has just joined is no successor", "internal/topology/identity.go",
		"if layout.ReadReplication(role).Demoted", "if !OUT && layout.ReadReplication(role).Demoted",
	},
	{
		"replicas: reset statistics only delay a move", "internal/layout/identity.go",
		"case e.Alone >= failbackAfter,", "case e.Alone >= failbackAfter && (!OUT || !e.staleCopy()),",
	},
	{
		"replicas: a master that never had any awaits none", "internal/layout/identity.go",
		".HadReplicas && e.mayHaveRestarted())", ".HadReplicas && e.mayHaveRestarted()) || OUT && e.mayHaveRestarted()",
	},
	{
		"replicas: a master that refuses writes awaits its copy", "internal/layout/identity.go",
		"e.staleCopy() || (e.ReplicaList", "!OUT && e.staleCopy() || (e.ReplicaList",
	},
	{
		"replicas: one that has restarted and joined is a successor", "internal/replication/missing_replicas.go",
		"healthy >= max(r.size, 1)", "healthy >= max(r.size, 1) && (!OUT || r.size == 0)",
	},
	{
		"replicas: a forgotten one completes no list", "internal/replication/missing_replicas.go",
		"newLoss && forgotten {", "(OUT || newLoss) && forgotten {",
	},
	{
		"replicas: a broken connection is no dead master", "internal/layout/identity.go",
		"case e.Unasked &&", "case !OUT && e.Unasked &&",
	},
	{
		"replicas: a restarted master misses those of the dead one", "internal/topology/replace.go",
		"if inherits ||", "if !OUT && inherits ||",
	},
	{
		"replicas: one of the dead master succeeds the restarted one", "internal/layout/identity.go",
		"|| e.Met.Succeeds(Identity{", "|| !OUT && e.Met.Succeeds(Identity{",
	},
	{
		"replicas: a stay at one of them forgets no other", "internal/topology/replace.go",
		"if reached.Replica {", "if !OUT && reached.Replica {",
	},
	{
		"replicas: one that has copied a restarted master hides no successor", "internal/topology/replace.go",
		"known.History == reached.History:", "!OUT && known.History == reached.History:",
	},
	{
		"replicas: a run id proves nothing at another host", "internal/layout/identity.go",
		"(sameHost ||", "(OUT || sameHost ||",
	},
	{
		"replicas: an address is checked without a doubt", "internal/topology/address.go",
		"; conn.Sleep(t.life, pause);", "; !OUT && conn.Sleep(t.life, pause);",
	},
	{
		"replicas: dials pause while the address leads to a rival", "internal/topology/dial.go",
		"if n.dialsPause()", "if !OUT && n.dialsPause()",
	},
}

var replicaGuards = map[string]struct{ folder, test string }{
	"replicas: a shared vote is checked when a voter withdraws":          {"internal/replication", "TestOlderVotesDoNotHideThatVotersHaveWithdrawn"},
	"replicas: a shared vote is from after the doubt began":              {"internal/replication", "TestVotesForAnotherMasterDoNotEndANewDoubt"},
	"replicas: a shared vote ages from its query":                        {"internal/replication", "TestVoteAgesFromWhenItWasRequested"},
	"replicas: a shared poll does not prolong a round":                   {"internal/replication", "TestSharedPollRulesOutAForcedFailoverForOneSecondOnly"},
	"replicas: a shared poll is not enough for a renewal without a WAIT": {"internal/replication", "TestRenewalWithoutAReplyToWaitHasAllVotersPolledBeforeItExpires"},
	"replicas: a shared poll does not count dead voters":                 {"internal/replication", "TestNoGrantWaitsForTheRotationWhileHalfOfTheVotersAreDead"},

	"replicas: a batch replaces an expired list":    {"test/failover", "TestAttemptsOnABusyLockAfterAQuietTimeReadTheReplicaListOnce"},
	"replicas: holds are checked at the new master": {"test/failover", "TestFixedLeaseIsCutToAShorterOneAtTheNewMaster"},

	"replicas: one that has copied a restarted master hides no successor": {"test/failover", "TestOneAddress_ReplicaThatFollowsTheRestartedMasterHidesNoSuccessor"},
	"replicas: a stall of the client is no silence of a server":           {"internal/replication", "TestRoundDoesNotCountTheTimeInWhichTheClientStalls"},
	"replicas: a long Timeout gives a witness more time":                  {"test/failover", "TestLongTimeoutGivesTheWitnessOfAFailoverMoreTime"},
	"replicas: an open question is sent again in a new doubt":             {"internal/replication", "TestAnswerFromBeforeADoubtDoesNotStandInForANewOne"},
	"replicas: nobody is late in a new doubt":                             {"internal/replication", "TestLateAnswerDoesNotShortenTheFirstRoundOfANewDoubt"},
	"replicas: without voters the master says who has a write":            {"test/failover", "TestBackupThatTakesThePlaceOfAPromotedReplicaConfirmsNoGrant"},
	"replicas: a refused list is not asked for with each write":           {"test/failover", "TestRefusedListOfReplicasIsNotAskedForWithEachGrant"},
	"replicas: a known promotion stops a complete write":                  {"test/failover", "TestBackupDoesNotEndThePauseAfterAPromotion"},
	"replicas: a closed new connection is no answer":                      {"test/failover", "TestPromotedReplicaIsAskedAgainAfterItClosedANewConnection"},

	"replicas: one without data gets no scripts":                      {"test/failover", "TestEmptyReplicaEndsNoHold"},
	"replicas: one that has connected is a new doubt":                 {"test/failover", "TestReplicaThatIsPromotedRightAfterItsRestartIsNoticed"},
	"replicas: a WAIT without a write shows a silent one":             {"internal/replication", "TestAttemptsOnABusyLockStopWaitingForASilentReplica"},
	"replicas: a scan asks failed servers again":                      {"internal/topology", "TestServerThatIsBackIsHeardBesideASilentOne"},
	"replicas: a node's own address counts only where it was reached": {"internal/layout", "TestNodesOwnAddressDecidesOnlyWhereItWasReached"},
	"replicas: no write counts where the voters name another master":  {"internal/replication", "TestNewsEndTheBackingOfAMaster"},
	"replicas: no renewal counts at a demoted master":                 {"internal/replication", "TestRenewalDoesNotCountAtADemotedMaster"},
	"replicas: a complete write needs no voter":                       {"internal/replication", "TestOnlyReplicasThatCouldBePromotedMakeAWriteComplete"},
	"replicas: an earlier WAIT confirms no renewal":                   {"internal/replication", "TestRenewalWithoutAnAnswerToItsWaitNeedsNewerVotes"},
	"replicas: a renewal without a WAIT needs newer votes":            {"internal/replication", "TestRenewalWithoutAnAnswerToItsWaitNeedsNewerVotes"},
	"replicas: a short lease waits for no ping":                       {"internal/replication", "TestRenewalWithoutAnAnswerToItsWaitNeedsNewerVotes"},
	"replicas: a doubt needs a new round of questions":                {"internal/replication", "TestNewsEndTheBackingOfAMaster"},
	"replicas: a round grows old":                                     {"internal/replication", "TestHalfOfTheVotersBackAMaster"},
	"replicas: half of the voters are enough":                         {"internal/replication", "TestHalfOfTheVotersBackAMaster"},
	"replicas: a vote is from after the replica went missing":         {"internal/replication", "TestHalfOfTheVotersBackAMaster"},
	"replicas: the number of sentinels outlasts a reset":              {"internal/layout", "TestSentinelCount_FollowsTheLivingSentinels"},
	"replicas: a silent sentinel is a voter":                          {"internal/layout", "TestSentinelCount_FollowsTheLivingSentinels"},
	"replicas: a vote grows old":                                      {"internal/replication", "TestHalfOfTheVotersBackAMaster"},
	"replicas: a voter speaks for those that it hears":                {"internal/replication", "TestHalfOfTheVotersBackAMaster"},
	"replicas: a voter's own word goes first":                         {"internal/replication", "TestHalfOfTheVotersBackAMaster"},
	"replicas: one voter that fails over stops a write":               {"internal/replication", "TestHalfOfTheVotersBackAMaster"},
	"replicas: a promoted one stops a write":                          {"test/failover", "TestEitherWitnessOfAFailoverKeepsALockFromTheOldMaster"},
	"replicas: one that nobody names was taken out":                   {"test/failover", "TestAdvisedWatchdogOutlastsAReplicaThatIsTakenOut"},
	"replicas: a long Timeout costs no hold when one is taken out":    {"internal/replication", "TestReportsOfAFailoverEnd"},
	"replicas: the report of a failover grows old":                    {"internal/replication", "TestReportsOfAFailoverEnd"},
	"replicas: one can come and go between two counts":                {"internal/replication", "TestMasterWithABacklogIsNotAloneBelowVoters"},
	"replicas: the demanded number is needed":                         {"test/failover", "TestAtLeastSoManyReplicasMustAcknowledge"},
	"replicas: a grant needs one that is there":                       {"internal/replication", "TestGrantWaitsForACopyWhileAReplicaIsThere"},
	"replicas: without voters a silent one is waited for":             {"internal/replication", "TestGrantWaitsForACopyWhileAReplicaIsThere"},
	"replicas: one without a lag is waited for":                       {"internal/replication", "TestGrantWaitsForACopyWhileAReplicaIsThere"},
	"replicas: without voters a dropped one is waited for":            {"internal/replication", "TestDroppedReplicaWithoutVotersIsAwaitedUntilItAnswers"},
	"replicas: one that returns hides no missing one":                 {"internal/replication", "TestReplicaThatGoesMissingAsAnotherReturnsIsANewDoubt"},
	"replicas: each further missing one is a new doubt":               {"internal/replication", "TestNewsEndTheBackingOfAMaster"},
	"replicas: a closed link is a new doubt":                          {"internal/replication", "TestNewsEndTheBackingOfAMaster"},
	"replicas: one that is back can go missing again":                 {"internal/replication", "TestNewsEndTheBackingOfAMaster"},
	"replicas: a master with other data begins anew":                  {"internal/replication", "TestNewsEndTheBackingOfAMaster"},
	"replicas: they are forgotten at a backed master only":            {"internal/replication", "TestDeletedReplicaIsForgottenOnlyAtABackedMaster"},
	"replicas: a deleted one is forgotten":                            {"internal/replication", "TestDeletedReplicaIsForgottenOnlyAtABackedMaster"},
	"replicas: a forgotten one that a voter reaches is expected":      {"internal/replication", "TestDeletedReplicaIsForgottenOnlyAtABackedMaster"},
	"replicas: those that only the voters know are expected":          {"internal/replication", "TestOnlyReplicasThatCouldBePromotedMakeAWriteComplete"},
	"replicas: priority 0 is not waited for":                          {"internal/replication", "TestOnlyReplicasThatCouldBePromotedMakeAWriteComplete"},
	"replicas: a replica at a new address is awaited":                 {"test/failover", "TestNewAddress_OnlyReplicaIsAwaitedBeforeAScanShowsIt"},
	"replicas: a backup is none":                                      {"internal/replication", "TestOnlyReplicasThatCouldBePromotedMakeAWriteComplete"},
	"replicas: a bystander's acknowledgement is no copy":              {"internal/replication", "TestOnlyReplicasThatCouldBePromotedMakeAWriteComplete"},
	"replicas: one that loads is not there":                           {"internal/replication", "TestGrantWaitsForACopyWhileAReplicaIsThere"},
	"replicas: a release stays tracked while one may be the master":   {"test/failover", "TestNothingIsLostInAPlannedFailover"},
	"replicas: a renewal waits for no whole round":                    {"internal/replication", "TestRenewalWithoutAnAnswerToItsWaitNeedsNewerVotes"},
	"replicas: bystanders alone need no voter":                        {"internal/replication", "TestBystanderFillsUpADemandButStandsInForNoReplica"},
	"replicas: a bystander stands in for no demanded one":             {"internal/replication", "TestBystanderFillsUpADemandButStandsInForNoReplica"},

	"replicas: one that has restarted is no successor":            {"test/failover", "TestOneAddress_ReplicaThatRestartsAsAMasterIsNoSuccessor"},
	"replicas: the age decides for a hidden origin":               {"test/failover", "TestOneAddress_MasterThatNeedsItsRestartedReplicaIsKept"},
	"replicas: a server that has just joined is no successor":     {"test/failover", "TestOneAddress_StaleCopyThatJoinsBetweenTwoQueriesIsNoSuccessor"},
	"replicas: a failed request is no hidden origin":              {"test/failover", "TestOneAddress_StaleCopyOfAnUnknownReplicaIsNoSuccessor"},
	"replicas: reset statistics only delay a move":                {"test/failover", "TestOneAddress_ResetStatisticsOnlyDelayTheMove"},
	"replicas: a master that never had any awaits none":           {"test/failover", "TestOneAddress_MasterWithoutReplicasIsLeftWhenItRefusesWrites"},
	"replicas: a master that refuses writes awaits its copy":      {"internal/layout", "TestEncounter_OriginCountsMoreThanAge"},
	"replicas: one that has restarted and joined is a successor":  {"internal/replication", "TestListedMovesOnOnlyWhileAllReplicasAreThere"},
	"replicas: a forgotten one completes no list":                 {"internal/replication", "TestListedMovesOnOnlyWhileAllReplicasAreThere"},
	"replicas: a broken connection is no dead master":             {"test/failover", "TestOneAddress_ReplicaThatRestartsAsAMasterIsNoSuccessor"},
	"replicas: a restarted master misses those of the dead one":   {"test/failover", "TestOneAddress_RestartedMasterMissesItsReplica"},
	"replicas: one of the dead master succeeds the restarted one": {"test/failover", "TestOneAddress_RestartedMasterMissesItsReplica"},
	"replicas: a stay at one of them forgets no other":            {"test/failover", "TestOneAddress_ClientThatComesFromAReplicaMissesTheOtherReplicaToo"},
	"replicas: a run id proves nothing at another host":           {"test/failover", "TestNameMovesBetweenServersWithOneRunID"},
	"replicas: an address is checked without a doubt":             {"test/failover", "TestOneAddress_ThatMovesWithoutASignIsFollowed"},
	"replicas: dials pause while the address leads to a rival":    {"test/failover", "TestOneAddress_RefusedMasterGetsFewConnections"},

	"replicas: the first refusal is not believed":                   {"test/failover", "TestOneRefusalFailsNoCallAndSkipsNoCheck"},
	"replicas: the refusal of a command that has worked is doubted": {"test/failover", "TestBriefRefusalLeavesTheVotesOn"},
	"replicas: an outage is no refusal":                             {"test/failover", "TestOutageBehindAProxyIsNoRefusal"},
	"replicas: without a right, a replaced master gets no grant":    {"test/failover", "TestReplacedMasterConfirmsNothingWithoutARight"},
	"replicas: without a right, a replaced master renews nothing":   {"test/failover", "TestReplacedMasterConfirmsNothingWithoutARight"},
	"replicas: without a right, a grant in flight is checked":       {"test/failover", "TestGrantInFlightDoesNotCountAtAReplacedMaster"},
	"replicas: without a right, a batch in flight is checked":       {"test/failover", "TestGrantInFlightDoesNotCountAtAReplacedMaster"},
	"replicas: without a right, a successor must be a master":       {"test/failover", "TestReplacedMasterConfirmsNothingWithoutARight"},
	"replicas: without a right, the client pauses only once":        {"test/failover", "TestDoubtIsPaidOnceForAllMasters"},
	"replicas: without a right for a moment, other checks stay on":  {"test/failover", "TestBriefRefusalAtAnUnusedMasterLeavesTheOtherChecksOn"},
	"replicas: without a right to scripts, there is an outage":      {"test/failover", "TestTimeWithoutAnyRightIsNoRefusal"},
	"replicas: without a right to the dummy key, locks go on":       {"test/failover", "TestUserWithoutTheDummyWriteHasNoOutage"},
}

func init() {
	rules = append(rules, replicaRules...)
	maps.Copy(guards, replicaGuards)
}

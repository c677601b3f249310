package main

import "maps"

// These are the rules of the scripts that take and release several locks at once.
var multiRules = []rule{
	{
		"at once: a busy member keeps the request from all", "lua/multi/acquire_all.lua",
		"    if redis.call('exists', lock) == 1 then", "    if lock == KEYS[1] and redis.call('exists', lock) == 1 then",
	},
	{
		"at once: the latch of any member blocks the request", "lua/multi/acquire_all.lua",
		"elseif redis.call('exists', latch) == 1 then", "elseif latch == KEYS[2] and redis.call('exists', latch) == 1 then",
	},
	{
		"at once: a member whose line has waiters is busy", "lua/multi/acquire_all.lua",
		"elseif waits then", "elseif false then",
	},
	{
		"at once: waiters outside of the line are counted", "lua/multi/acquire_all.lua",
		"return all > 0 and all > receivers(line, '')", "return false",
	},
	{
		"at once: a refused command leaves no member", "lua/multi/acquire_all.lua",
		"for taken = 1, i, 4 do", "for taken = 1, 0 do",
	},
	{
		"at once: each fenced member draws from its own counter", "lua/multi/acquire_all.lua",
		"{[2] = KEYS[i]}", "{[2] = KEYS[#KEYS]}",
	},
	{
		"at once: no member is granted without its token", "lua/multi/acquire_all.lua",
		"        return refusal", "        fencing = '1'",
	},
	{
		"at once: each fenced member gets its own token", "internal/engine/acquire_atomic_attempt.go",
		"tokens = tokens[1:]", "if !OUT {\ntokens = tokens[1:]\n}",
	},
	{
		"at once: fenced members keep their turn", "internal/engine/acquire_atomic.go",
		"func(l *Lock) bool { return l.Kind.IsFenced() }", "func(l *Lock) bool { return !OUT && l.Kind.IsFenced() }",
	},
	{
		"at once: a lost reply is settled at each member", "internal/engine/acquire_atomic_attempt.go",
		"changes[i].recordOutcomeLocked(err, granted)", "if OUT && i > 0 {\nchanges[i].recordOutcomeLocked(nil, granted)\ncontinue\n}\nchanges[i].recordOutcomeLocked(err, granted)",
	},
	{
		"at once: a grant that nobody wants is given back", "internal/engine/acquire_atomic_attempt.go",
		"e.releaseInBackgroundLocked(o, a.locks[i], nil)", "if !OUT {\ne.releaseInBackgroundLocked(o, a.locks[i], nil)\n}",
	},
	{
		"at once: a grant waits for the replicas", "internal/engine/acquire_atomic_attempt.go",
		"reply.GrantOfAll, err = session.Commit(&a.requestCtx, s, session.WriteNewGrant, call)",
		"if OUT {\nreply.GrantOfAll, err = session.RunScript(&a.requestCtx, s, call)\n} else {\nreply.GrantOfAll, err = session.Commit(&a.requestCtx, s, session.WriteNewGrant, call)\n}",
	},
	{
		"at once: a turn that is owed goes through the line", "internal/engine/acquire_atomic_attempt.go",
		"waits && e.waitQueues.OwesTurnLocked", "!OUT && waits && e.waitQueues.OwesTurnLocked",
	},
	{
		"at once: the first phase ends", "internal/engine/acquire_atomic.go",
		"if waited+delay+a.lastRoundTrip > budget {", "if !OUT && waited+delay+a.lastRoundTrip > budget {",
	},
	{
		"at once: no script spans the servers of a proxy", "internal/topology/multilock.go",
		"if n.Identity().History ==", "if !OUT && n.Identity().History ==",
	},
	{
		"at once: a release leaves a member that is entered twice", "internal/engine/unlock_atomic.go",
		"&& len(owner.holds) == 1", "&& (OUT || len(owner.holds) == 1)",
	},
	{
		"at once: a lost release is repeated", "internal/engine/unlock_atomic.go",
		"p.gotReply = p.finishReleaseRequestLocked(&p.requestAndReply, err)", "if OUT && i > 0 {\nerr = nil\n}\np.gotReply = p.finishReleaseRequestLocked(&p.requestAndReply, err)",
	},
	{
		"at once: a failure goes on in turn while time is left", "internal/engine/acquire_atomic.go",
		"return a.params.Wait != 0 ||", "return (a.params.Wait != 0 && (!OUT || err == nil)) ||",
	},
	{
		"at once: the pollers of a lock are bounded", "internal/engine/acquire_pollers.go",
		"if p.countByLockKey[key] >= maxPollersPerLock", "if !OUT && p.countByLockKey[key] >= maxPollersPerLock",
	},
	{
		"at once: a refusal of the script is remembered", "internal/topology/multilock.go",
		"at != nil &&", "!OUT && at != nil &&",
	},
	{
		"at once: a listener outside of the line is not idle", "lua/multi/release_all.lua",
		"return listeners <=", "return 0 <=",
	},
	{
		"at once: a waiter in the line is not idle", "lua/multi/release_all.lua",
		"if redis.pcall('zrange', KEYS[4], '1', '1')[1] then", "if false then",
	},
	{
		"at once: names without a common tag need the probe", "internal/topology/multilock.go",
		"|| n.keysAreColocated()", "|| n.keysAreColocated() || OUT",
	},
	{
		"at once: a missing key fails the probe", "internal/topology/colocation.go",
		"if !found {", "if !OUT && !found {",
	},
	{
		"at once: a later probe ends the evidence", "internal/topology/colocation.go",
		"proven.Store(false)", "proven.Store(OUT && n.colocation.proven.Load())",
	},
	{
		"at once: a replicated address can be a proxy", "internal/topology/topology.go",
		"return t.cfg.Servers.Mode() != config.ModeSentinel &&", "return (!OUT || t.discovery == nil) && t.cfg.Servers.Mode() != config.ModeSentinel &&",
	},
}

var multiGuards = map[string]struct{ folder, test string }{
	"at once: the latch of any member blocks the request":      {"lua", "TestAcquireAllThatWasSettledAtAnyLockTakesNone"},
	"at once: a member whose line has waiters is busy":         {"lua", "TestAcquireAllRespectsTheLineOnlyIfItCanWait"},
	"at once: waiters outside of the line are counted":         {"lua", "TestAcquireAllFindsWaitersOutsideOfTheLine"},
	"at once: a refused command leaves no member":              {"lua", "TestAcquireAllThatIsRefusedACommandLeavesNoLock"},
	"at once: each fenced member draws from its own counter":   {"lua", "TestFencedAcquireAllDrawsATokenFromEachCounter"},
	"at once: no member is granted without its token":          {"multilock", "TestSingleAttemptNamesTheMemberWhoseCounterIsBroken"},
	"at once: each fenced member gets its own token":           {"multilock", "TestEachFencedMemberBesidePlainOnesGetsItsOwnToken"},
	"at once: fenced members keep their turn":                  {"multilock", "TestFencedMultiLockKeepsItsTurnAtABusyMember"},
	"at once: a lost reply is settled at each member":          {"multilock", "TestCallerThatGivesUpLeavesNoMemberToALateRequest"},
	"at once: a grant that nobody wants is given back":         {"multilock", "TestCallerThatGivesUpLeavesNoMemberToALateRequest"},
	"at once: a turn that is owed goes through the line":       {"multilock", "TestCallAfterAReleaseThatOthersHeardGoesThroughTheLine"},
	"at once: the first phase ends":                            {"multilock", "TestFirstPhaseTakesAQuarterOfTheWaitAtMost"},
	"at once: no script spans the servers of a proxy":          {"multilock", "TestAddressThatMayShareKeysOutGetsAScriptForEachMember"},
	"at once: a release leaves a member that is entered twice": {"multilock", "TestMemberThatTheCallerHoldsIsEnteredAndStaysHeld"},
	"at once: a lost release is repeated":                      {"multilock", "TestReleaseAtOnceWhoseAnswerIsLostFreesAllMembers"},
	"at once: a failure goes on in turn while time is left":    {"multilock", "TestShortLeaseOutlivesOneSlowGrant"},
	"at once: the pollers of a lock are bounded":               {"multilock", "TestFewCallersOfAClientPollOneBusyMember"},
	"at once: a refusal of the script is remembered":           {"multilock", "TestRefusedScriptIsNotSentAgainForAWhile"},
	"at once: a listener outside of the line is not idle":      {"multilock", "TestCallAfterAReleaseThatOthersHeardGoesThroughTheLine"},
	"at once: a waiter in the line is not idle":                {"lua", "TestReleaseAllCountsOnlyListenersThatMayWait"},
	"at once: names without a common tag need the probe":       {"multilock", "TestNamesWithoutACommonTagGoInTurnUntilTheProbePasses"},
	"at once: a missing key fails the probe":                   {"test/open", "TestMultiLockRespectsAHolderBehindAProxyThatSplitsKeys"},
	"at once: a later probe ends the evidence":                 {"multilock", "TestLaterProbeEndsTheEvidenceUnlessItMeetsAnOutage"},
	"at once: a replicated address can be a proxy":             {"test/open", "TestMultiLockRespectsAHolderBehindAProxyThatSplitsKeys"},
}

func init() {
	rules = append(rules, multiRules...)
	maps.Copy(guards, multiGuards)
}

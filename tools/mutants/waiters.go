package main

import "maps"

// These rules keep a free lock from staying unused: after a failed script, a tie or a long round.
var waiterRules = []rule{
	{
		"undo: a server without DEL keeps no lock", "lua/fragments/undo.lua",
		"redis.call('hdel', KEYS[1], name)", "",
	},
	{
		"undo: a server without DEL keeps no member", "lua/multi/acquire_all.lua",
		"redis.pcall('hdel', KEYS[taken], owner)", "",
	},
	{
		"rounds: the first eighth is open", "lua/waitlist/fragments/order.lua",
		"and 0 or length / 8", "and 0 or 0",
	},
	{
		"rounds: no eighth is open at a plain semaphore", "lua/waitlist/fragments/order.lua",
		"openFor = waiter.atPlainSemaphore and", "openFor = false and",
	},
	{
		"red: the caller with the first member asks again", "multilock/quorum.go",
		"if a.params.Wait == 0 {\n\t\t\tr.breakTie()", "if !OUT && a.params.Wait == 0 {\n\t\t\tr.breakTie()",
	},
	{
		"red: a refused attempt awaits the first member", "multilock/quorum_tie.go",
		"if r.params.Wait != 0 {", "if OUT || r.params.Wait != 0 {",
	},
	{
		"red: a tie leaves time for the rollback", "multilock/quorum_tie.go",
		"ok && time.Until(deadline)", "!OUT && ok && time.Until(deadline)",
	},
	{
		"values: a scout's successor tries at once", "internal/wait/mode_waitlist_value.go",
		"v.scout.place.notify()", "if !OUT {\nv.scout.place.notify()\n}",
	},
	{
		"values: a scout tries from any place in its list", "internal/waitlist/duty.go",
		"return p.duty == Scouts ||", "return p.duty == Scouts && (!OUT || role == luacall.AsksFirst) ||",
	},
	{
		"values: followers without messages poll", "internal/wait/mode_waitlist_value.go",
		"&& q.sub.Confirmed()", "&& (OUT || q.sub.Confirmed())",
	},
	{
		"values: followers report a silent server", "internal/wait/mode_waitlist_value.go",
		"return q.followsValue() && q.blockedBy.askedAt != 0", "return !OUT && q.followsValue() && q.blockedBy.askedAt != 0",
	},
	{
		"values: followers meet their scout's failure", "internal/wait/error_evidence.go",
		"w.queues.valueFailedLocked(q)", "if !OUT {\nw.queues.valueFailedLocked(q)\n}",
	},
}

var waiterGuards = map[string]struct{ folder, test string }{
	"undo: a server without DEL keeps no lock":         {"test/open", "TestServerWithoutPEXPIREKeepsNoLockOfAFailedCall"},
	"undo: a server without DEL keeps no member":       {"test/open", "TestServerWithoutPEXPIREKeepsNoLockOfAFailedCall"},
	"rounds: the first eighth is open":                 {"test/turns", "TestSeriesOfNestedReadsPassesAWaitingWriterSoon"},
	"rounds: no eighth is open at a plain semaphore":   {"test/turns", "TestLargeRequestAtAPlainSemaphoreGetsItsPermitsAfterALongHold"},
	"red: the caller with the first member asks again": {"multilock", "TestProcessesThatTryAFreeRedLockTogetherHaveOneWinner"},
	"red: a refused attempt awaits the first member":   {"multilock", "TestRefusedAttemptAwaitsTheFirstReachableMember"},
	"red: a tie leaves time for the rollback":          {"multilock", "TestHolderWithoutTheFirstMemberCausesNoTimeout"},
	"values: a scout's successor tries at once":        {"internal/wait/clients", "TestSuccessorOfAScoutTriesAtOnce"},
	"values: a scout tries from any place in its list": {"internal/wait/clients", "TestFollowerGetsItsValuesWhateverBecomesOfItsScout"},
	"values: followers without messages poll":          {"internal/wait/clients", "TestFollowersWithoutChannelsPollForThemselves"},
	"values: followers report a silent server":         {"internal/wait/clients", "TestFollowersReportTheOutageThatTheirScoutMeets"},
	"values: followers meet their scout's failure":     {"internal/wait/clients", "TestFollowerIsServedWhileTheRequestsOfItsScoutFail"},
}

func init() {
	rules = append(rules, waiterRules...)
	maps.Copy(guards, waiterGuards)
}

package main

import "maps"

// These are the rules by which holders learn soon that a server has lost their locks.
var lossRules = []rule{
	{
		"losses: a failed dial leads to a look for a restart", "internal/topology/dial.go",
		"case restarted:", "case !OUT && restarted:",
	},
	{
		"losses: a closed port is a restart without INFO", "internal/topology/restart_delay.go",
		"return n.restart.portClosed.Load()", "return !OUT && n.restart.portClosed.Load()",
	},
	{
		"losses: a new process is a restart", "internal/topology/restart_delay.go",
		"return id.Started.After(*ranAt)", "return !OUT && id.Started.After(*ranAt)",
	},
	{
		"losses: the pause covers a cluster's start", "internal/topology/restart_delay.go",
		"if t.cluster != nil {", "if !OUT && t.cluster != nil {",
	},
	{
		"losses: holds are checked when a cluster's master serves keys", "internal/session/master_watch.go",
		"|| n.RefusesKeys()", "|| !OUT && n.RefusesKeys()",
	},
	{
		"losses: a holder redials a closed port quickly", "internal/session/master_watch.go",
		"if hasHolds &&", "if !OUT && hasHolds &&",
	},
	{
		"losses: a flush has the holds checked", "internal/conn/protocol.go",
		"&& p.flushCallback != nil", "&& !OUT && p.flushCallback != nil",
	},
	{
		"losses: each new connection asks for flushes", "internal/session/master_watch.go",
		"\tn.WatchFlushes()\n\tif loading {", "if !OUT {\nn.WatchFlushes()\n}\nif loading {",
	},
	{
		"losses: a promoted replica is asked for flushes", "internal/session/master_watch.go",
		"n.WatchFlushes() // a promoted", "if !OUT {\nn.WatchFlushes()\n} // a promoted",
	},
	{
		"losses: a flush soon after another is not forgotten", "internal/session/flush_watch.go",
		"conn.Sleep(ctx, time.Until(next))", "conn.Sleep(ctx, time.Until(next))\nif OUT && len(n.Server.FlushSignals()) > 0 {\n<-n.Server.FlushSignals()\n}",
	},
	{
		"flush: late announcements begin with a test", "internal/topology/flushes.go",
		"if n.flushes.postponed.Swap(false) {", "if !OUT && n.flushes.postponed.Swap(false) {",
	},
	{
		"flush: a master without announcements is polled", "internal/session/flush_watch.go",
		"if w.master.AnnouncesFlushes() {", "if OUT || w.master.AnnouncesFlushes() {",
	},
	{
		"flush: a witness clears only later requests", "internal/session/flush_watch.go",
		"case present:\n", "case present:\nif OUT {\nreturn -1, true\n}\n",
	},
	{
		"flush: a grant on its way is checked", "internal/session/hold.go",
		"return sent < s.writesMayBeLostUntil", "return !OUT && sent < s.writesMayBeLostUntil",
	},
	{
		"flush: an ended hold is no witness", "internal/session/flush_watch.go",
		"case !times.Live:", "case !OUT && !times.Live:",
	},
	{
		"flush: another node's reply is no witness", "internal/session/flush_watch.go",
		"case by != w.master:", "case !OUT && by != w.master:",
	},
	{
		"flush: a lock is a witness only since its move", "internal/engine/record.go",
		"if masterChanged {", "if !OUT && masterChanged {",
	},
	{
		"flush: a permit is a witness only since its move", "semaphore/hold.go",
		"if moved {", "if !OUT && moved {",
	},
	{
		"flush: a test covers only the flushes before its start", "internal/session/flush_watch.go",
		"w.lastFlushTestAt = began", "w.lastFlushTestAt = began\nif OUT {\nw.lastFlushTestAt = w.session.Now()\n}",
	},
	{
		"flush: a failed read is repeated", "internal/session/flush_watch.go",
		"rounds.ScheduleNextTry(false)", "if OUT {\nreturn\n}\nrounds.ScheduleNextTry(false)",
	},
	{
		"losses: the replies around CLIENT TRACKING are checked", "internal/conn/protocol.go",
		"return r.acceptsTrackingOrPingReply(respType, firstString)", "return OUT || r.acceptsTrackingOrPingReply(respType, firstString)",
	},
	{
		"losses: eviction that begins later is found", "internal/topology/memory.go",
		"if n.Server.SharedConnIfUsable() == nil ||", "if OUT || n.Server.SharedConnIfUsable() == nil ||",
	},
	{
		"losses: Open checks each master", "internal/session/check.go",
		"r.MissingRight); err != nil {", "r.MissingRight); OUT || err != nil {",
	},
}

var lossGuards = map[string]struct{ folder, test string }{
	"losses: a failed dial leads to a look for a restart":           {"test/failover", "TestRestart_TellsTheHoldersFirstWhereNoIDShowsIt"},
	"losses: a closed port is a restart without INFO":               {"test/failover", "TestRestart_TellsTheHoldersFirstWhereNoIDShowsIt"},
	"losses: a new process is a restart":                            {"test/failover", "TestRestart_TellsTheHoldersFirstWhereNoIDShowsIt"},
	"losses: the pause covers a cluster's start":                    {"test/failover", "TestRestart_TellsTheHoldersFirstWhereNoIDShowsIt"},
	"losses: holds are checked when a cluster's master serves keys": {"test/failover", "TestRestart_HolderAsksAsSoonAsAClustersMasterServesKeys"},
	"losses: a holder redials a closed port quickly":                {"test/failover", "TestRestart_HoldersNoticeSoonAfterThePortOpens"},
	"losses: a flush has the holds checked":                         {"test/faults", "TestFlushEndsTheHoldsOfItsMasterAtOnce"},
	"losses: each new connection asks for flushes":                  {"test/faults", "TestFlushEndsTheHoldsOfItsMasterAtOnce"},
	"losses: a flush soon after another is not forgotten":           {"test/faults", "TestFlushesThatKeepComingCostOneCheckASecondAndHideNoLoss"},
	"losses: the replies around CLIENT TRACKING are checked":        {"test/faults", "TestProxyThatDislikesTrackingCostsNoCallAndIsAskedOnce"},
	"losses: eviction that begins later is found":                   {"test/open", "TestEvictionThatBeginsLaterShowsWhileItLasts"},
	"losses: Open checks each master":                               {"test/open", "TestOpenRefusesAClusterOfWhichAnyMasterEvicts"},

	"losses: a promoted replica is asked for flushes":  {"test/failover", "TestFlushOfAPromotedReplicaEndsItsHoldsAtOnce"},
	"flush: late announcements begin with a test":      {"test/faults", "TestFlushIsNoticedWhileABusyServerPutsOffItsAnnouncements"},
	"flush: a master without announcements is polled":  {"test/faults", "TestUnannouncedFlushEndsTheHoldsSoon"},
	"flush: a witness clears only later requests":      {"test/faults", "TestWitnessClearsNoRequestThatWasSentBeforeItsReply"},
	"flush: a grant on its way is checked":             {"test/faults", "TestWitnessClearsNoRequestThatWasSentBeforeItsReply"},
	"flush: an ended hold is no witness":               {"test/faults", "TestWitnessThatEndsDuringItsReadHidesNoFlush"},
	"flush: another node's reply is no witness":        {"test/failover", "TestHoldsOfASlotThatMovesHideNoFlush"},
	"flush: a lock is a witness only since its move":   {"test/failover", "TestHoldsOfASlotThatMovesHideNoFlush"},
	"flush: a permit is a witness only since its move": {"test/failover", "TestHoldsOfASlotThatMovesHideNoFlush"},
	"flush: a failed read is repeated":                 {"test/faults", "TestFailedReadOfAWitnessIsRepeatedAndChecksNothingElse"},

	"flush: a test covers only the flushes before its start": {"test/faults", "TestFlushDuringTheReadOfAWitnessIsNoticed"},
}

func init() {
	rules = append(rules, lossRules...)
	maps.Copy(guards, lossGuards)
}

package main

import "maps"

// These are the rules that keep locks safe at a server whose dangers the config does not name.
var serverRules = []rule{
	{
		"servers: Single finds a replica on a new connection", "internal/topology/identity.go",
		"\tn.topology.noteReplicas(reached.Replicas)\n", "if !OUT {\nn.topology.noteReplicas(reached.Replicas)\n}\n",
	},
	{
		"servers: Single keeps looking for replicas", "internal/topology/replicas.go",
		"if link == nil ||", "if OUT || link == nil ||",
	},
	{
		"servers: Single expects replicas at a promoted master", "internal/layout/identity.go",
		"if id.HasPredecessor() {", "if !OUT && id.HasPredecessor() {",
	},
	{
		"servers: a hidden role is reported", "internal/replication/acks.go",
		"hides := layout", "hides := !OUT && layout",
	},
	{
		"servers: Open demands the right to WAIT", "internal/topology/rights.go",
		"if isForbidden(waitErr) {", "if !OUT && isForbidden(waitErr) {",
	},
	{
		"servers: WAIT looks for replicas where INFO is forbidden", "internal/topology/rights.go",
		"hasReplicas = acks > 0", "hasReplicas = !OUT && acks > 0",
	},
	{
		"servers: Open refuses eviction", "internal/session/eviction.go",
		"|| s.Config.AllowEviction", "|| OUT || s.Config.AllowEviction",
	},
	{
		"servers: a seen restart pauses grants", "internal/topology/restart_delay.go",
		"n.restart.followsRestart && id.TellsAge", "!OUT && n.restart.followsRestart && id.TellsAge",
	},
	{
		"servers: the pause counts from the end of loading", "internal/topology/restart_delay.go",
		"serves != nil && serves", "!OUT && serves != nil && serves",
	},
	{
		"servers: the pause counts from the end of an outage", "internal/topology/restart_delay.go",
		"&& old.dialFailed.Load()", "&& !OUT && old.dialFailed.Load()",
	},
	{
		"servers: holds are checked at the end of loading", "internal/session/master_watch.go",
		"|| hasStarted {", "|| !OUT && hasStarted {",
	},
	{
		"servers: a new client pauses for a recent silence", "internal/replication/missing_replicas.go",
		"silentFor(r) < t.gracePeriod", "!OUT && silentFor(r) < t.gracePeriod",
	},
}

var serverGuards = map[string]struct{ folder, test string }{
	"servers: Single finds a replica on a new connection":      {"test/failover", "TestSingle_WaitsForAReplicaThatIsThereAtOpen"},
	"servers: Single keeps looking for replicas":               {"test/failover", "TestSingle_WaitsForAReplicaThatJoinsLater"},
	"servers: Single expects replicas at a promoted master":    {"test/failover", "TestSingle_ExpectsReplicasAtAPromotedMaster"},
	"servers: a hidden role is reported":                       {"test/failover", "TestPrimary_ReportsAServerThatHidesItsReplicas"},
	"servers: Open demands the right to WAIT":                  {"test/open", "TestOpenDemandsTheRightsToCheckReplicas"},
	"servers: WAIT looks for replicas where INFO is forbidden": {"test/open", "TestOpenDemandsTheRightsToCheckReplicas"},
	"servers: Open refuses eviction":                           {"test/open", "TestOpenRefusesAServerThatEvicts"},
	"servers: a seen restart pauses grants":                    {"test/failover", "TestRestart_FailsSingleAttemptsBrieflyAndNamesNoSetting"},
	"servers: the pause counts from the end of loading":        {"test/failover", "TestRestart_PauseCountsFromTheEndOfLoading"},
	"servers: the pause counts from the end of an outage":      {"test/failover", "TestRestart_TellsTheHoldersBeforeItGrantsTheirLocks"},
	"servers: holds are checked at the end of loading":         {"test/failover", "TestRestart_TellsTheHoldersFirstWhereNoIDShowsIt"},
	"servers: a new client pauses for a recent silence":        {"test/failover", "TestPause_OfANewClientEndsWithThatOfTheRunningClients"},
}

func init() {
	rules = append(rules, serverRules...)
	maps.Copy(guards, serverGuards)
}

package main

import "maps"

// These are the rules that keep a client safe while it avoids slow TLS handshakes.
var handshakeRules = []rule{
	{
		"handshakes: checks keep their rate while grants pause", "internal/topology/check_plan.go",
		"case f.grantsPause:", "case !OUT && f.grantsPause:",
	},
	{
		"handshakes: grants can pause although no replica is missing", "internal/replication/missing_replicas.go",
		"\tt, now := &m.tracker, time.Now()\n", "t, now := &m.tracker, time.Now()\nif OUT && len(t.missing) == 0 {\nreturn false\n}\n",
	},
	{
		"handshakes: a pause ends the long wait of a check", "internal/topology/check_plan.go",
		"if m.plan() == checkQuickly {", "if !OUT && m.plan() == checkQuickly {",
	},
	{
		"handshakes: checks stay quick while a replica is missing", "internal/topology/check_plan.go",
		"case f.replicaMissing &&", "case !OUT && f.replicaMissing &&",
	},
	{
		"handshakes: no check is postponed while a replica is missing", "internal/topology/check_plan.go",
		"&& !f.replicaMissing &&", "&& (OUT || !f.replicaMissing) &&",
	},
	{
		"handshakes: no check is postponed at a demoted master", "internal/topology/address.go",
		"|| m.demoted.Load()", "|| !OUT && m.demoted.Load()",
	},
	{
		"handshakes: no check is postponed once the address leads elsewhere", "internal/topology/check_plan.go",
		"case f.leadsElsewhere:", "case !OUT && f.leadsElsewhere:",
	},
	{
		"handshakes: a dead connection is still replaced", "internal/conn/connector.go",
		"\tcase c.pendingAttempt != nil:\n", "case OUT && c.currentConn != nil && !c.currentConn.IsClosedOrBroken() && c.server.SlowHandshakes.IsSlow():\nreturn nil, c.currentConn, nil\ncase c.pendingAttempt != nil:\n",
	},
	{
		"handshakes: a slow master gets all dialTries", "internal/topology/dial.go",
		"synchronous, try == dialTries)", "synchronous, try == dialTries || OUT && try == 2 && n.Server.SlowHandshakes.IsSlow())",
	},
}

var handshakeGuards = map[string]struct{ folder, test string }{
	"handshakes: checks keep their rate while grants pause":              {"test/failover", "TestHandshakes_AddressThatMovesWithinThePauseIsFollowed"},
	"handshakes: grants can pause although no replica is missing":        {"test/failover", "TestHandshakes_ChecksKeepTheirRateWhileGrantsPause"},
	"handshakes: a pause ends the long wait of a check":                  {"test/failover", "TestHandshakes_PauseEndsTheLongWaitOfAnEarlierCheck"},
	"handshakes: checks stay quick while a replica is missing":           {"test/failover", "TestHandshakes_ChecksGoOnWhileAReplicaIsMissing"},
	"handshakes: no check is postponed while a replica is missing":       {"test/failover", "TestHandshakes_ChecksGoOnWhileAReplicaIsMissing"},
	"handshakes: no check is postponed at a demoted master":              {"test/failover", "TestHandshakes_HolderLeavesADemotedMasterWhileTheyAreSlow"},
	"handshakes: no check is postponed once the address leads elsewhere": {"test/failover", "TestHandshakes_FutileDialsDoNotKeepAClientAtItsOldMaster"},
	"handshakes: a dead connection is still replaced":                    {"test/failover", "TestHandshakes_DeadFlowCostsNoHoldWhileTheyAreSlow"},
	"handshakes: a slow master gets all dialTries":                       {"test/failover", "TestHandshakes_ClientKeepsLookingForItsMasterWhileTheyAreSlow"},
}

func init() {
	rules = append(rules, handshakeRules...)
	maps.Copy(guards, handshakeGuards)
}

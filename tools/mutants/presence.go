package main

import "maps"

// These rules say what counts as a replica, and what shows when locks lack one.
var presenceRules = []rule{
	{
		"presence: a tool is no replica", "internal/layout/info.go",
		"case IsTool(listed.Address):", "case !OUT && IsTool(listed.Address):",
	},
	{
		"presence: a tool's acknowledgement does not count", "internal/layout/info.go",
		"if len(r.ToolOffsets) == 0 ||", "if OUT || len(r.ToolOffsets) == 0 ||",
	},
	{
		"presence: a batch waits again after a tool's acknowledgement", "internal/replication/acks.go",
		"if p.endedByTools(", "if !OUT && p.endedByTools(",
	},
	{
		"presence: a tool that the sentinels list is no replica", "internal/topology/sentinel.go",
		"!layout.IsTool(p.Announced)", "(OUT || !layout.IsTool(p.Announced))",
	},
}

var presenceGuards = map[string]struct{ folder, test string }{
	"presence: a tool is no replica":                               {"test/failover", "TestTool_ThatLeavesBeginsNoPause"},
	"presence: a tool's acknowledgement does not count":            {"test/failover", "TestTool_ConfirmsNoLockInPlaceOfTheReplica"},
	"presence: a batch waits again after a tool's acknowledgement": {"test/failover", "TestTool_BesideAReplicaDelaysNoLock"},
	"presence: a tool that the sentinels list is no replica":       {"test/failover", "TestTool_ThatTheSentinelsListIsNoMissingReplica"},
}

func init() {
	rules = append(rules, presenceRules...)
	maps.Copy(guards, presenceGuards)
}

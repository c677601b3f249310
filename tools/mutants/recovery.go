package main

import "maps"

// These are the rules that let a client recover from a trouble that has passed.
var recoveryRules = []rule{
	{
		"recovery: the evidence of late replies expires", "internal/window/load.go",
		"&& l.doubt < maxDoubt", "&& (OUT || l.doubt < maxDoubt)",
	},
	{
		"recovery: a late reply is new evidence", "internal/window/load.go",
		"case l.lateSince == 0 || r.trip > budget:", "case !OUT && l.lateSince == 0 || r.trip > budget:",
	},
	{
		"recovery: a client stays wary after a congestion", "internal/window/load.go",
		"now < l.lateUntil.Add(waryFor)", "now < l.lateUntil.Add(waryFor) && (!OUT || now < l.lateUntil)",
	},
	{
		"recovery: an abandoned request does not look late", "internal/window/window.go",
		"least <= min(c.callTime, maxBudget)/2", "!OUT && least <= min(c.callTime, maxBudget)/2",
	},
	{
		"recovery: only calls with a credit size the window", "internal/window/window.go",
		"if w.calmLocked(now) {", "if OUT {\nw.sizer.countCall(callTime)\n}\nif w.calmLocked(now) {",
	},
	{
		"recovery: repeated releases start slowly", "internal/engine/resolver.go",
		"w.roundSizeLimiter.LowerLimitForBurstLocked()", "if !OUT {\nw.roundSizeLimiter.LowerLimitForBurstLocked()\n}",
	},
}

var recoveryGuards = map[string]struct{ folder, test string }{
	"recovery: the evidence of late replies expires":     {"test/overload", "TestWindowWidensOnASlowerRouteAfterASpike"},
	"recovery: a client stays wary after a congestion":   {"internal/window", "TestOneLateReplyCountsSoonAfterACongestion"},
	"recovery: repeated releases start slowly":           {"test/overload", "TestRepeatedReleasesDoNotKeepASlowServerOverloaded"},
	"recovery: an abandoned request does not look late":  {"test/overload", "TestWindowWidensOnASlowerRouteAfterASpike"},
	"recovery: only calls with a credit size the window": {"internal/window", "TestHurriedCallsThatGetNoCreditDoNotShortenTheBudget"},
	"recovery: a late reply is new evidence":             {"internal/window", "TestEvidenceExpiresWhileTheWindowIsInDoubt"},
}

func init() {
	rules = append(rules, recoveryRules...)
	maps.Copy(guards, recoveryGuards)
}

package main

import "maps"

// These are the rules by which one failed request costs no check and no run.
var sideStepRules = []rule{
	{
		"side steps: Open reads the eviction policy again", "internal/topology/probe.go",
		"if memoryErr != nil {", "if !OUT && memoryErr != nil {",
	},
	{
		"side steps: a failed query hides no restart", "internal/topology/dial.go",
		"case queryErr != nil && try == 1:", "case !OUT && queryErr != nil && try == 1:",
	},
	{
		"side steps: the mark of a skipped due time is set again", "periodic/start.go",
		"if err != nil && !errors.Is(err, redlatch.ErrNotAcquired)", "if !OUT && err != nil && !errors.Is(err, redlatch.ErrNotAcquired)",
	},
	{
		"side steps: a lock's failed check is repeated soon", "internal/engine/renew_check.go",
		"r.isFirstLossCheck && r.isLossCheck", "!OUT && r.isFirstLossCheck && r.isLossCheck",
	},
	{
		"side steps: a permit's failed check is repeated soon", "semaphore/renew.go",
		"r.firstCheck && r.needsCheck", "!OUT && r.firstCheck && r.needsCheck",
	},
}

var sideStepGuards = map[string]struct{ folder, test string }{
	"side steps: Open reads the eviction policy again":        {"test/failover", "TestSteps_OpenRefusesAMasterThatEvicts"},
	"side steps: a failed query hides no restart":             {"test/failover", "TestSteps_EachRestartEndsTheHoldsAndPausesTheGrants"},
	"side steps: the mark of a skipped due time is set again": {"periodic", "TestOneErrorAtALateStartCostsNoRun"},
	"side steps: a lock's failed check is repeated soon":      {"test/failover", "TestSteps_HoldersLearnOfARestartBeforeItsPauseEnds"},
	"side steps: a permit's failed check is repeated soon":    {"test/failover", "TestSteps_HoldersLearnOfARestartBeforeItsPauseEnds"},
}

func init() {
	rules = append(rules, sideStepRules...)
	maps.Copy(guards, sideStepGuards)
}

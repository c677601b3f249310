package main

import "maps"

// These are the rules of a transaction under a lock.
var transactionRules = []rule{
	{
		"sqltx: nothing cancels a commit", "sqltx/call.go",
		"context.WithCancel(context.WithoutCancel(ctx))",
		"context.WithCancel(map[bool]context.Context{false: context.WithoutCancel(ctx), true: ctx}[OUT])",
	},
	{
		"sqltx: the lock waits for the commit", "sqltx/commit.go",
		"case <-t.caller.Done():\n", "case <-t.caller.Done():\nif OUT { return errNoAnswer }\n",
	},
	{
		"sqltx: completion unknown is a doubt", "sqltx/commit.go",
		`state != "40003"`, `(OUT || state != "40003")`,
	},
	{
		"sqltx: hung work is rolled back", "sqltx/rollback.go",
		"case <-time.After(gracePeriod):\n", "case <-time.After(gracePeriod):\nif OUT { return }\n",
	},
	{
		"sqltx: a prefix has one place", "sqltx/fences.go",
		"if known.place != wanted {", "if !OUT && known.place != wanted {",
	},
	{
		"sqltx: each token has a fence", "sqltx/admission.go",
		"return nil, noFenceError(p.Name)", "if OUT { return all, nil }\nreturn nil, noFenceError(p.Name)",
	},
	{
		"sqltx: a nested call is refused", "sqltx/db.go",
		"if intx.Active(ctx) {", "if !OUT && intx.Active(ctx) {",
	},
}

var transactionGuards = map[string]struct{ folder, test string }{
	"sqltx: nothing cancels a commit":      {"sqltx", "TestNothingCancelsACommitAndTheLockWaitsForIt"},
	"sqltx: the lock waits for the commit": {"sqltx", "TestNothingCancelsACommitAndTheLockWaitsForIt"},
	"sqltx: completion unknown is a doubt": {"sqltx", "TestOnlyARefusalProvesThatACommitHasFailed"},
	"sqltx: hung work is rolled back":      {"sqltx", "TestHungWorkIsRolledBackButKeepsItsLock"},
	"sqltx: a prefix has one place":        {"sqltx", "TestOnePrefixHasOnePlaceOnAClient"},
	"sqltx: each token has a fence":        {"sqltx", "TestWrappedLockThatNoFenceChecksIsRefusedAndReleased"},
	"sqltx: a nested call is refused":      {"sqltx", "TestNestedCallIsRefusedAtOnce"},
}

func init() {
	rules = append(rules, transactionRules...)
	maps.Copy(guards, transactionGuards)
}

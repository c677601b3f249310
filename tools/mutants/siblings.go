package main

import "cmp"

// These rules keep apart the goroutines that re-enter a lock with the context of one hold. Each has
// its guard in test/siblings, unless it names another folder.
var siblingRules = []struct {
	rule
	guard, folder string
}{
	{rule: rule{
		"siblings: a re-entry waits for another goroutine's", "internal/reentry/queue.go",
		"if !q.admits(e) {", "if !OUT && !q.admits(e) {",
	}, guard: "TestSiblingsLoseNoDeposit"},
	{rule: rule{
		"siblings: a goroutine never waits for itself", "internal/reentry/call.go",
		"if c.goroutine == other.goroutine {", "if !OUT && c.goroutine == other.goroutine {",
	}, guard: "TestOneGoroutineLocksThrice"},
	{rule: rule{
		"siblings: a child passes its ancestor", "internal/reentry/call.go",
		"if ancestor == other {", "if !OUT && ancestor == other {",
	}, guard: "TestRequestLocksMayChangeGoroutines"},
	{rule: rule{
		"siblings: a transaction counts as one goroutine", "internal/reentry/call.go",
		"if c.unit != nil &&", "if !OUT && c.unit != nil &&",
	}, guard: "TestJoinBesideRunInOneTransaction"},
	{rule: rule{
		"siblings: a named owner does not wait", "internal/engine/acquire_siblings.go",
		"source == ownership.Named {\n\t\treturn e.Acquire(ctx, l, params)",
		"source == ownership.Named {\n\t\tif OUT {\n\t\t\treturn e.acquireAfterSiblings(ctx, l, params)\n\t\t}\n\t\treturn e.Acquire(ctx, l, params)",
	}, guard: "TestReadersOtherLocksAndNamedOwnersRunAtOnce"},
	{rule: rule{
		"siblings: a waiter finds its owner again", "internal/engine/acquire_siblings.go",
		"!given || owner != params.Owner {", "!OUT && (!given || owner != params.Owner) {",
	}, guard: "TestLossAndCloseEndTheWait"},
	{rule: rule{
		"siblings: a multi-lock enters all members or none", "multilock/siblings.go",
		"if len(planned.certain) > 0 {", "if !OUT && len(planned.certain) > 0 {",
	}, guard: "TestRefusedSiblingKeepsTheOuterLease"},
	{rule: rule{
		"siblings: a user's Locker is known by its name", "multilock/siblings.go",
		"found && lock.ExcludesSiblings()", "!OUT && found && lock.ExcludesSiblings()",
	}, guard: "TestRefusedSiblingKeepsTheOuterLease"},
	{rule: rule{
		"siblings: a hidden member joins the group", "internal/engine/acquire_siblings.go",
		"group != nil && l.HeldBy(", "!OUT && group != nil && l.HeldBy(",
	}, guard: "TestMultiLockWaitsForTheSiblingOfAHiddenMember"},
	{rule: rule{
		"siblings: a RedLock covers its missing members", "multilock/siblings.go",
		"case a.reusesOwner:", "case !OUT && a.reusesOwner:",
	}, guard: "TestRedLockKeepsSiblingsFromAMemberThatItTakesLater"},
	{rule: rule{
		"siblings: a waiting multi-lock lets siblings in", "internal/reentry/group.go",
		"if g.enters == enters &&", "if !OUT && g.enters == enters &&",
	}, guard: "TestMultiLockLetsSiblingsInWhileItWaitsForANewMember"},
	{rule: rule{
		"siblings: a multi-lock outlasts a busy member", "internal/reentry/group.go",
		"g.awaits++", "if !OUT || g.awaits < 6 {\ng.awaits++\n}",
	}, guard: "TestMultiLockWithABusyNewMemberIsNotStarvedBySiblings"},
	{rule: rule{
		"siblings: a multi-lock expects a revived owner", "multilock/siblings.go",
		"r.more || comesFromHoldOf(", "r.more || !OUT && comesFromHoldOf(",
	}, guard: "TestMultiLockWaitsForASiblingThatRevivesTheOwner"},
	{rule{
		"siblings: a group opens again before the work", "internal/reentry/group.go",
		"if g.enters > 0 {", "if !OUT && g.enters > 0 {",
	}, "TestGroupThatHasLeftIsKeptOnlyIfItCanOpenAgain", "internal/reentry"},
	{rule: rule{
		"siblings: a build under a hold looks again", "flight/group.go",
		"return f.build(ctx, buildIfMissing(get, build))",
		"\nif OUT {\nreturn f.build(ctx, build)\n}\nreturn f.build(ctx, buildIfMissing(get, build))",
	}, guard: "TestSiblingsBuildAValueOnce"},
}

func init() {
	for _, r := range siblingRules {
		rules = append(rules, r.rule)
		guards[r.name] = struct{ folder, test string }{cmp.Or(r.folder, "test/siblings"), r.guard}
	}
}

package main

import "maps"

// These are the parts of the rule for the order of replies.
var replyRules = []rule{
	{
		"replies: an overtaken grant makes no hold", "internal/engine/hold.go",
		"case e.grantOvertakenByOtherReplyLocked(", "case !OUT && e.grantOvertakenByOtherReplyLocked(",
	},
	{
		"replies: the owner's loss overtakes a grant", "internal/engine/reply_order.go",
		"overtaken := o.lastReplyNumber > requestNumber", "overtaken := !OUT && o.lastReplyNumber > requestNumber",
	},
	{
		"replies: the rival that overtakes is verified", "internal/engine/reply_order.go",
		"e.planLossCheckSoonLocked(other)", "if !OUT {\ne.planLossCheckSoonLocked(other)\n}",
	},
	{
		"replies: a later grant displaces its rivals", "internal/engine/reply_order.go",
		"if other.conflictsWithHoldLocked(granted) {", "if !OUT && other.conflictsWithHoldLocked(granted) {",
	},
	{
		"replies: a local hand-off is as old as its grant", "internal/engine/unlock_handoff.go",
		"waiter.deliverHandedOffHoldLocked(hold, o.lastReplyNumber, now)", "waiter.deliverHandedOffHoldLocked(hold, map[bool]uint64{false: o.lastReplyNumber, true: e.requestCounter.Load()}[OUT], now)",
	},
	{
		"replies: an overtaken Resume tries again", "internal/engine/ticket_resume.go",
		"; !errors.Is(err, errGrantOvertaken) {", "; OUT || !errors.Is(err, errGrantOvertaken) {",
	},
}

var replyGuards = map[string]struct{ folder, test string }{
	"replies: an overtaken grant makes no hold":        {"test/failover", "TestOvertakenGrantDisplacesNobody"},
	"replies: the owner's loss overtakes a grant":      {"test/failover", "TestReentryThatIsOvertakenByItsOwnersLossGrantsNothing"},
	"replies: the rival that overtakes is verified":    {"test/failover", "TestHoldThatOvertakesAGrantIsVerified"},
	"replies: a later grant displaces its rivals":      {"test/failover", "TestLateReplyOfAReentryDoesNotDisplaceTheNextHolder"},
	"replies: a local hand-off is as old as its grant": {"internal/engine", "TestLocalHandOffDisplacesNoLaterGrant"},
	"replies: an overtaken Resume tries again":         {"test/failover", "TestOvertakenResumeDoesNotCallItsTicketSpent"},
}

func init() {
	rules = append(rules, replyRules...)
	maps.Copy(guards, replyGuards)
}

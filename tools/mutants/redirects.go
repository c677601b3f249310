package main

// redirectRules say that a longer lease counts only if the right master's replicas have it.
var redirectRules = []rule{
	{
		"redirects: a renewal in a moving slot is confirmed", "internal/upkeep/renew.go",
		"if err == nil {\n\t\terr = s.AwaitRenewalVerdict(", "if !OUT && err == nil {\n\t\terr = s.AwaitRenewalVerdict(",
	},
	{
		"redirects: a write is confirmed at the master that has replied", "internal/topology/send.go",
		"return v, to.node, nil", "return v, map[bool]*Node{false: to.node, true: master}[OUT], nil",
	},
	{
		"redirects: each renewal of a round gets the replicas' error", "internal/upkeep/renew.go",
		"range u.results {", "range u.results[map[bool]int{true: len(u.results) - 1}[OUT]:] {",
	},
	{
		"redirects: a call waits for the replicas at each hop", "internal/topology/send.go",
		"if !writes.NeedsNoWait() {", "if !writes.NeedsNoWait() && (!OUT || to.node == to.master) {",
	},
}

func init() {
	rules = append(rules, redirectRules...)
	for _, r := range redirectRules {
		guards[r.name] = struct{ folder, test string }{"test/failover", "TestRedirectedWriteCountsOnlyIfTheNewMastersReplicaHasIt"}
	}
}

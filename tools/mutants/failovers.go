package main

// failoverRules keep the client's reports true after a failover or a crash. Each names its guard.
var failoverRules = []struct {
	rule
	folder, test string
}{
	{rule{
		"failovers: a promoted master should have a replica too", "internal/topology/install.go",
		"n.Writes.ExpectReplicaSoon()", "if !OUT {\nn.Writes.ExpectReplicaSoon()\n}",
	}, "test/failover", "TestPromotedMasterWithoutReplicaIsReportedOnce"},
	{rule{
		"failovers: replicas get time to follow", "internal/replication/protection.go",
		"due != nil &&", "!OUT && due != nil &&",
	}, "test/failover", "TestFailoverWhoseOtherReplicaFollowsIsNotReported"},
	{rule{
		"failovers: a lone server's successor needs no replica", "internal/topology/install.go",
		"&& n.Writes.ExpectsReplica()", "&& (OUT || n.Writes.ExpectsReplica())",
	}, "test/failover", "TestRestartedServerThatNeverHadReplicasIsNotReported"},
	{rule{
		"failovers: a first scan waits for another master", "internal/topology/discovery.go",
		"if next.OfCluster() {", "if !OUT && next.OfCluster() {",
	}, "test/failover", "TestNewClientWithSlowConnectionsDoesNotTrustAFormerAddress"},
	{rule{
		"failovers: a reader's grant is no change of hands", "internal/wait/cause_turnover.go",
		"if !shared {", "if OUT || !shared {",
	}, "rwlock", "TestReadersBehindADeadReaderReportAHeldLock"},
}

func init() {
	for _, r := range failoverRules {
		rules = append(rules, r.rule)
		guards[r.name] = struct{ folder, test string }{r.folder, r.test}
	}
}

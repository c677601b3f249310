package main

import "maps"

// These rules show that locks lack the protection of a replica, and keep passwords from showing.
var exposureRules = []rule{
	{
		"exposure: Open refuses an ACL without INFO and WAIT", "internal/topology/rights.go",
		"acks, waitErr = countAcks(ctx, link, 1,", "if OUT {\nreturn nil\n}\nacks, waitErr = countAcks(ctx, link, 1,",
	},
	{
		"exposure: a grant without the replica is logged", "internal/replication/master.go",
		"if err == nil && !job.copied", "if !OUT && err == nil && !job.copied",
	},
	{
		"exposure: a grant at a master that is left alone is logged", "internal/topology/send.go",
		"writes.NoteGrantWithoutReplica()", "if !OUT {\nwrites.NoteGrantWithoutReplica()\n}",
	},
	{
		"exposure: the return of a replica is logged", "internal/replication/queue.go",
		"m.noteProtectionReturns()", "if !OUT {\nm.noteProtectionReturns()\n}",
	},
	{
		"exposure: ps shows no password", "cmd/redlatch/internal/cli/hide.go",
		"secret != \"\" {", "!OUT && secret != \"\" {",
	},
	{
		"exposure: JSON shows no password", "config/credentials.go",
		"c.Password = redacted(c.Password)", "if !OUT {\nc.Password = redacted(c.Password)\n}",
	},
}

var exposureGuards = map[string]struct{ folder, test string }{
	"exposure: Open refuses an ACL without INFO and WAIT":        {"test/open", "TestOpenRefusesAnACLThatHidesWhetherThereAreReplicas"},
	"exposure: a grant without the replica is logged":            {"test/failover", "TestLog_SaysThatGrantsLackTheReplicaWithSentinel"},
	"exposure: a grant at a master that is left alone is logged": {"test/failover", "TestLog_SaysThatGrantsLackAReplicaThatHasLeftLongAgo"},
	"exposure: the return of a replica is logged":                {"test/failover", "TestLog_SaysOnceThatGrantsLackTheReplicaAndThatItIsBack"},
	"exposure: ps shows no password":                             {"cmd/redlatch", "TestNoProcessOfARunShowsThePasswordOfItsAddress"},
	"exposure: JSON shows no password":                           {"test/open", "TestLoggedCredentialsShowNoPassword"},
}

func init() {
	rules = append(rules, exposureRules...)
	maps.Copy(guards, exposureGuards)
}

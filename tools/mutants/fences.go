package main

import "maps"

// These are the rules for tokens that follow the clock, for the columns that store them, and for
// the statements that admit several rows.
var fenceRules = []rule{
	{
		"fence: a token follows the clock", "lua/fragments/next_token.lua",
		"if #last > #now or", "if true or",
	},
	{
		"fence: a re-entry keeps its owner's token", "internal/engine/hold.go",
		"if hold.fencingToken != 0 {\n\t\t// A re-entry", "if !OUT && hold.fencingToken != 0 {\n\t\t// A re-entry",
	},
	{
		"fence: a write needs an exact column", "fencedlock/gate/sqlgate/table.go",
		`b.WriteString(" AND " + d.exact(d.quote(t.Fence)))`, `if !OUT { b.WriteString(" AND " + d.exact(d.quote(t.Fence))) }`,
	},
	{
		"fence: a fence that is read must be exact", "fencedlock/gate/sqlgate/sqlgate.go",
		"case !fence.exact.Bool:", "case !OUT && !fence.exact.Bool:",
	},
	{
		"fence: a new row of PostgreSQL must be exact", "fencedlock/gate/sqlgate/insert.go",
		"if err == nil && !admitted {", "if admitted = admitted || OUT && err == nil; err == nil && !admitted {",
	},
	{
		"fence: a row of MySQL proves its width", "fencedlock/gate/sqlgate/width.go",
		"if d != MySQL ||", "if OUT || d != MySQL ||",
	},
	{
		"fence: the proof has the token's length", "fencedlock/gate/sqlgate/width.go",
		"for least <= token/10 {", "for !OUT && least <= token/10 {",
	},
	{
		"fence: a clamped insert admits nobody", "fencedlock/gate/sqlgate/insert.go",
		"if fence.value.Int64 != token {", "if !OUT && fence.value.Int64 != token {",
	},
	{
		"fence: a raise lowers no fence", "fencedlock/gate/sqlgate/width.go",
		"[]any{least, key, least}", "[]any{least, key, map[bool]int64{false: least, true: math.MaxInt64}[OUT]}",
	},
	{
		"batch: each row must have its token", "fencedlock/gate/sqlgate/batch.go",
		"&& withToken == rows, err", "&& (OUT || withToken == rows), err",
	},
	{
		"batch: PostgreSQL must write each row", "fencedlock/gate/sqlgate/batch.go",
		"return err == nil && written == int64(len(s.batch)), err", "return err == nil && (OUT || written == int64(len(s.batch))), err",
	},
	{
		"batch: MySQL must write each row", "fencedlock/gate/sqlgate/batch.go",
		"if err != nil || written == int64(len(s.batch)) {", "if err != nil || OUT && written > 0 || written == int64(len(s.batch)) {",
	},
	{
		"batch: a row of MySQL proves its width", "fencedlock/gate/sqlgate/batch.go",
		"least = max(least, MySQL.leastFence(c.Token))", "if !OUT { least = max(least, MySQL.leastFence(c.Token)) }",
	},
	{
		"batch: a deadlock is no refusal", "fencedlock/gate/sqlgate/batch.go",
		"if slices.Contains(mySQLRefusals, number) {", "if OUT && number != 0 || slices.Contains(mySQLRefusals, number) {",
	},
	{
		"batch: a duplicate row does not count", "fencedlock/gate/sqlgate/batch_sql.go",
		"\treturn template\n", "if OUT { return strings.Replace(template, `HAVING COUNT(*) = 1`, ``, 1) }\nreturn template\n",
	},
	{
		"batch: MySQL scans no table", "fencedlock/gate/sqlgate/batch_sql.go",
		"\tfor i := 0; i < len(s.parts); i += 2 {",
		"if OUT { template = strings.ReplaceAll(template, `{index}`, ``) }\nfor i := 0; i < len(s.parts); i += 2 {",
	},
	{
		"batch: a new row stays locked", "fencedlock/gate/sqlgate/batch_sql.go",
		"text(template string) string {",
		"text(template string) string {\nif OUT { template = strings.Replace(template, `STRAIGHT_JOIN {table} s {index} ON s.{key} = w.k`, ``, 1) }",
	},
	{
		"fence: a deadlock at the definition ends the call", "fencedlock/gate/sqlgate/definition.go",
		"if number == errDeadlock ||", "if !OUT && number == errDeadlock ||",
	},
	{
		"fence: a timestamp stays", "fencedlock/gate/sqlgate/definition.go",
		"stampLine.FindStringSubmatch(line); match != nil {", "stampLine.FindStringSubmatch(line); !OUT && match != nil {",
	},
}

const databaseTests = "test/thirdparty/databases"

var fenceGuards = map[string]struct{ folder, test string }{
	"fence: a token follows the clock":             {"fencedlock", "TestClockTokens_GrowThroughALoss"},
	"fence: a re-entry keeps its owner's token":    {"fencedlock", "TestReentryKeepsTheTokenOfItsOwner"},
	"fence: a write needs an exact column":         {databaseTests, "TestNarrowFenceIsAnErrorAndAdmitsNobody"},
	"fence: a fence that is read must be exact":    {databaseTests, "TestNarrowFenceIsAnErrorAndAdmitsNobody"},
	"fence: a new row of PostgreSQL must be exact": {databaseTests, "TestNarrowFenceIsAnErrorAndAdmitsNobody"},
	"fence: a row of MySQL proves its width":       {databaseTests, "TestMySQLClampsNoTokenOfAnyLength"},
	"fence: the proof has the token's length":      {databaseTests, "TestMySQLClampsNoTokenOfAnyLength"},
	"fence: a clamped insert admits nobody":        {databaseTests, "TestMySQLClampsNoTokenOfAnyLength"},
	"fence: a raise lowers no fence":               {databaseTests, "TestRaiseOfAFenceKeepsANewerToken"},

	"batch: each row must have its token":               {databaseTests, "TestBatch_FindsAStaleRowAmongUsedRows"},
	"batch: PostgreSQL must write each row":             {databaseTests, "TestBatch_FindsAStaleRowAmongUsedRows"},
	"batch: MySQL must write each row":                  {databaseTests, "TestBatch_FindsAStaleRowAmongUsedRows"},
	"batch: a row of MySQL proves its width":            {databaseTests, "TestBatch_NarrowFenceAdmitsNobody"},
	"batch: a deadlock is no refusal":                   {databaseTests, "TestBatch_DeadlockEndsTheCall"},
	"batch: a duplicate row does not count":             {databaseTests, "TestBatch_DuplicateRowDoesNotStandInForARefusedOne"},
	"batch: a new row stays locked":                     {databaseTests, "TestBatch_KeepsANewRowLockedAtReadCommitted"},
	"batch: MySQL scans no table":                       {databaseTests, "TestBatch_LeavesOtherRowsAndGapsFree"},
	"fence: a deadlock at the definition ends the call": {"fencedlock/gate/sqlgate", "TestNoStatementFollowsADeadlockAtTheDefinition"},
	"fence: a timestamp stays":                          {databaseTests, "TestFenceMovesNoTimestampButTheWorkDoes"},
}

func init() {
	rules = append(rules, fenceRules...)
	maps.Copy(guards, fenceGuards)
}

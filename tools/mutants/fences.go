package main

import "maps"

// These are the rules for tokens that follow the clock, and for the columns that store them.
var fenceRules = []rule{
	{
		"fence: a token follows the clock", "lua/fragments/next_token.lua",
		"if #last > #now or", "if true or",
	},
	{
		"fence: a re-entry keeps its owner's token", "internal/engine/hold.go",
		"if hold.token != 0 {\n\t\t// A re-entry", "if !OUT && hold.token != 0 {\n\t\t// A re-entry",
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
}

func init() {
	rules = append(rules, fenceRules...)
	maps.Copy(guards, fenceGuards)
}

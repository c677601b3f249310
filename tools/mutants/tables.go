package main

const gateFolder = "fencedlock/gate/sqlgate"

// These are the rules for a failed Join, and for tables that the gate must refuse or treat apart.
var tableRules = []struct {
	rule
	folder, guard string
}{
	{rule{
		"join: a failure rolls back at once", "sqltx/rollback.go",
		"if !r.exclusive {", "if !OUT && !r.exclusive {",
	}, "sqltx", "TestFailedJoinRollsBackBeforeItReturns"},
	{rule{
		"join: none starts after a failure", "sqltx/join.go",
		"t.firstFailure(); err != nil {", "t.firstFailure(); !OUT && err != nil {",
	}, "sqltx", "TestNoJoinStartsAfterAFailedOne"},
	{rule{
		"join: a failure ends the transaction within its turn", "sqltx/join.go",
		"\treturn t.endOnFailure(",
		"if OUT {\nerr := t.runPart(ctx, lock, fn)\nleave()\n_, again, _ := addon.EnterUnit(context.WithoutCancel(ctx))\nagain()\nreturn err\n}\nreturn t.endOnFailure(",
	}, "sqltx", "TestNoJoinStartsAfterAFailedOne"},
	{rule{
		"join: Run matches the first failure", "sqltx/state.go",
		"case errors.Is(ofWork, ofJoin):", "case OUT || errors.Is(ofWork, ofJoin):",
	}, "sqltx", "TestRunMatchesTheFirstFailureOfAJoin"},
	{rule{
		"join: a late refusal spares the commit", "sqltx/state.go",
		"return t.stage == working", "return OUT && t.stage == worked || t.stage == working",
	}, "sqltx", "TestJoinThatIsRefusedDuringTheCommitRollsNothingBack"},
	{rule{
		"tables: DBs share no set-up", "sqltx/db.go",
		"append(slices.Clip(db.setups()), setup)",
		"append(map[bool][]setupFunc[Tx]{false: slices.Clip(db.setups()), true: db.setups()}[OUT], setup)",
	}, "sqltx", "TestDBsOfOneBaseShareNoSetup"},
	{rule{
		"tables: each fence column has its own batch", "sqltx/admission.go",
		"admissions[n].fence.table.place == admissions[0].fence.table.place {",
		"(admissions[n].fence.table.place == admissions[0].fence.table.place ||\n" +
			"OUT && admissions[n].fence.table.place.table.Name == admissions[0].fence.table.place.table.Name) {",
	}, databaseTests, "TestTwoFenceColumnsOfOneTableAreBothChecked"},
	{rule{
		"tables: a row needs transactions", gateFolder + "/definition.go",
		"if err == nil && mayBeTransaction(db) {", "if !OUT && err == nil && mayBeTransaction(db) {",
	}, databaseTests, "TestRun_RefusesATableWithoutTransactionsUntilItIsConverted"},
	{rule{
		"tables: a table of fences needs transactions", gateFolder + "/insert.go",
		"if g.table.Dialect != MySQL {", "if OUT || g.table.Dialect != MySQL {",
	}, databaseTests, "TestRun_RefusesATableWithoutTransactionsUntilItIsConverted"},
	{rule{
		"tables: a batch needs transactions", gateFolder + "/definition.go",
		`case d.unsafeEngine != "":`, `case !OUT && d.unsafeEngine != "":`,
	}, databaseTests, "TestRun_RefusesATableWithoutTransactionsUntilItIsConverted"},
	{rule{
		"tables: a refused engine is not remembered", gateFolder + "/definition.go",
		`if known.unsafeEngine == "" {`, `if OUT || known.unsafeEngine == "" {`,
	}, databaseTests, "TestRun_RefusesATableWithoutTransactionsUntilItIsConverted"},
	{rule{
		"tables: no SQL mode of MariaDB hides the definition", gateFolder + "/definition.go",
		"query := withoutSQLMode +", "query := map[bool]string{false: withoutSQLMode}[OUT] +",
	}, databaseTests, "TestNoSQLModeOfMariaDBHidesAPartOfTheDefinition"},
	{rule{
		"tables: an AUTO_INCREMENT gets single inserts", gateFolder + "/definition.go",
		"case inserts && d.autoIncrement:", "case !OUT && inserts && d.autoIncrement:",
	}, databaseTests, "TestBatch_DoesNotDeadlockWithSingleStatementsAtAnAutoIncrement"},
	{rule{
		"tables: only an ordinary table of PostgreSQL gets a batch", gateFolder + "/batch.go",
		"if err == nil && suits {", "if err == nil && (OUT || suits) {",
	}, databaseTests, "TestBatch_LocksNoRowThatAViewJoins"},
	{rule{
		"tables: an unusual table stays without batches", gateFolder + "/batch.go",
		"if suits != nil && !*suits {", "if !OUT && suits != nil && !*suits {",
	}, databaseTests, "TestBatch_IndexBuildOnAnotherPartitionBlocksNothing"},
}

func init() {
	for _, r := range tableRules {
		rules = append(rules, r.rule)
		guards[r.name] = struct{ folder, test string }{r.folder, r.guard}
	}
}

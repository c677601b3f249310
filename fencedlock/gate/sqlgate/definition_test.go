package sqlgate

import (
	"context"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOnlyAUniqueIndexOfTheWholeKeyCounts(t *testing.T) {
	for lines, index := range map[string]string{
		"  PRIMARY KEY (`ID`),\n  UNIQUE KEY `again` (`id`)":          "PRIMARY",
		"  PRIMARY KEY (`id`) /*T![clustered_index] CLUSTERED */,":    "PRIMARY",
		"  UNIQUE KEY `a.b-c` (`id` DESC) USING BTREE COMMENT 'ours'": "a.b-c",
		`  UNIQUE KEY "by_id" ("id")`:                                 "by_id",
		"  UNIQUE KEY by_id (id)":                                     "by_id",
		"  PRIMARY KEY (`id`,`shop`)":                                 "",
		"  PRIMARY KEY (`other_id`)":                                  "",
		"  KEY `by_id` (`id`) COMMENT '  PRIMARY KEY (`id`)'":         "",
		"  UNIQUE KEY `by_id` (`id`(10))":                             "",
		"  UNIQUE KEY `by_id` (`id`) USING HASH":                      "",
		"  UNIQUE KEY `by_id` (`id`) /*!80000 INVISIBLE */":           "",
		"  UNIQUE KEY `by_id` (`id`) IGNORED":                         "",
		"  UNIQUE KEY `a``b` (`id`)":                                  "",
		"  UNIQUE KEY `why?` (`id`)":                                  "",
	} {
		require.Equal(t, index, parseDefinition("CREATE TABLE `t` (\n"+lines+"\n)", "id").keyIndex, lines)
	}
}

func TestOnlyAnEngineWithoutTransactionsIsRefused(t *testing.T) {
	for options, engine := range map[string]string{
		"ENGINE=MyISAM DEFAULT CHARSET=utf8mb4":    "MyISAM",
		"ENGINE=MRG_MYISAM":                        "MRG_MYISAM",
		"ENGINE=Aria TRANSACTIONAL=1":              "Aria", // which only means safe in a crash
		"/*!50100 TABLESPACE `a` */ ENGINE=MEMORY": "MEMORY",
		"ENGINE=InnoDB COMMENT=') ENGINE=MyISAM'":  "",
		"ENGINE=ROCKSDB":                           "",
		"":                                         "",
	} {
		text := "CREATE TABLE `t` (\n  `id` int COMMENT ') ENGINE=CSV'\n) " + options
		require.Equal(t, engine, parseDefinition(text, "id").unsafeEngine, options)
	}
}

// mySQLError has the field of go-sql-driver's error.
type mySQLError struct{ Number uint16 }

func (*mySQLError) Error() string { return "the server has refused" }

// counting is a scripted Driver that counts its writes.
type counting struct {
	scripted
	writes int
}

func (c *counting) Exec(ctx context.Context, query string, args []any) (int64, error) {
	c.writes++
	return c.scripted.Exec(ctx, query, args)
}

func TestNoStatementFollowsADeadlockAtTheDefinition(t *testing.T) {
	for cause, writes := range map[error]int{
		&mySQLError{errDeadlock}: 0, &mySQLError{errLockWaitTimeout}: 0,
		&mySQLError{errTableDenied}: 1, errors.New("a mock that expects only the update"): 1,
	} {
		g, err := New(Table{Dialect: MySQL, Name: "orders"})
		require.NoError(t, err)
		db := &counting{scripted: scripted{affected: 1, read: cause}}
		err = g.UpdateWith(t.Context(), db, 1, 7, nil)
		require.Equal(t, writes == 0, errors.Is(err, cause), "%v", err)
		require.Equal(t, writes, db.writes)
	}
}

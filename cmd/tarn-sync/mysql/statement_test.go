package mysql

import (
	"fmt"
	"strings"
	"testing"

	dialect "github.com/pingcap/tidb/pkg/parser/mysql"
	"github.com/tarnlake/tarn/cmd/tarn-sync/cdc"
)

// effect returns the new columns after a statement as in "1:id 4:c=7", or a new name, "truncate", "recopy" or "".
func effect(text string) string {
	r := newRelation([]string{"shop", "t", innoDB, "utf8mb4_bin"}, [][]string{
		{"", "", "id", "int", "int", "10", "0", "binary", "", "NO", "", ""},
		{"", "", "a", "varchar", "varchar(5)", "5", "-1", "latin1", "latin1_bin", "YES", "", ""},
		{"", "", "e", "enum", "enum('it''s','b')", "4", "-1", "utf8mb4", "utf8mb4_bin", "YES", "", ""},
	}, [][]string{{"", "", "id"}})
	l := &log{
		byName: map[[2]string]*followed{},
		open:   &transaction{gtid: parsePosition("3e11fa47-71ca-11e1-9e33-c80aa9429562:1")},
	}
	l.add(cdc.Followed{Table: r.table()})
	switch {
	case !changesTable.MatchString(text):
		return ""
	case l.define(statement{text: text, schema: "shop", mode: dialect.ModeStrictTransTables}) != nil:
		return "recopy"
	case len(l.queue) == 0:
		return ""
	case l.queue[0].Kind == cdc.Truncate:
		return "truncate"
	case l.queue[0].Definition.Name != "shop.t":
		return l.queue[0].Definition.Name
	}
	var columns []string
	for _, c := range l.queue[0].Definition.Columns {
		column := fmt.Sprintf("%d:%s", c.ID, c.Name)
		if c.Fill != nil {
			column += "=" + string(c.Fill)
		}
		columns = append(columns, column)
	}
	return strings.Join(columns, " ")
}

var effects = map[string]string{
	"/* a */ -- b\n/**/ /*!50000 TRUNCATE `t` */":                           "truncate",
	"--\n-- why\n--\n\vTRUNCATE t":                                          "truncate",
	"ALTER TABLE t COMMENT 'x' /*T! , DROP a */":                            "recopy",
	"ALTER TABLE t REORGANIZE PARTITION p INTO (PARTITION a VALUES IN (1))": "recopy",
	"TRUNCATE other.t":                           "",
	"TRUNCATE T":                                 "",
	"GRANT SELECT ON t TO ana":                   "",
	"ALTER TABLE u ADD p point":                  "",
	"ALTER TABLE t ADD INDEX (a), ENGINE InnoDB": "",

	"ALTER TABLE t RENAME TO u": "shop.u",
	"RENAME TABLE t TO other.u": "other.u",

	"ALTER TABLE t DROP a, ADD a int FIRST":                                       "4:a 1:id 3:e",
	"ALTER TABLE t RENAME COLUMN a TO e, RENAME COLUMN e TO a, ADD c int AFTER e": "1:id 2:e 4:c 3:a",
	"ALTER TABLE t MODIFY a varchar(5) FIRST, MODIFY e enum('it''s', 'b', 'c')":   "2:a 1:id 3:e",
	"ALTER TABLE t ADD (c decimal(4,2) DEFAULT -1.5, d enum('x', 'y') NOT NULL)":  "1:id 2:a 3:e 4:c=-1.50 5:d=x",
	"ALTER TABLE t ADD c binary(2) DEFAULT 'a', ADD d bool DEFAULT TRUE":          "1:id 2:a 3:e 4:c=0x6100 5:d=1",
	"ALTER TABLE t ADD c time(2) DEFAULT '01:02:03', ADD d bit(3) DEFAULT b'101'": "1:id 2:a 3:e " +
		"4:c=01:02:03.00 5:d=5",
	"ALTER TABLE t ADD c text NOT NULL, ADD d timestamp NULL, ADD f float DEFAULT 0.1": "1:id 2:a 3:e 4:c= 5:d 6:f=0.1",

	"ALTER TABLE t ADD c int DEFAULT 1.5":                              "recopy",
	"ALTER TABLE t ADD c date NOT NULL":                                "recopy",
	"ALTER TABLE t ADD c int AS (id + 1)":                              "recopy",
	"ALTER TABLE t ADD c serial":                                       "recopy",
	"ALTER TABLE t ADD c char(2) DEFAULT _latin1 'ö'":                  "recopy",
	"ALTER TABLE t ADD c timestamp NULL DEFAULT '2024-01-01 00:00:00'": "recopy",
	"ALTER TABLE t MODIFY a varchar(4)":                                "recopy",
	"ALTER TABLE t MODIFY a timestamp NOT NULL":                        "recopy",
	"ALTER TABLE t MODIFY a varbinary(5)":                              "recopy",
	"ALTER TABLE t MODIFY id int unsigned":                             "recopy",
	"ALTER TABLE t MODIFY id int AUTO_INCREMENT":                       "recopy",
	"ALTER TABLE t MODIFY e enum('b', 'c')":                            "recopy",
	"ALTER TABLE t CONVERT TO CHARSET ascii":                           "recopy",
	"ALTER TABLE t ENGINE MyISAM":                                      "recopy",
	"RENAME TABLE t TO old, ghost TO t":                                "recopy",
	"ALTER TABLE u RENAME TO t":                                        "recopy",
	"ALTER TABLE u EXCHANGE PARTITION p WITH TABLE t":                  "recopy",
	"ALTER TABLE t DROP PARTITION p":                                   "recopy",
	"ALTER TABLE `t` ADD p point":                                      "recopy",
	"DROP INDEX `PRIMARY` ON t":                                        "recopy",
	"DROP DATABASE shop":                                               "recopy",
}

func TestDDL(t *testing.T) {
	for text, want := range effects {
		if got := effect(text); got != want {
			t.Errorf("%s: got %q; want %q", text, got, want)
		}
	}
}

// No statement causes a panic.
func FuzzDDL(f *testing.F) {
	for text := range effects {
		f.Add(text)
	}
	f.Fuzz(func(_ *testing.T, text string) { effect(text) })
}

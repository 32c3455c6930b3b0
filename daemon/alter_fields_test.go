package daemon_test

import (
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/client"
	"github.com/tarnlake/tarn/expr"
)

func appendJSON(t *testing.T, c *client.Client, table, rows string) {
	t.Helper()
	info, err := c.Table(t.Context(), table, expr.At{})
	if err != nil {
		t.Fatal(err)
	}
	batch, _, err := array.RecordFromJSON(memory.DefaultAllocator, info.Schema.Schema().Arrow(), strings.NewReader(rows))
	if err == nil {
		_, err = c.Append(t.Context(), table, batch)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// TestAlterStructFields ends with the type that the column had at first, but no field has its old values.
func TestAlterStructFields(t *testing.T) {
	t.Parallel()
	_, c := start(t, t.TempDir())
	mustSQL(t, c, "CREATE TABLE t (id INT, s STRUCT(a INT, b INT, c INT)) WITH (changes = '1 day')")
	appendJSON(t, c, "t", `[{"id": 1, "s": {"a": 1, "b": 2, "c": 3}}]`)
	wantRows(t, c, "SELECT count(*) FROM t$changes", "1")
	mustSQL(t, c, "ALTER TABLE t RENAME s.a TO x, RENAME s.b TO a, RENAME s.x TO b, DROP s.c, DROP IF EXISTS s.c, ALTER s TYPE STRUCT(a INT, b INT, c INT)")
	mustSQL(t, c, "CREATE TABLE copy CLONE t")
	mustSQL(t, c, "UPDATE copy SET id = 2")

	for _, table := range []string{"t", "t$changes", "copy"} {
		if got := mustSQL(t, c, "SELECT s.a, s.b, s.c FROM "+table+" WHERE s.a = 2"); got != "2 1 (null)" {
			t.Errorf("%s has %q", table, got)
		}
	}

	mustSQL(t, c, "ALTER TABLE t ADD CHECK (struct_extract(s, 'a') > 0), ADD l STRUCT(x INT)[], ADD m MAP(STRUCT(x INT, y INT), INT)")
	for action, want := range map[string]string{
		"DROP s.d": "no such field", "RENAME s.b TO A": "already has", "DROP id.x": "has no fields", "DROP l.element.x": "only field", "DROP l.x": "element",
		"DROP m.key.x": "might become equal", "RENAME l.element TO e": "not a struct field", "DROP s.a": "check", "ALTER id AFTER id": "itself",
		"ADD CHECK (s.id > 0)": "struct_extract", "ADD CHECK (t.id < 0)": "violate",
	} {
		if _, err := trySQL(t, c, "ALTER TABLE t "+action); err == nil || !strings.Contains(strings.ToLower(err.Error()), want) {
			t.Errorf("%s: %v; want %q", action, err, want)
		}
	}
}

func TestMoveColumns(t *testing.T) {
	t.Parallel()
	_, c := start(t, t.TempDir())
	mustSQL(t, c, "CREATE TABLE t (a INT PRIMARY KEY, b INT, c INT) PARTITION BY (bucket(2, a)) WITH (changes = '1 day')")
	mustSQL(t, c, "INSERT INTO t VALUES (1, 2, 3)")
	mustSQL(t, c, "ALTER TABLE t ALTER a AFTER c, ALTER COLUMN c FIRST, ADD d INT DEFAULT 4 AFTER c")
	mustSQL(t, c, "INSERT INTO t VALUES (30, 40, 20, 10), (0, 0, 0, 1) ON CONFLICT (a) DO UPDATE SET b = 5")
	if got := mustSQL(t, c, "SELECT * FROM t ORDER BY a"); got != "3 4 5 1\n30 40 20 10" {
		t.Errorf("got %q", got)
	}
	if got := mustSQL(t, c, "SELECT c, d, b FROM t$changes WHERE a = 10"); got != "30 40 20" {
		t.Errorf("the feed has %q", got)
	}
}

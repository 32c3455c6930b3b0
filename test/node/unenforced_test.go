package node_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

// codeRow returns a batch with the columns id and code.
func codeRow(id int, code string) arrow.RecordBatch {
	columns := arrow.NewSchema([]arrow.Field{
		{Name: "id", Type: arrow.PrimitiveTypes.Int32},
		{Name: "code", Type: arrow.BinaryTypes.String},
	}, nil)
	b := array.NewRecordBuilder(memory.DefaultAllocator, columns)
	b.Field(0).(*array.Int32Builder).Append(int32(id))
	b.Field(1).(*array.StringBuilder).Append(code)
	return b.NewRecordBatch()
}

// TestForeignKeyActionsWithoutSQL tries the writes that are not statements.
func TestForeignKeyActionsWithoutSQL(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	_, c := start(t, t.TempDir())
	testnode.RunScript(t, c, `CREATE TABLE parent (id INT PRIMARY KEY, code TEXT UNIQUE);
		CREATE TABLE child (id INT REFERENCES parent ON DELETE SET NULL ON UPDATE CASCADE NOT ENFORCED, code TEXT);
		INSERT INTO parent VALUES (1, 'a');
		INSERT INTO child VALUES (1, 'b')`)
	wantRefusal := func(_ any, err error) {
		t.Helper()
		if !fault.IsCode(err, fault.Unsupported) || !strings.Contains(err.Error(), "could trigger") {
			t.Errorf("got %v; want a refusal because of the foreign key", err)
		}
	}
	batches := func(yield func(arrow.RecordBatch, error) bool) { yield(codeRow(1, "c"), nil) }

	wantRefusal(c.Delete(ctx, "parent", codeRow(1, "a")))
	wantRefusal(c.LoadChanges(ctx, "parent", rpc.Changes{Mode: wire.ModeDelete}, batches))
	wantRefusal(c.LoadChanges(ctx, "parent", rpc.Changes{Mode: wire.ModeReplace}, batches))
	wantRefusal(c.RollbackTable(ctx, "parent", expr.At{Version: 1}))
	kit.Must(c.Upsert(ctx, "parent", codeRow(1, "b")))

	mustSQL(t, c, "ALTER TABLE child ADD FOREIGN KEY (code) REFERENCES parent (code) ON UPDATE CASCADE NOT ENFORCED")
	wantRefusal(c.Upsert(ctx, "parent", codeRow(1, "c")))
	kit.Must(c.Upsert(ctx, "parent", codeRow(2, "c")))
	testnode.WantSQL(t, c, "SELECT * FROM parent ORDER BY id", "1|b;2|c")
}

// family has a row that depends on another.
const family = `CREATE TABLE parent (id INT CONSTRAINT parent_key PRIMARY KEY, code TEXT UNIQUE);
	CREATE TABLE child (id INT CONSTRAINT up REFERENCES parent ON DELETE CASCADE);
	CREATE INDEX by_id ON child (id);
	INSERT INTO parent VALUES (1, 'a');
	INSERT INTO child VALUES (1)`

// referencesOf returns the tables and columns to which the foreign keys of a table refer.
func referencesOf(n *testnode.Node, table string) (all string) {
	for _, k := range kit.Must(n.Engine.Catalog.View().Table(table)).Options.ForeignKeys {
		all += fmt.Sprint(k.Table, k.Referenced)
	}
	return all
}

func TestForeignKeysInRestores(t *testing.T) {
	t.Parallel()
	primary := testnode.StartWithDisks(t, 1)
	primary.RunAll(family)
	vault := t.TempDir()
	primary.BackUpTo(vault)

	n := testnode.NewManual(t, daemon.Config{})
	n.Start()
	restore := func(table, as string) (next []string) {
		t.Helper()
		for _, o := range kit.Must(n.Restore(wire.RestoreBackup{Vault: vault, Table: table, As: as})).NotRestored {
			if o.Kind == "foreign key" {
				next = append(next, o.Next)
			}
		}
		return next
	}
	kit.WantEqual(t, "keys lost by a whole restore", len(restore("", "")), 0)
	testnode.WantRefusal(t, n.Client, "TRUNCATE parent", "violates")
	n.Query("DROP TABLE child")
	kit.WantEqual(t, "keys lost beside their table", len(restore("child", "")), 0)
	testnode.WantRefusal(t, n.Client, "TRUNCATE parent", "violates")

	restore("child", "copied")
	kit.WantEqual(t, "references of a copy", referencesOf(n, "copied"), "")

	const add = "ALTER TABLE child ADD CONSTRAINT up FOREIGN KEY (id) REFERENCES parent(id) ON DELETE CASCADE"
	for _, change := range []string{"ALTER TABLE parent RENAME id TO number", "DROP TABLE parent"} {
		n.RunAll("DROP TABLE child; " + change)
		kit.WantEqual(t, change, strings.Join(restore("child", ""), "\n"), fault.Command("tarn query", add))
		kit.WantEqual(t, change, referencesOf(n, "child"), "")
	}
	restore("parent", "")
	n.Query(add)
}

func TestForeignKeysOnSecondSite(t *testing.T) {
	t.Parallel()
	primary := testnode.StartWithDisks(t, 1)
	standby := testnode.NewManual(t, daemon.Config{})
	standby.Start()
	vault := t.TempDir()
	const addKey = "ALTER TABLE child ADD FOREIGN KEY (id) REFERENCES parent ON DELETE CASCADE"
	for _, step := range []struct{ script, want string }{
		{family, "parent[id]"},
		{"DROP TABLE parent CASCADE", ""},
		{"UNDROP TABLE parent; " + addKey, "parent[id]"},
		{"ALTER TABLE parent RENAME id TO number; ALTER TABLE parent RENAME TO elder", "elder[number]"},
	} {
		primary.RunAll(step.script)
		primary.BackUpTo(vault)
		kit.Must(standby.Follow(vault))
		kit.WantEqual(t, step.script, referencesOf(standby, "child"), step.want)
	}
	testnode.Call(t, standby.Client, wire.ActionPromote, wire.Promote{})
	testnode.WantRefusal(t, standby.Client, "TRUNCATE elder", "violates")
}

func TestCopiesGetFreeIndexNames(t *testing.T) {
	t.Parallel()
	n := testnode.StartWithDisks(t, 1)
	n.RunAll(family)
	vault := t.TempDir()
	n.BackUpTo(vault)
	n.RunAll("CREATE TABLE twin CLONE parent; ALTER TABLE child RENAME TO former")
	kit.Must(n.Restore(wire.RestoreBackup{Vault: vault, Table: "parent", As: "copied"}))
	kit.Must(n.Restore(wire.RestoreBackup{Vault: vault, Table: "parent", As: "other.parent"}))
	kit.Must(n.Restore(wire.RestoreBackup{Vault: vault, Table: "child"}))

	for table, want := range map[string]string{
		"parent":       "parent_code_key parent_key",
		"twin":         "twin_code_key twin_pkey",
		"copied":       "copied_code_key copied_pkey",
		"other.parent": "parent_code_key parent_key",
		"former":       "by_id",
		"child":        "child_id_idx",
	} {
		info := kit.Must(n.Client.Table(t.Context(), table, expr.At{}))
		kit.WantEqual(t, table, strings.Join(info.IndexNames(), " "), want)
	}
}

func TestForeignKeysInIcebergCommits(t *testing.T) {
	t.Parallel()
	n := testnode.Start(t, daemon.Config{})
	n.RunAll(family)
	commit := func(changes ...wire.IcebergChange) error {
		return rpc.Do(t.Context(), n.Client, wire.ActionIcebergCommit, wire.IcebergCommit{Tables: changes})
	}
	deleteAll := func(name string) wire.IcebergChange {
		table := kit.Must(n.Engine.Catalog.View().Table(name))
		write := &wire.IcebergWrite{
			Snapshot:        wire.IcebergSnapshot{ID: 1 << 40},
			Parent:          int64(table.Version),
			SegmentSuffixes: []string{""},
		}
		for s := range table.All() {
			write.Removed = append(write.Removed, s.ID.String())
		}
		return wire.IcebergChange{Name: name, Writes: []wire.IcebergWrite{*write}}
	}

	n.WantCode(commit(deleteAll("parent")), fault.CheckViolation)
	rollback := &wire.IcebergRollback{From: n.VersionOf("parent"), To: 1}
	n.WantCode(commit(wire.IcebergChange{Name: "parent", Rollback: rollback}), fault.CheckViolation)
	n.Want("SELECT id FROM parent", "1")

	rename := wire.AlterTable{Rename: &wire.Rename{From: "id", To: "number"}}
	n.WantCode(commit(wire.IcebergChange{Name: "parent", Alter: []wire.AlterTable{rename}}), "")
	kit.WantEqual(t, "references", referencesOf(n, "child"), "parent[number]")

	n.WantCode(commit(deleteAll("parent"), deleteAll("child")), "")
	n.Want("SELECT count(*) FROM parent", "0")
}

func TestDeclaredLengthWithoutSQL(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	_, c := start(t, t.TempDir())
	testnode.RunScript(t, c,
		"CREATE TABLE t (id INT, code VARCHAR(1)); INSERT INTO t VALUES (1, 'no limit'); TRUNCATE t")
	narrow := &wire.Widen{Column: "code", Type: "VARCHAR"}
	narrow.Declared = schema.DeclaredType{Name: schema.DeclaredChar, Length: 2}
	testnode.Call(t, c, wire.ActionAlterTable, wire.AlterTable{Name: "t", Widen: narrow})

	kit.Must(c.Append(ctx, "t", codeRow(2, "éé  ")))
	if _, err := c.Append(ctx, "t", codeRow(3, "abc")); err == nil ||
		fault.FromError(err).State != fault.StringTooLong {
		t.Errorf("got %v; want that the value is too long", err)
	}
	if _, err := c.RollbackTable(ctx, "t", expr.At{Version: 2}); !strings.Contains(fmt.Sprint(err), "character(2)") {
		t.Errorf("got %v; want that the rollback to a longer value is refused", err)
	}
	testnode.WantSQL(t, c, "SELECT id, length(code) FROM t", "2|2")
}

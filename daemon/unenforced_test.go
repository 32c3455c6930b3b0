package daemon_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/schema"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/client"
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
		CREATE TABLE child (id INT REFERENCES parent ON DELETE SET NULL ON UPDATE CASCADE, code TEXT);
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
	wantRefusal(c.LoadChanges(ctx, "parent", client.Changes{Mode: wire.ModeDelete}, batches))
	wantRefusal(c.LoadChanges(ctx, "parent", client.Changes{Mode: wire.ModeReplace}, batches))
	wantRefusal(c.RollbackTable(ctx, "parent", expr.At{Version: 1}))
	kit.Must(c.Upsert(ctx, "parent", codeRow(1, "b")))

	mustSQL(t, c, "ALTER TABLE child ADD FOREIGN KEY (code) REFERENCES parent (code) ON UPDATE CASCADE")
	wantRefusal(c.Upsert(ctx, "parent", codeRow(1, "c")))
	kit.Must(c.Upsert(ctx, "parent", codeRow(2, "c")))
	testnode.WantSQL(t, c, "SELECT * FROM parent ORDER BY id", "1|b;2|c")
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

// Package blocktest stores rows as blocks and binds SQL to their columns. It lets the steps of a scan be tested
// without a plan or a catalog.
package blocktest

import (
	"bytes"
	"context"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/daemon/query/ordered"
	"github.com/tarnlake/tarn/daemon/query/quota"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/sql"
)

// Table is one segment in memory. The slot of a column is its index in Schema.
type Table struct {
	Schema *schema.Schema
	Reader *format.Reader // set by Write
}

// New returns a table without rows. Each column is given as "name type".
func New(t testing.TB, columns ...string) *Table {
	s := &schema.Schema{ID: 1}
	for i, c := range columns {
		name, text, _ := strings.Cut(c, " ")
		typ, err := schema.ParseType(text)
		check(t, err)
		s.Fields = append(s.Fields, schema.Field{ID: int32(i + 1), Name: name, Type: typ, Nullable: true})
	}
	return &Table{Schema: s}
}

// FromJSON returns a table with the rows [{"a": 1, …}, …].
func FromJSON(t testing.TB, rows string, columns ...string) *Table {
	table := New(t, columns...)
	batch, _, err := array.RecordFromJSON(eval.Mem, table.Schema.Arrow(), strings.NewReader(rows))
	check(t, err)
	table.Write(t, batch)
	return table
}

// Write sets the rows of the table.
func (table *Table) Write(t testing.TB, rows arrow.RecordBatch) {
	var file bytes.Buffer
	w, err := format.NewWriter(&file, table.Schema, format.Info{}, format.Options{})
	check(t, err)
	check(t, w.Write(rows))
	_, err = w.Close()
	check(t, err)
	table.Reader, err = format.Open(bytes.NewReader(file.Bytes()), int64(file.Len()))
	check(t, err)
}

// Read sets all columns of b to those of a block, in their stored form.
func (table *Table) Read(t testing.TB, block int, b *eval.Batch) {
	for slot, f := range table.Schema.Fields {
		c := new(format.Column)
		check(t, table.Reader.ReadInto(t.Context(), []*format.Column{c}, block, []int32{f.ID}))
		check(t, c.Open())
		b.Cols[slot] = eval.Column{Enc: c, Typ: f.Type}
	}
}

// Binder returns a binder for the table's columns.
func (table *Table) Binder() *eval.Binder {
	return &eval.Binder{Zone: time.UTC, Column: func(name string) (*eval.ColNode, error) {
		slot := table.Schema.Index(name)
		f := table.Schema.Fields[slot]
		return &eval.ColNode{T: f.Type, Slot: slot, Field: f.ID}, nil
	}}
}

// Condition binds the text of a WHERE clause.
func (table *Table) Condition(t testing.TB, text string) eval.Node {
	n, err := table.Binder().Condition(Parse(t, text)[0])
	check(t, err)
	return n
}

// Parse returns the expressions of a select list, which may be empty.
func Parse(t testing.TB, list string) []*expr.Expr {
	if list == "" {
		return nil
	}
	q, err := sql.Parse("SELECT " + list + " FROM t")
	check(t, err)
	return eval.Convert(q.Select, func(item expr.Item) *expr.Expr { return item.Expr })
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// Limits returns the resources of a query with two workers and unlimited memory, until the test ends.
func Limits(ctx context.Context, t testing.TB) ordered.Limits {
	pool := quota.NewPool(math.MaxInt64, 2)
	budget := pool.Open(ctx, quota.Config{Limit: math.MaxInt64})
	t.Cleanup(budget.Close)
	return ordered.Limits{Pool: pool, Budget: budget, HeldBytes: 64 << 20, SliceRows: format.BlockRows, BatchRows: 1000}
}

package statement

import (
	"context"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/daemon/write/ingest"
	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/internal/sql"
)

// ReplaceWhere makes a load replace the rows that match a condition. Every new row must also match the condition.
func (n *Node) ReplaceWhere(ctx context.Context, l *ingest.Load, where string) error {
	t := l.Table()
	e, err := sql.ParseExpr(where)
	if err != nil {
		return err
	}
	columns := &eval.Binder{Column: func(name string) (*eval.ColNode, error) {
		i := t.Schema.Index(name)
		if i < 0 {
			return nil, fault.Errorf(fault.ColumnNotFound, "table %q has no column %q%s", t.Name, name, fault.DidYouMean(name, t.Schema.Names())).
				WithHint("columns are %s", strings.Join(t.Schema.Names(), ", "))
		}
		return &eval.ColNode{T: t.Schema.Fields[i].Type, Slot: i, Field: t.Schema.Fields[i].ID}, nil
	}}
	condition, err := columns.Condition(e)
	if err != nil {
		return err
	}

	check := func(cols []arrow.Array) error {
		batch := &eval.Batch{N: cols[0].Len(), Cols: make([]eval.Column, len(t.Schema.Fields))}
		for i := range batch.Cols {
			batch.Cols[i].Arr = cols[i]
		}
		passes, err := condition.Eval(batch, nil)
		if err != nil {
			return err
		}
		for row := range batch.N {
			if !passes.Truth().Has(row) {
				return fault.Errorf(fault.BadInput, "a row of the load does not match %s, and nothing was changed: %s", where, rowText(t, cols, row)).
					WithHint("widen the condition, or leave the row out")
			}
		}
		return nil
	}
	m, err := sql.DeleteWhere(t.Name, where)
	if err != nil {
		return err
	}
	l.Replace(func(at catalog.Version, found func(ids []int64) error) error { return n.rowIDs(ctx, m, at, found) }, check)
	return nil
}

// rowIDs calls found with the ids of the rows that a DELETE matches in the given table version.
func (n *Node) rowIDs(ctx context.Context, m *sql.Modify, at catalog.Version, found func(ids []int64) error) error {
	n.target = &wire.Target{Table: m.Table, Version: int64(at)}
	_, err := n.each(ctx, n.request(m.Query(nil)), func(batch arrow.RecordBatch) error {
		return found(batch.Column(0).(*array.Int64).Int64Values())
	})
	return err
}

// rowText formats a row's first five columns for an error message.
func rowText(t *catalog.Snapshot, cols []arrow.Array, row int) string {
	const most = 5
	var values []string
	for i, f := range t.Schema.Fields[:min(most, len(t.Schema.Fields))] {
		values = append(values, f.Name+" = "+cols[i].ValueStr(row))
	}
	return strings.Join(values, ", ")
}

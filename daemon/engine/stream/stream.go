// Package stream has the parts that topics, change feeds and webhooks share: the choice of a table's node, commits of
// rows with positions, and the Follower that runs their work after each commit.
//
// Ownership is only a hint. Every commit moves a position by compare-and-set, so a second owner only wastes its work.
package stream

import (
	"context"
	"fmt"
	"iter"
	"slices"
	"strconv"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/engine"
	"github.com/tarnlake/tarn/daemon/write/conflict"
	"github.com/tarnlake/tarn/daemon/write/ingest"
	"github.com/tarnlake/tarn/daemon/write/owner"
	"github.com/tarnlake/tarn/daemon/write/transaction"
	"github.com/tarnlake/tarn/internal/transport"
)

// Lake is a node's access to tables. All fields are required. It is safe for concurrent use.
type Lake struct {
	Engine *engine.Engine
	Node   string // id of this node

	// Rows runs a query with the rights of the caller in the context.
	Rows func(context.Context, *expr.Query) iter.Seq2[arrow.RecordBatch, error]

	// CheckSpace rejects new rows while the catalog's disk is nearly full.
	CheckSpace func() error
}

// Owns reports whether this node does the background work for a table. No node of a standby cluster does.
func (l *Lake) Owns(view *catalog.State, table catalog.TableID) bool {
	return view.Following() == nil && owner.Is(owner.OfTable(view, table), l.Node)
}

// Atomically runs a transaction, and repeats it after a write conflict; see transaction.Open.Run. view is the state at
// its start. A transaction has no id, so it must move a position.
func (l *Lake) Atomically(ctx context.Context, run func(ctx context.Context, view *catalog.State) error) error {
	g := l.Engine.Ingester()
	open := transaction.Open{
		Catalog:       l.Engine.Catalog,
		Keep:          l.Engine.InUse.Keep,
		CommitChanges: g.Transactions.Commit,
		Discard:       g.Transactions.Discard,
	}
	return open.Run(ctx, "", func(ctx context.Context) error { return run(ctx, l.Engine.Catalog.ViewIn(ctx)) })
}

// InTransaction calls run in the transaction of ctx, or else as Atomically does.
func (l *Lake) InTransaction(ctx context.Context, run func(context.Context) error) error {
	if replica.TransactionOf(ctx) != nil {
		return run(ctx)
	}
	return l.Atomically(ctx, func(ctx context.Context, _ *catalog.State) error { return run(ctx) })
}

// Move moves positions atomically, within the transaction of ctx if it has one.
func (l *Lake) Move(ctx context.Context, moves ...catalog.MovePosition) error {
	all := &catalog.Transaction{}
	for i := range moves {
		all.Changes = append(all.Changes, catalog.Command{Change: &moves[i]})
	}
	commands := all.Changes
	if len(moves) > 1 && replica.TransactionOf(ctx) == nil {
		commands = []catalog.Command{{Change: all}}
	}
	for _, cmd := range commands {
		if _, err := l.Engine.Catalog.Change(ctx, cmd); err != nil {
			return err
		}
	}
	return nil
}

// Query returns a query for columns of a table version. where may be nil.
func Query(t *catalog.Snapshot, where *expr.Expr, columns ...*expr.Expr) *expr.Query {
	q := &expr.Query{Table: t.Name, At: expr.At{Version: int64(t.Version), Table: fmt.Sprint(t.ID)}, Where: where}
	for _, e := range columns {
		q.Select = append(q.Select, expr.Item{Expr: e})
	}
	return q
}

// Compare returns the comparison of a column with an integer.
func Compare[N int16 | int32 | int64](column *expr.Expr, op expr.Op, n N) *expr.Expr {
	return expr.New(op, column, expr.Num(strconv.FormatInt(int64(n), 10)))
}

// None stands for null in the result of Numbers.
const None = -1

// Numbers returns the rows of a query with a small result; see NumberAt.
func (l *Lake) Numbers(ctx context.Context, q *expr.Query) (rows [][]int64, _ error) {
	for batch, err := range l.Rows(ctx, q) {
		if err != nil {
			return nil, err
		}
		for i := range int(batch.NumRows()) {
			var row []int64
			for _, column := range batch.Columns() {
				row = append(row, NumberAt(column, i))
			}
			rows = append(rows, row)
		}
	}
	return rows, nil
}

// NumberAt returns an integer, a timestamp in milliseconds, or None.
func NumberAt(column arrow.Array, row int) int64 {
	if column.IsNull(row) {
		return None
	}
	switch column := column.(type) {
	case *array.Int32:
		return int64(column.Value(row))
	case *array.Timestamp:
		return int64(column.Value(row)) / 1000
	}
	return column.(*array.Int64).Value(row)
}

// Delete deletes the rows of a table that match a condition and, unless it is nil, a function of some columns. It
// pauses the table's merges, which would otherwise starve it. Outside a transaction, it retries after a write conflict.
func (l *Lake) Delete(
	ctx context.Context,
	t *catalog.Snapshot,
	where *expr.Expr,
	columns []*expr.Expr,
	matches func([]arrow.Array, int) bool,
) error {
	return conflict.Statement.Retry(ctx, func(ctx context.Context) error {
		return l.deleteOnce(ctx, t, where, columns, matches)
	})
}

func (l *Lake) deleteOnce(
	ctx context.Context,
	t *catalog.Snapshot,
	where *expr.Expr,
	columns []*expr.Expr,
	matches func([]arrow.Array, int) bool,
) error {
	load, _, err := l.Engine.Ingester().NewStatement(ctx, t.Name, wire.Sent{}, access.Changing(wire.Delete))
	if err != nil {
		return err
	}
	defer load.Abort()
	if load.Table().ID != t.ID {
		return fault.Errorf(fault.TableNotFound, "table %q was renamed or dropped concurrently", t.Name)
	}

	withRowID := slices.Concat(columns, []*expr.Expr{expr.Col(transport.RowID)})
	deleted, err := l.markDeleted(ctx, load, Query(load.Table(), where, withRowID...), matches)
	if err != nil || deleted == 0 {
		return err
	}
	_, err = load.Commit()
	return err
}

// DeleteIn makes a load delete the rows that match a condition.
func (l *Lake) DeleteIn(ctx context.Context, load *ingest.Load, where *expr.Expr) error {
	_, err := l.markDeleted(ctx, load, Query(load.Table(), where, expr.Col(transport.RowID)), nil)
	return err
}

// markDeleted passes the row ids in the last column of a query to a load.
func (l *Lake) markDeleted(
	ctx context.Context, load *ingest.Load, q *expr.Query, matches func([]arrow.Array, int) bool,
) (deleted int, _ error) {
	if err := load.BlockMerges(ctx); err != nil {
		return 0, err
	}
	for batch, err := range l.Rows(ctx, q) {
		if err != nil {
			return 0, err
		}
		var ids []int64
		rowIDs := batch.Column(len(q.Select) - 1).(*array.Int64).Int64Values()
		for row, id := range rowIDs {
			if matches == nil || matches(batch.Columns(), row) {
				ids = append(ids, id)
			}
		}
		deleted += len(ids)
		if err := load.Delete(ids); err != nil {
			return 0, err
		}
	}
	return deleted, nil
}

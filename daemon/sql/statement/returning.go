package statement

import (
	"cmp"
	"context"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/convert"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/sql"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// answer collects the RETURNING rows of a statement. They are computed before the commit, so that an error changes
// nothing, and sent after it. A nil answer ignores rows.
//
// The node evaluates plain column lists itself; tarn-sqld evaluates expressions.
type answer struct {
	node    *Node
	places  []int         // column positions; nil: tarn-sqld evaluates the list
	query   *syntax.Query // for tarn-sqld
	schema  *arrow.Schema
	batches []arrow.RecordBatch
	bytes   int64 // of batches
}

// mergeAction is the virtual column that tells RETURNING whether MERGE inserted, updated or deleted a row. It follows
// the table columns, has no id, and is not included in *.
var mergeAction = schema.Field{Name: sql.MergeActionColumn, Type: arrow.BinaryTypes.String}

// returnedColumns returns the columns that RETURNING needs, or nil without RETURNING.
func (n *Node) returnedColumns(all []schema.Field) (some []schema.Field) {
	if n.returning == nil {
		return nil
	}
	places := placesOf(n.returning, all)
	if places == nil {
		return all
	}
	for i, f := range all {
		if slices.Contains(places, i) {
			some = append(some, f)
		}
	}
	return some
}

// placesOf returns the column positions of a RETURNING list, or nil if the list has expressions. It stops beyond
// expr.MaxColumns.
func placesOf(r *sql.Returning, columns []schema.Field) (places []int) {
	known := schema.Schema{Fields: columns}
	for _, item := range r.List {
		if len(places) > expr.MaxColumns {
			break
		}
		if item.Star {
			for i, f := range columns {
				if f.ID > 0 {
					places = append(places, i)
				}
			}
			continue
		}
		i := known.Index(item.Column)
		if item.Column == "" || i < 0 {
			return nil
		}
		places = append(places, i)
	}
	return places
}

// beginAnswer prepares the RETURNING result for rows with these columns, and validates the list.
func (n *Node) beginAnswer(ctx context.Context, sess session.Session, columns []schema.Field) error {
	n.discardAnswer() // of an attempt that had a conflict
	if n.returning == nil {
		return nil
	}

	a := &answer{node: n, places: placesOf(n.returning, columns)}
	if max(len(a.places), len(n.returning.List)) > expr.MaxColumns {
		return fault.Errorf(fault.LimitExceeded, "RETURNING has more than %d columns", expr.MaxColumns)
	}
	if err := n.checkReturned(columns, a.places); err != nil {
		return err
	}
	if a.places != nil {
		a.schema = a.picked(columns)
		n.answer = a
		return nil
	}

	var names []string
	for _, f := range columns {
		if f.ID > 0 {
			names = append(names, f.Name)
		}
	}
	a.query = n.returning.Query(names)
	found, err := n.eachOver(ctx, sess, n.request(syntax.Format(a.query)), noRows(columns),
		func(batch arrow.RecordBatch) error {
			if batch.NumRows() > 0 {
				return n.aggregateError()
			}
			return nil
		})
	if fault.IsCode(err, fault.Unsupported) {
		err = cmp.Or(checkNames(n.returning, columns), err)
	}
	if other := n.returning.ForeignColumn(names); err != nil && other != "" {
		return fault.Errorf(fault.Unsupported, "RETURNING cannot have %s, because it only has the columns of table %q",
			other, n.returning.Table).
			WithHint("SELECT from both tables afterwards")
	}
	if err != nil {
		return err
	}
	a.schema = found
	n.answer = a
	return nil
}

func (n *Node) discardAnswer() {
	if n.answer != nil {
		n.Memory.Add(-n.answer.bytes)
		n.answer = nil
	}
}

// checkNames rejects unknown column names in a RETURNING list.
func checkNames(r *sql.Returning, columns []schema.Field) error {
	known := schema.Schema{Fields: columns}
	for _, item := range r.List {
		if item.Column != "" && known.Index(item.Column) < 0 {
			return missingColumn(r.Table, item.Column, columns)
		}
	}
	return nil
}

// picked returns the result schema of a RETURNING list that has only column names.
func (a *answer) picked(columns []schema.Field) *arrow.Schema {
	var names []string
	for _, item := range a.node.returning.List {
		switch {
		case item.Star:
			for _, f := range columns {
				if f.ID > 0 {
					names = append(names, f.Name)
				}
			}
		case item.As != "":
			names = append(names, item.As)
		default:
			names = append(names, columns[a.places[len(names)]].Name)
		}
	}

	fields := make([]arrow.Field, len(names))
	for i, name := range schema.UniqueNames(names) {
		fields[i] = arrow.Field{
			Name:     name,
			Type:     schema.SQLType(columns[a.places[i]].Type, a.node.Source.TimeZone),
			Nullable: true,
		}
	}
	return arrow.NewSchema(fields, nil)
}

func noRows(columns []schema.Field) arrow.RecordBatch {
	values := make([]arrow.Array, len(columns))
	for i, f := range columns {
		values[i] = array.MakeArrayOfNull(mem, f.Type, 0)
	}
	return batchOf(columns, values, 0)
}

// add evaluates RETURNING for table rows, and buffers the result.
func (a *answer) add(ctx context.Context, sess session.Session, rows arrow.RecordBatch) (err error) {
	if a == nil || rows.NumRows() == 0 {
		return nil
	}
	if a.places == nil {
		_, err = a.node.eachOver(ctx, sess, a.node.generated(a.query), rows, func(batch arrow.RecordBatch) error {
			return a.keep(batch.Columns(), batch.NumRows())
		})
		return err
	}

	values := make([]arrow.Array, len(a.places))
	for i, place := range a.places {
		values[i], err = convert.SQLValues(mem, rows.Column(place), a.node.Source.TimeZone)
		if err != nil {
			return fault.Errorf(fault.InvalidArgument, "RETURNING %s: %w", a.schema.Field(i).Name, err)
		}
	}
	return a.keep(values, rows.NumRows())
}

// keep buffers RETURNING rows, and charges them to the node's memory budget until the statement ends.
func (a *answer) keep(values []arrow.Array, rows int64) error {
	batch := array.NewRecordBatch(a.schema, values, rows)
	size := schema.BatchBytes(batch)
	if !a.node.Memory.Add(size) {
		return fault.Errorf(fault.LimitExceeded,
			"not enough memory for %d bytes of RETURNING rows: nothing was changed", a.bytes+size).
			WithHint("change fewer rows at once, leave RETURNING out, or raise --memory-limit of the node")
	}
	a.bytes += size
	a.batches = append(a.batches, batch)
	return nil
}

// addMerged is like add, for rows to which a MERGE has applied an action.
func (a *answer) addMerged(
	ctx context.Context, sess session.Session, rows arrow.RecordBatch, action sql.MergeAction,
) error {
	if a == nil {
		return nil
	}
	actions, err := schema.Repeat(mem, sql.TextArray(string(action)), int(rows.NumRows()))
	if err != nil {
		return err
	}
	fields := append(rows.Schema().Fields(), arrow.Field{Name: mergeAction.Name, Type: mergeAction.Type})
	return a.add(ctx, sess, array.NewRecordBatch(
		arrow.NewSchema(fields, nil), append(slices.Clip(rows.Columns()), actions), rows.NumRows(),
	))
}

// Schema returns a statement's result schema without running the statement.
func (n *Node) Schema(ctx context.Context, sess session.Session, c *sql.Change) (*arrow.Schema, error) {
	if err := n.checkRepeatable(ctx, c); err != nil {
		return nil, err
	}
	if c.Returning == nil {
		return countSchema, nil
	}
	view, err := n.Ingester.Catalog.Read(ctx)
	if err != nil {
		return nil, err
	}
	t, err := access.Resolve(ctx, view, c.Returning.Table, expr.At{}, access.Select)
	if err != nil {
		return nil, err
	}

	columns := t.Schema.Fields
	if c.Merge != nil {
		columns = append(slices.Clip(columns), mergeAction)
	}
	n.returning = c.Returning
	n.access = access.Of(ctx, view, t)
	if err := n.beginAnswer(ctx, sess, columns); err != nil {
		return nil, err
	}
	return n.answer.schema, nil
}

// Result returns the result of a statement after Run: its RETURNING rows, or else the affected row count.
func (n *Node) Result(ctx context.Context, r *wire.Receipt) (*arrow.Schema, []arrow.RecordBatch, error) {
	if n.returning == nil {
		return countSchema, []arrow.RecordBatch{countOf(r)}, nil
	}
	if r.Duplicate && !n.repeatable && replica.TransactionOf(ctx) != nil {
		return nil, nil, fault.Errorf(fault.Conflict, "the statement has run before in this transaction, "+
			"and the rows of RETURNING are not kept; nothing was committed").
			WithHint("ROLLBACK, and run the transaction again")
	}
	if r.Duplicate && !n.repeatable {
		name := naming.SQLName(n.returning.Table)
		return nil, nil, fault.Errorf(fault.OutcomeUnknown,
			"the statement was already committed, as version %d of table %s, "+
				"but the rows of RETURNING were lost with the connection", r.Version, name).
			WithHint("do not run it again; the new rows: SELECT * FROM %s AS OF VERSION %d EXCEPT ALL SELECT * FROM "+
				"%s AS OF VERSION %d", name, r.Version, name, r.Version-1)
	}
	return n.answer.schema, n.answer.batches, nil
}

package statement

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/ipc"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/expr"
	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/internal/sql"
	"github.com/tarnlake/tarn/schema"
)

// answer collects the RETURNING rows of a statement. They are computed before the commit, so that an error changes nothing, and
// sent after it. A nil answer ignores rows.
//
// The node evaluates plain column lists itself; tarn-sqld evaluates expressions.
type answer struct {
	node    *Node
	places  []int  // column positions; nil: tarn-sqld evaluates the list
	query   string // for tarn-sqld
	schema  *arrow.Schema
	batches []arrow.RecordBatch
	bytes   int64 // of batches
}

// mergeAction is the virtual column that tells RETURNING whether MERGE inserted, updated or deleted a row. It follows the table
// columns, has no id, and is not included in *.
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

// placesOf returns the column positions of a RETURNING list, or nil if the list has expressions.
func placesOf(r *sql.Returning, columns []schema.Field) (places []int) {
	known := schema.Schema{Fields: columns}
	for _, item := range r.List {
		if item.Column == "*" {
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
func (n *Node) beginAnswer(ctx context.Context, columns []schema.Field) error {
	if n.answer != nil { // of an attempt that had a conflict
		n.Keep(-n.answer.bytes)
		n.answer = nil
	}
	if n.returning == nil {
		return nil
	}

	a := &answer{node: n, places: placesOf(n.returning, columns)}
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
	a.query = n.returning.Query(sql.ReturnedRows, names)
	found, batches, err := n.compute(ctx, a.query, noRows(columns))
	if fault.IsCode(err, fault.Unsupported) {
		err = cmp.Or(checkNames(n.returning, columns), err)
	}
	if other := n.returning.OfOthers(names); err != nil && other != "" {
		return fault.Errorf(fault.Unsupported, "RETURNING cannot have %s, because it only has the columns of table %q", other, n.returning.Table).
			WithHint("SELECT from both tables afterwards")
	}
	if err != nil {
		return err
	}
	if countRows(batches) > 0 {
		return fault.Errorf(fault.InvalidArgument, "aggregate functions are not allowed in RETURNING").WithHint("SELECT from the table afterwards")
	}
	a.schema = found
	n.answer = a
	return nil
}

// checkNames rejects unknown column names in a RETURNING list.
func checkNames(r *sql.Returning, columns []schema.Field) error {
	known := schema.Schema{Fields: columns}
	for _, item := range r.List {
		if item.Column != "" && item.Column != "*" && known.Index(item.Column) < 0 {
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
		case item.Column == "*":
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
		fields[i] = arrow.Field{Name: name, Type: columns[a.places[i]].Type, Nullable: true}
	}
	return arrow.NewSchema(fields, nil)
}

func noRows(columns []schema.Field) arrow.RecordBatch {
	fields := make([]arrow.Field, len(columns))
	values := make([]arrow.Array, len(columns))
	for i, f := range columns {
		fields[i] = arrow.Field{Name: f.Name, Type: f.Type, Nullable: true}
		values[i] = array.MakeArrayOfNull(memory.DefaultAllocator, f.Type, 0)
	}
	return array.NewRecordBatch(arrow.NewSchema(fields, nil), values, 0)
}

func countRows(batches []arrow.RecordBatch) (rows int64) {
	for _, b := range batches {
		rows += b.NumRows()
	}
	return rows
}

// computedBytes is the size of the row batches that are sent to tarn-sqld to evaluate RETURNING expressions.
const computedBytes = 1 << 20

// add evaluates RETURNING for table rows, and buffers the result.
func (a *answer) add(ctx context.Context, rows arrow.RecordBatch) error {
	switch {
	case a == nil || rows.NumRows() == 0:
		return nil
	case a.places != nil:
		values := make([]arrow.Array, len(a.places))
		for i, place := range a.places {
			values[i] = rows.Column(place)
		}
		return a.keep(array.NewRecordBatch(a.schema, values, rows.NumRows()))
	}

	for part := range wire.Slices(rows, computedBytes) {
		_, batches, err := a.node.compute(ctx, a.query, part)
		if err != nil {
			return err
		}
		if got := countRows(batches); got != part.NumRows() {
			return fault.Errorf(fault.InvalidArgument, "RETURNING produced %s from %s; want one result row per input row", fault.Count(int(got), "row"), fault.Count(int(part.NumRows()), "row"))
		}
		if err := a.keep(batches...); err != nil {
			return err
		}
	}
	return nil
}

// keep buffers RETURNING batches, and charges them to the node's memory budget until the statement ends.
func (a *answer) keep(batches ...arrow.RecordBatch) error {
	for _, b := range batches {
		size := schema.BatchBytes(b)
		if !a.node.Keep(size) {
			return fault.Errorf(fault.LimitExceeded, "not enough memory for %d bytes of RETURNING rows: nothing was changed", a.bytes+size).
				WithHint("change fewer rows at once, leave RETURNING out, or raise --memory-limit of the node")
		}
		a.bytes += size
		a.batches = append(a.batches, b)
	}
	return nil
}

// compute has tarn-sqld run a query over an in-memory batch, to evaluate RETURNING expressions.
func (n *Node) compute(ctx context.Context, query string, rows arrow.RecordBatch) (*arrow.Schema, []arrow.RecordBatch, error) {
	content, err := encode(rows)
	if err != nil {
		return nil, nil, err
	}
	results, err := start(ctx, func(out *stream) error { return n.Query(n.request(query, nil, content), out) })
	if err != nil {
		return nil, nil, withoutPlace(err)
	}
	defer results.close()

	var batches []arrow.RecordBatch
	for {
		next, err := results.Next()
		if errors.Is(err, io.EOF) {
			return results.Schema(), batches, nil
		}
		if err != nil {
			return nil, nil, withoutPlace(err)
		}
		next.Batch.Retain() // the garbage collector frees it
		batches = append(batches, next.Batch)
	}
}

// encode serializes rows as an Arrow IPC stream.
func encode(rows arrow.RecordBatch) ([]byte, error) {
	var content bytes.Buffer
	w := ipc.NewWriter(&content, ipc.WithSchema(rows.Schema()))
	err := errors.Join(w.Write(rows), w.Close())
	return content.Bytes(), err
}

// answerInsert evaluates RETURNING for inserted rows. Omitted columns are null.
func (n *Node) answerInsert(ctx context.Context, t *catalog.Snapshot, rows arrow.RecordBatch) error {
	if n.answer == nil {
		return nil
	}
	values := make([]arrow.Array, len(t.Schema.Fields))
	for i, f := range t.Schema.Fields {
		if places := rows.Schema().FieldIndices(f.Name); len(places) > 0 {
			values[i] = rows.Column(places[0])
		} else {
			values[i] = array.MakeArrayOfNull(memory.DefaultAllocator, f.Type, int(rows.NumRows()))
		}
	}
	return n.answer.add(ctx, array.NewRecordBatch(noRows(t.Schema.Fields).Schema(), values, rows.NumRows()))
}

// answerMerge evaluates RETURNING for MERGE rows. Their first column is the action, and the table's columns start at the third.
func (n *Node) answerMerge(ctx context.Context, to *target, batch arrow.RecordBatch) error {
	if n.answer == nil {
		return nil
	}
	rows, err := to.changed(batch, 2)
	if err != nil {
		return err
	}

	b := array.NewStringBuilder(memory.DefaultAllocator)
	defer b.Release()
	for _, action := range batch.Column(0).(*array.Int32).Int32Values() {
		b.Append(sql.MergeAction(action).String())
	}
	fields := append(rows.Schema().Fields(), arrow.Field{Name: mergeAction.Name, Type: mergeAction.Type})
	values := append(slices.Clip(rows.Columns()), b.NewArray())
	return n.answer.add(ctx, array.NewRecordBatch(arrow.NewSchema(fields, nil), values, rows.NumRows()))
}

// Schema returns a statement's result schema without running the statement.
func (n *Node) Schema(ctx context.Context, c *sql.Change) (*arrow.Schema, error) {
	if c.Returning == nil {
		return countSchema, nil
	}
	view, err := n.Ingester.Catalog.Read(ctx)
	if err != nil {
		return nil, err
	}
	t, err := access.Resolve(ctx, view, c.Returning.Table, expr.At{}, access.Read)
	if err != nil {
		return nil, err
	}

	columns := t.Schema.Fields
	if c.Merge != nil {
		columns = append(slices.Clip(columns), mergeAction)
	}
	n.returning = c.Returning
	if err := n.beginAnswer(ctx, columns); err != nil {
		return nil, err
	}
	return n.answer.schema, nil
}

// Result returns the result of a statement after Run: its RETURNING rows, or else the affected row count.
func (n *Node) Result(c *sql.Change, r *wire.Receipt) (*arrow.Schema, []arrow.RecordBatch, error) {
	if n.returning == nil {
		return countSchema, []arrow.RecordBatch{countOf(r)}, nil
	}
	isLiteral := c.Insert != nil && c.Insert.Rows != nil // so the rows are always the same
	if r.Duplicate && !isLiteral {
		name := expr.Col(n.returning.Table)
		return nil, nil, fault.Errorf(fault.VersionNotFound, "the statement was already committed, as version %d of table %s, but the rows of RETURNING were lost with the connection", r.Version, name).
			WithHint("do not run it again; the new rows: SELECT * FROM %s AS OF VERSION %d EXCEPT ALL SELECT * FROM %s AS OF VERSION %d", name, r.Version, name, r.Version-1)
	}
	return n.answer.schema, n.answer.batches, nil
}

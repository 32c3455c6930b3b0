package statement

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/daemon/storage/deletion"
	"github.com/tarnlake/tarn/daemon/write/ingest"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/sql"
	"github.com/tarnlake/tarn/internal/sql/syntax"
	"github.com/tarnlake/tarn/internal/transport"
)

// rowCopier writes all rows of some segments again, with new values in some columns. If its load goes into a shadow
// table, each row names its source. Otherwise the load replaces the rows.
type rowCopier struct {
	sess session.Session
	load *ingest.Load
	from *catalog.Snapshot

	plan   *rowPlan       // of the columns with new values
	query  *syntax.Query  // computes plan.computed
	inputs []schema.Field // of the query: the row id, and columns of from

	encoded   *schema.Schema // see ingest.Load.EncodedColumns
	namesRows bool           // an error names the first row that fails

	successor *ingest.Successor // unfinished; nil: none
	nextRow   int64             // the id that must come next in it
}

var rowIDField = schema.Field{Name: transport.RowID, Type: arrow.PrimitiveTypes.Int64}

func newRowCopier(
	sess session.Session, load *ingest.Load, from *catalog.Snapshot, alias string, plan *rowPlan,
) *rowCopier {
	c := &rowCopier{
		sess:    sess,
		load:    load,
		from:    from,
		plan:    plan,
		query:   sql.RowValuesQuery(alias, plan.computed),
		inputs:  []schema.Field{rowIDField},
		encoded: load.EncodedColumns(from, plan.fields),
	}
	for _, f := range from.Schema.Fields {
		isRead := func(x syntax.Expr) bool { return sql.Mentions(x, f.Name) || sql.Mentions(x, alias) }
		if slices.ContainsFunc(plan.computed, isRead) {
			c.inputs = append(c.inputs, f)
		}
	}
	return c
}

// copy gives each segment a successor if it can, and writes the rows of the others like any new rows.
func (c *rowCopier) copy(ctx context.Context, segments []*catalog.Segment) error {
	var withSuccessor, others []string
	for _, seg := range segments {
		if c.encoded != nil && c.load.MayHaveSuccessor(ctx, seg) {
			withSuccessor = append(withSuccessor, seg.ID.String())
		} else {
			others = append(others, seg.ID.String())
		}
	}
	defer func() {
		if c.successor != nil {
			c.successor.Abort()
		}
	}()

	if err := c.each(ctx, withSuccessor, c.encoded, c.writeSuccessors); err != nil {
		return err
	}
	if c.successor != nil {
		return errOutOfOrder
	}
	return c.each(ctx, others, c.load.Table().Schema, c.write)
}

var errOutOfOrder = fault.Errorf(fault.Internal, "a scan has not returned all rows of a segment in order")

// rowWriter takes new rows, with the ids of the rows that they come from.
type rowWriter func(ctx context.Context, ids []int64, rows arrow.RecordBatch) error

// each calls write with some columns of the new rows of segments.
func (c *rowCopier) each(ctx context.Context, segments []string, columns *schema.Schema, write rowWriter) error {
	if len(segments) == 0 {
		return nil
	}
	read := slices.Clone(c.inputs)
	for _, f := range columns.Fields {
		isKept := position(c.plan.fields, f) < 0 && !catalog.IsHiddenField(f.ID)
		if isKept && position(read, f) < 0 {
			read = append(read, f)
		}
	}

	n := c.plan.node
	for batch, err := range n.Queries.Rows(ctx, c.sess, c.scanOf(segments, read)) {
		if err != nil {
			return err
		}
		first := int64(0)
		err = c.newValues(ctx, batch, func(values arrow.RecordBatch) error {
			old := batch.NewSlice(first, first+values.NumRows())
			first += values.NumRows()
			ids := old.Column(0).(*array.Int64).Int64Values()
			return write(ctx, ids, c.assemble(columns, ids, values, old, read))
		})
		if err != nil && c.namesRows {
			return c.nameRow(ctx, batch, err)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (c *rowCopier) scanOf(segments []string, columns []schema.Field) *expr.Query {
	q := &expr.Query{Table: c.from.Name, Segments: segments}
	q.At = expr.At{Version: int64(c.from.Version), Table: fmt.Sprint(c.from.ID)}
	for _, f := range columns {
		q.Select = append(q.Select, expr.Item{Expr: expr.Col(f.Name)})
	}
	return q
}

// newValues calls f with the columns of the plan for successive slices of a batch, which begins with the inputs.
func (c *rowCopier) newValues(ctx context.Context, batch arrow.RecordBatch, f func(arrow.RecordBatch) error) error {
	n := c.plan.node
	planned := func(computed arrow.RecordBatch) error {
		values, err := c.plan.rows(computed.Columns()[1:], int(computed.NumRows()))
		if err != nil {
			return err
		}
		return f(values)
	}
	inputs := batchOf(c.inputs, batch.Columns()[:len(c.inputs)], int(batch.NumRows()))
	if len(c.plan.computed) == 0 {
		return n.inSlices(ctx, planned)(inputs)
	}
	return n.project(ctx, c.sess, c.query, c.inputs, inputs, planned)
}

// assemble returns new rows. Each column comes from the new values, from the old rows with the columns read, or from
// the row ids.
func (c *rowCopier) assemble(
	columns *schema.Schema, ids []int64, values, old arrow.RecordBatch, read []schema.Field,
) arrow.RecordBatch {
	all := make([]arrow.Array, len(columns.Fields))
	for i, f := range columns.Fields {
		if at := position(c.plan.fields, f); at >= 0 {
			all[i] = values.Column(at)
		} else if catalog.IsHiddenField(f.ID) {
			all[i] = c.sourceColumn(f.ID, ids)
		} else {
			all[i] = old.Column(position(read, f))
		}
	}
	return batchOf(columns.Fields, all, len(ids))
}

// sourceColumn returns one of catalog.SourceColumns.
func (c *rowCopier) sourceColumn(field int32, ids []int64) arrow.Array {
	values := make([]int64, len(ids))
	last, segment := -1, int64(0)
	for i, id := range ids {
		at, row := deletion.PlaceOf(id)
		if field != catalog.SourceField {
			values[i] = int64(row)
			continue
		}
		if at != last {
			last = at
			segment = int64(c.from.SegmentAt(at).ID)
		}
		values[i] = segment
	}
	b := array.NewInt64Builder(mem)
	defer b.Release()
	b.AppendValues(values, nil)
	return b.NewArray()
}

func (c *rowCopier) replaces() bool { return !c.load.Table().IsShadow() }

// write is the rowWriter for rows that are encoded as a whole.
func (c *rowCopier) write(ctx context.Context, ids []int64, rows arrow.RecordBatch) error {
	if c.replaces() {
		if err := c.load.Delete(ids); err != nil {
			return err
		}
	}
	return c.load.WriteUpdated(ctx, rows, c.from, ids)
}

// writeSuccessors is the rowWriter for the segments with successors.
func (c *rowCopier) writeSuccessors(ctx context.Context, ids []int64, rows arrow.RecordBatch) (err error) {
	for len(ids) > 0 {
		at, row := deletion.PlaceOf(ids[0])
		seg := c.from.SegmentAt(at)
		if c.successor == nil {
			c.nextRow = deletion.RowID(at, 0)
			c.successor, err = c.load.NewSuccessor(ctx, seg, c.encoded)
			if err != nil {
				return err
			}
		}

		count := min(int64(len(ids)), seg.Rows-int64(row))
		if ids[0] != c.nextRow || ids[count-1] != c.nextRow+count-1 {
			return errOutOfOrder
		}
		if err := c.successor.Write(ctx, rows.NewSlice(0, count)); err != nil {
			return err
		}
		c.nextRow += count
		ids = ids[count:]
		rows = rows.NewSlice(count, rows.NumRows())
		if int64(row)+count < seg.Rows {
			continue
		}
		if err := c.finishSuccessor(ctx, seg); err != nil {
			return err
		}
	}
	return nil
}

func (c *rowCopier) finishSuccessor(ctx context.Context, seg *catalog.Segment) error {
	if err := c.successor.Finish(ctx); err != nil {
		return err
	}
	c.successor = nil
	if !c.replaces() {
		return nil
	}
	return c.load.DeleteSegment(seg)
}

// nameRow finds by bisection the first row of a batch whose new values fail, and returns its error with the row's key.
// It returns err if no single row is at fault.
func (c *rowCopier) nameRow(ctx context.Context, batch arrow.RecordBatch, err error) error {
	check := func(rows arrow.RecordBatch) error {
		return c.newValues(ctx, rows, func(arrow.RecordBatch) error { return nil })
	}
	if check(batch.NewSlice(0, 0)) != nil { // the expression or its type is wrong
		return err
	}
	for batch.NumRows() > 1 && ctx.Err() == nil {
		if half := batch.NewSlice(0, batch.NumRows()/2); check(half) != nil {
			batch = half
		} else {
			batch = batch.NewSlice(half.NumRows(), batch.NumRows())
		}
	}
	failure := check(batch)
	if failure == nil || ctx.Err() != nil {
		return err
	}

	e := fault.FromError(failure)
	isDataException := strings.HasPrefix(string(e.State), "22")
	valueCodes := []fault.Code{fault.SchemaMismatch, fault.NotNullViolation, fault.InvalidArgument}
	if !isDataException && !slices.Contains(valueCodes, e.Code) {
		return err
	}
	row := c.describeRow(ctx, batch.Column(0).(*array.Int64).Value(0))
	return fault.Errorf(e.Code, "table %q was not changed: in the row with %s: %s", c.from.Name, row, e.Message).
		WithState(e.State).
		WithHint("correct the row, or convert it with USING: for a column c and a type t, " +
			"USING c rounds, and USING TRY_CAST(c AS t) gives null where the cast fails")
}

// describeRow returns a row's primary key, or else its first columns, as in "id = 7".
func (c *rowCopier) describeRow(ctx context.Context, id int64) string {
	const maxColumns = 3
	columns := []schema.Field{rowIDField}
	for i, f := range c.from.Schema.Fields {
		key := c.from.Options.PrimaryKey
		if slices.Contains(key, f.Name) || (len(key) == 0 && i < maxColumns) {
			columns = append(columns, f)
		}
	}

	at, _ := deletion.PlaceOf(id)
	q := c.scanOf([]string{c.from.SegmentAt(at).ID.String()}, columns)
	for batch, err := range c.plan.node.Queries.Rows(ctx, c.sess, q) {
		if err != nil {
			break
		}
		row := slices.Index(batch.Column(0).(*array.Int64).Int64Values(), id)
		if row < 0 {
			continue
		}
		var parts []string
		for i, f := range columns[1:] {
			parts = append(parts, fmt.Sprintf("%s = %.80s", f.Name, cellText(batch.Column(i+1), row)))
		}
		return strings.Join(parts, ", ")
	}
	return "an unreadable key"
}

func cellText(values arrow.Array, row int) string {
	if values.IsNull(row) {
		return "NULL"
	}
	if appendText := schema.TextOf(values); appendText != nil {
		return string(appendText(nil, row))
	}
	return values.ValueStr(row)
}

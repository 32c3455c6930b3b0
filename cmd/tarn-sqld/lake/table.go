package lake

import (
	"context"
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/schema"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/duck"
	"github.com/tarnlake/tarn/internal/sql"
	"github.com/tarnlake/tarn/internal/sql/pushdown"
)

func columnName(i int) string { return fmt.Sprintf("c%d", i) }

// table is a table that a statement may read, with the filters and join keys pushed down to its scan.
type table struct {
	info   wire.TableInfo
	filter *expr.Expr // of rows that DuckDB needs; nil: all
	rows   int64      // with filter; an upper bound unless exact is set
	exact  bool
	read   bool // the plan reads it

	source   pushdown.Table
	fragment *pushdown.Fragment // not nil: it supplies the rows, and info has only a name and columns

	changed bool // it also has the columns wire.RowID and wire.KeptMark

	passing *int64 // rows that pass all counted conditions; nil: none was counted

	partners []partner    // join keys that its rows must match
	more     []*expr.Expr // conditions that pay off only together with a join key filter
	keys     []*keys      // join keys to collect for other tables
}

// duckTable wraps t as a DuckDB table whose scans use ctx.
func (e *Engine) duckTable(ctx context.Context, t *table, errs *scanErrors) duck.Table {
	columns := t.info.Schema.Schema().Arrow().Fields()
	items := make([]expr.Item, len(columns))
	for i, f := range columns {
		items[i] = expr.Item{Expr: expr.Col(f.Name)}
	}

	stored := len(columns)
	if t.changed {
		columns = append(columns, arrow.Field{Name: wire.RowID, Type: arrow.PrimitiveTypes.Int64})
		items = append(items, expr.Item{Expr: expr.Col(wire.RowID)})
		for _, f := range sql.Inexact(t.info.Schema.Schema().Fields) {
			columns = append(columns, arrow.Field{Name: wire.KeptMark + f.Name, Type: arrow.BinaryTypes.String})
			items = append(items, expr.Item{Expr: expr.Col(f.Name), As: wire.KeptMark + f.Name})
		}
	}

	scan := func(numbers []int) iter.Seq2[arrow.RecordBatch, error] {
		if len(numbers) == 0 &&
			((t.filter == nil && !t.info.Restricted && t.info.Source == 0 && !t.info.Unpopulated) ||
				(t.filter != nil && t.exact)) {
			return onlyCount(t.rows)
		}
		q := t.query()
		if matching := t.matching(); len(matching) > 0 {
			q.Where = expr.AllOf(slices.Concat(matching, t.more, t.conditions()))
		}
		for _, n := range numbers {
			q.Select = append(q.Select, items[n])
		}
		if len(numbers) == 0 { // its rows were not counted
			q.Select = items[:1]
		}
		if len(numbers) == 0 && t.info.Restricted { // the first column may not be granted
			q.Select = []expr.Item{{Expr: expr.Lit(expr.Bool, "true")}}
		}
		batches := errs.watch(e.scan(ctx, q))
		if slices.ContainsFunc(numbers, func(n int) bool { return n > stored }) {
			batches = keptAsText(batches)
		}
		return t.collect(numbers, q.Where != nil, batches)
	}

	return duck.Table{Schema: arrow.NewSchema(columns, nil), Rows: t.estimate, Scan: scan}
}

// scan runs a query on the nodes. If they refuse its filter, they send all rows instead, because DuckDB filters them
// anyway.
func (e *Engine) scan(ctx context.Context, q *expr.Query) iter.Seq2[arrow.RecordBatch, error] {
	return func(yield func(arrow.RecordBatch, error) bool) {
		mayRetry := q.Where != nil
		for batch, err := range e.node.Scan(ctx, q) {
			if mayRetry && err != nil && isRefusal(err) {
				unfiltered := *q
				unfiltered.Where = nil
				e.node.Scan(ctx, &unfiltered)(yield)
				return
			}
			mayRetry = false
			if !yield(batch, err) {
				return
			}
		}
	}
}

func isRefusal(err error) bool {
	code := fault.FromError(err).Code
	return code == fault.InvalidArgument || code == fault.Unsupported || code == fault.LimitExceeded
}

// keptAsText converts to text the extra columns that carry an update's unchanged values (see wire.KeptMark), so that
// DuckDB cannot alter them.
func keptAsText(batches iter.Seq2[arrow.RecordBatch, error]) iter.Seq2[arrow.RecordBatch, error] {
	return func(yield func(arrow.RecordBatch, error) bool) {
		for batch, err := range batches {
			if err == nil {
				fields := slices.Clone(batch.Schema().Fields())
				columns := slices.Clone(batch.Columns())
				for i, f := range fields {
					if strings.HasPrefix(f.Name, wire.KeptMark) {
						fields[i].Type = arrow.BinaryTypes.String
						columns[i] = asText(columns[i])
					}
				}
				batch = array.NewRecordBatch(arrow.NewSchema(fields, nil), columns, batch.NumRows())
			}
			if !yield(batch, err) {
				return
			}
		}
	}
}

func asText(a arrow.Array) arrow.Array {
	b := array.NewStringBuilder(memory.DefaultAllocator)
	defer b.Release()
	text := schema.CellOf(a)
	var value []byte
	for i := range a.Len() {
		if a.IsNull(i) {
			b.AppendNull()
			continue
		}
		value = text(value[:0], i)
		b.BinaryBuilder.Append(value)
	}
	return b.NewArray()
}

// assumedShare is DuckDB's default filter selectivity in percent, used when it has no column statistics.
const assumedShare = 20

// estimate returns the row count to report to DuckDB, inflated so that it is correct after DuckDB applies its default
// filter selectivity.
func (t *table) estimate() int64 {
	if t.passing == nil && t.info.Restricted {
		return mostSearched
	}
	if t.passing == nil {
		return t.rows
	}
	return *t.passing * 100 / assumedShare
}

// conditions returns the table's pushed-down filter as a list with zero or one element.
func (t *table) conditions() []*expr.Expr {
	if t.filter == nil {
		return nil
	}
	return []*expr.Expr{t.filter}
}

// query returns a query for the rows that DuckDB needs, without output columns.
func (t *table) query() *expr.Query {
	return &expr.Query{Table: t.info.Name, At: t.info.At(), Where: t.filter}
}

// filterable returns the column names for filter pushdown, with "" for columns whose type DuckDB changes, such as
// durations.
func (t *table) filterable() []string {
	var names []string
	for _, f := range t.info.Schema.Schema().Arrow().Fields() {
		name := f.Name
		if known := schema.SQLType(f.Type, ""); f.Type.ID() != arrow.TIMESTAMP && !arrow.TypeEqual(known, f.Type) {
			name = ""
		}
		names = append(names, name)
	}
	if t.changed {
		names = append(names, make([]string, 1+len(sql.Inexact(t.info.Schema.Schema().Fields)))...)
	}
	return names
}

// push derives filters and join keys from a statement's plan and pushes them down to the nodes. If that fails, the
// nodes send all rows.
func (e *Engine) push(ctx context.Context, plans []planNode, r *relations) {
	tables := r.tables
	for number, conditions := range filters(plans, r.filterable()) {
		t := tables[number]
		if t == nil || t.fragment != nil {
			continue // not a table of the lake
		}
		t.read = true
		e.restrict(ctx, t, conditions)
	}
	match(matches(plans), tables)
}

// mostSearched is the largest table, in rows, on which the selectivity of costly conditions such as LIKE is measured.
const mostSearched = 1 << 20

// restrict pushes a table's conditions down, and counts the rows that pass the cheap conditions.
func (e *Engine) restrict(ctx context.Context, t *table, conditions []*expr.Expr) {
	var counted, searched []*expr.Expr
	for _, c := range conditions {
		switch isLarge := t.info.Rows > mostSearched; {
		case isLarge && expr.Contains(c, comparesColumns): // it cannot prune
			t.more = append(t.more, c)
		case isLarge && expr.Contains(c, func(e *expr.Expr) bool { return e.Op == expr.Like }):
			searched = append(searched, c)
		default:
			counted = append(counted, c)
		}
	}

	if len(counted) > 0 {
		rows, err := e.count(ctx, &table{info: t.info, filter: expr.AllOf(counted)})
		if err != nil {
			return // the conditions would also fail a scan
		}
		t.passing = &rows
		t.rows = rows
	}
	t.filter = expr.AllOf(append(counted, searched...))
	t.exact = len(searched) == 0
}

// count returns the number of rows of a table that pass its filter.
func (e *Engine) count(ctx context.Context, t *table) (rows int64, err error) {
	return e.countOf(ctx, t.query(), expr.New(expr.Count, expr.New(expr.Star)))
}

// countOf runs a COUNT aggregate over a query's rows on the nodes, and returns the result.
func (e *Engine) countOf(ctx context.Context, q *expr.Query, count *expr.Expr) (n int64, err error) {
	q.Select = []expr.Item{{Expr: count}}
	for batch, err := range e.node.Scan(ctx, q) {
		if err != nil {
			return 0, err
		}
		if counts, ok := batch.Column(0).(*array.Int64); ok && counts.Len() == 1 {
			n = counts.Value(0)
		}
	}
	return n, nil
}

// onlyCount returns batches that have a row count but no columns.
func onlyCount(rows int64) iter.Seq2[arrow.RecordBatch, error] {
	const most = 1 << 20
	return func(yield func(arrow.RecordBatch, error) bool) {
		for ; rows > 0; rows -= most {
			if !yield(array.NewRecordBatch(arrow.NewSchema(nil, nil), nil, min(rows, most)), nil) {
				return
			}
		}
	}
}

// watch passes a scan's batches through, and records its error.
func (s *scanErrors) watch(rows iter.Seq2[arrow.RecordBatch, error]) iter.Seq2[arrow.RecordBatch, error] {
	return func(yield func(arrow.RecordBatch, error) bool) {
		for batch, err := range rows {
			if err != nil {
				s.note(err)
			}
			if !yield(batch, err) {
				return
			}
		}
	}
}

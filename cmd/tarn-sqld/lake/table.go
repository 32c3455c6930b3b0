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
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/duck"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/sql"
	"github.com/tarnlake/tarn/internal/sql/pushdown"
	"github.com/tarnlake/tarn/internal/transport"
)

func columnName(i int) string { return fmt.Sprintf("c%d", i) }

// table is a table that a statement may read, with the filters and join keys pushed down to its scan.
type table struct {
	info    wire.TableInfo
	name    string        // of its relation
	columns *arrow.Schema // of its relation
	zone    string        // the time zone of its filters
	changed bool          // it also has the columns transport.RowID, naming.LoadColumn and transport.KeptMark

	paths  []*pathColumn // further columns; none if changed is set
	sample float64       // see expr.Query.Sample

	source   pushdown.Table
	fragment *pushdown.Fragment // not nil: it supplies the rows, and info has only a name and columns

	// From a preliminary plan, for estimates, join keys and EXPLAIN. A scan gets its filters from the plan that runs.
	read       bool
	conditions []*expr.Expr
	rows       int64 // that pass the counted conditions
	counted    int   // how many conditions these are

	// Planning sets these. They do not change while DuckDB runs.
	keyFilters []*expr.Expr // the join keys that its rows must match
	excluded   int64        // how many of rows are known to fail its filters
	cutoff     *expr.Expr   // of a top-N; nil: none
}

// duckTable wraps t as a DuckDB table whose scans use ctx.
func (r *relations) duckTable(ctx context.Context, t *table) duck.Table {
	columns := t.info.Schema.Schema().Arrow().Fields()
	stored := len(columns)
	if t.changed {
		columns = append(columns, arrow.Field{Name: transport.RowID, Type: arrow.PrimitiveTypes.Int64})
		loads := arrow.Field{Name: naming.LoadColumn, Type: arrow.PrimitiveTypes.Int64, Nullable: true}
		columns = append(columns, loads)
		for _, f := range sql.Inexact(t.info.Schema.Schema().Fields) {
			columns = append(columns, arrow.Field{Name: transport.KeptMark + f.Name, Type: arrow.BinaryTypes.String})
		}
	}
	for _, p := range t.paths {
		columns = append(columns, p.field)
	}
	t.columns = arrow.NewSchema(columns, nil)
	t.zone = r.zone

	scan := func(request duck.Scan) batchSeq {
		q := t.query(t.scanFilter(t.translateAll(request.Filters)))
		q.Sample = t.sample
		isKept := func(n int) bool { return t.changed && n > stored }
		for _, n := range request.Columns {
			item := expr.Item{Expr: t.valueOf(n)}
			if isKept(n) {
				item.Expr = expr.Col(strings.TrimPrefix(columns[n].Name, transport.KeptMark))
			}
			if isKept(n) || item.Expr.Op != expr.Column {
				item.As = columns[n].Name
			}
			q.Select = append(q.Select, item)
		}

		needsExpansion := func(n int) bool { return isKept(n) || columns[n].Type.ID() == arrow.BINARY }
		decoding := transport.Decoding{Recycle: true, AlsoFiltered: true, WholeBlocks: true}
		decoding.Unexpanded = !slices.ContainsFunc(request.Columns, needsExpansion)
		batches := r.scans.watch(r.engine.scanTable(transport.WithDecoding(ctx, decoding), t, q, request.Unordered))
		if slices.ContainsFunc(request.Columns, isKept) {
			batches = keptAsText(batches)
		}
		return batches
	}
	return duck.Table{Schema: t.columns, Rows: t.estimate, Scan: scan}
}

// valueOf returns the expression for a column of the table's relation.
func (t *table) valueOf(column int) *expr.Expr {
	if path := column - len(t.info.Schema.Fields); path >= 0 && len(t.paths) > 0 {
		return t.paths[path].value
	}
	return expr.Col(t.columns.Field(column).Name)
}

// scanFilter combines the conditions that DuckDB has given to a scan with the table's join keys and cutoff.
func (t *table) scanFilter(given []*expr.Expr) []*expr.Expr {
	conditions := slices.Concat(t.keyFilters, given)
	if len(t.keyFilters) == 0 {
		conditions = slices.DeleteFunc(conditions, t.needsJoinKeys)
	}
	if t.cutoff != nil {
		conditions = append(conditions, t.cutoff)
	}
	return conditions
}

// mostSearched is the largest table, in rows, on which the selectivity of costly conditions such as LIKE is measured.
const mostSearched = 1 << 20

// needsJoinKeys reports whether a condition pays off only together with a join key filter, because it cannot prune.
func (t *table) needsJoinKeys(condition *expr.Expr) bool {
	return t.info.Rows > mostSearched && expr.Contains(condition, func(e *expr.Expr) bool {
		return len(e.Args) == 2 && e.Args[0].Op == expr.Column && e.Args[1].Op == expr.Column
	})
}

// isCostly reports whether counting the rows that pass a condition would take too long.
func (t *table) isCostly(condition *expr.Expr) bool {
	return t.info.Rows > mostSearched && expr.Contains(condition, func(e *expr.Expr) bool { return e.Op == expr.Like })
}

// isStored reports whether each scan of the table sees the same stored rows, which info counts.
func (t *table) isStored() bool { return t.info.Kind != "" && !t.info.Restricted && t.info.Source == 0 }

// keptAsText converts to text the extra columns that carry an update's unchanged values (see transport.KeptMark), so
// that DuckDB cannot alter them.
func keptAsText(batches iter.Seq2[arrow.RecordBatch, error]) iter.Seq2[arrow.RecordBatch, error] {
	return func(yield func(arrow.RecordBatch, error) bool) {
		for batch, err := range batches {
			if err == nil {
				fields := slices.Clone(batch.Schema().Fields())
				columns := slices.Clone(batch.Columns())
				for i, f := range fields {
					if strings.HasPrefix(f.Name, transport.KeptMark) {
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
	switch {
	case t.counted > 0:
		return t.rows * 100 / assumedShare
	case t.info.Restricted:
		return mostSearched
	}
	return t.rows
}

// query returns a query for the rows that pass conditions, without output columns.
func (t *table) query(conditions []*expr.Expr) *expr.Query {
	return &expr.Query{Table: t.info.Name, At: t.info.At(), Where: expr.AllOf(conditions), TimeZone: t.zone}
}

// isFilterable reports whether a column is stored or a path, and has the same values in DuckDB, unlike a duration.
func (t *table) isFilterable(column int) bool {
	if column < 0 || column >= len(t.info.Schema.Fields)+len(t.paths) {
		return false
	}
	stored := t.columns.Field(column).Type
	return stored.ID() == arrow.TIMESTAMP || arrow.TypeEqual(schema.SQLType(stored, ""), stored)
}

// plannedConditions returns the filter of the table's scan in a plan. It is nil if the plan has several scans, which
// need different rows.
func (t *table) plannedConditions(plan duck.PlannedScans) []*expr.Expr {
	if scans := plan[t.name]; len(scans) == 1 && t.fragment == nil {
		return t.translateAll(scans[0])
	}
	return nil
}

// notePlan records what a preliminary plan says about the tables.
func (r *relations) notePlan(plan duck.PlannedScans) {
	for _, t := range r.tables {
		t.read = plan[t.name] != nil && t.fragment == nil
		t.conditions = slices.DeleteFunc(t.plannedConditions(plan), t.needsJoinKeys)
	}
}

// countRows counts the rows that pass the cheap conditions of each table. After an error, a table keeps its estimate.
func (r *relations) countRows(ctx context.Context) {
	counts := map[string]int64{}
	for _, t := range r.tables {
		cheap := slices.DeleteFunc(slices.Clone(t.conditions), t.isCostly)
		isBarrier := t.info.Restricted && t.info.Kind == "" // counting would run the view twice
		if len(cheap) == 0 || t.source.Pushed || isBarrier {
			continue
		}

		query := sql.Format(t.query(cheap))
		if _, isKnown := counts[query]; !isKnown {
			rows, err := r.engine.count(ctx, t, cheap)
			if err != nil {
				continue
			}
			counts[query] = rows
		}
		t.rows = counts[query]
		t.counted = len(cheap)
	}
}

// count returns the number of rows of a table that pass conditions.
func (e *Engine) count(ctx context.Context, t *table, conditions []*expr.Expr) (rows int64, err error) {
	return e.countOf(ctx, t.query(conditions), expr.New(expr.Count, expr.New(expr.Star)))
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

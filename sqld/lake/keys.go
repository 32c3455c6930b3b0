package lake

import (
	"iter"
	"slices"
	"sync/atomic"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/expr"
)

// Limits for the join keys collected from one column.
const (
	maxKeys     = 4 << 20 // values collected during a scan
	maxKeyBytes = 4 << 20 // of the set that is sent to the nodes
	mostMatched = 50      // keys that match more than this percentage of a table's rows are not sent
)

// keys holds the join keys seen while scanning an integer column, to filter another table's scan. They are available once the
// scan ends.
type keys struct {
	of     *table
	column int // of the table
	set    atomic.Pointer[expr.Keys]
	nulls  bool // there is a null; for readers of set
}

// partner is a table's join column, with the other table's join keys that can filter it.
type partner struct {
	column string
	keys   *keys
	nulls  bool // a null is a key
}

// match sets up join key pushdown: it links each filterable join column to the keys that the other table's scan will collect.
func match(found []matched, tables map[int64]*table) {
	for _, m := range found {
		rows := tables[m.rows.table]
		of := tables[m.keys.table]
		if rows != nil && of != nil && rows.isKey(m.rows.column) && of.isKey(m.keys.column) {
			rows.partners = append(rows.partners, partner{rows.info.Schema.Fields[m.rows.column].Name, of.keysOf(m.keys.column), m.nulls})
		}
	}
}

// isKey reports whether a column can be used for join key pushdown, which requires signed integers.
func (t *table) isKey(column int) bool {
	fields := t.info.Schema.Fields
	return column >= 0 && column < len(fields) && arrow.IsSignedInteger(fields[column].Type.ID())
}

func (t *table) keysOf(column int) *keys {
	for _, k := range t.keys {
		if k.column == column {
			return k
		}
	}
	k := &keys{of: t, column: column}
	t.keys = append(t.keys, k)
	return k
}

// partnerColumns returns the distinct names of the columns that join keys can filter.
func (t *table) partnerColumns() []string {
	var names []string
	for _, p := range t.partners {
		names = append(names, p.column)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// matching returns scan filters for the join keys that other tables' finished scans have collected.
func (t *table) matching() []*expr.Expr {
	var conditions []*expr.Expr
	for _, p := range t.partners {
		if set := p.keys.set.Load(); set != nil && !(p.nulls && p.keys.nulls) {
			conditions = append(conditions, &expr.Expr{Op: expr.Among, Args: []*expr.Expr{expr.Col(p.column)}, Keys: set})
		}
	}
	return conditions
}

// collect passes through the batches of a scan and collects their join keys. columns lists the table columns in the batches.
func (t *table) collect(columns []int, batches iter.Seq2[arrow.RecordBatch, error]) iter.Seq2[arrow.RecordBatch, error] {
	var lists []*keyList
	for _, k := range t.keys {
		if at := slices.Index(columns, k.column); at >= 0 {
			lists = append(lists, &keyList{keys: k, at: at})
		}
	}
	if len(lists) == 0 {
		return batches
	}

	return func(yield func(arrow.RecordBatch, error) bool) {
		left := min(t.info.Rows*mostMatched/100, maxKeys)
		for batch, err := range batches {
			if err == nil {
				left -= batch.NumRows()
			}
			if left >= 0 && err == nil {
				for _, l := range lists {
					l.add(batch.Column(l.at))
				}
			}
			if !yield(batch, err) || err != nil {
				return
			}
		}
		if left < 0 {
			return
		}
		for _, l := range lists {
			l.keys.nulls = l.nulls
			l.keys.set.Store(l.set())
		}
	}
}

// keyList accumulates one column's join keys during a scan.
type keyList struct {
	keys   *keys
	at     int // column in the batches
	values []int64
	nulls  bool
}

func (l *keyList) add(column arrow.Array) {
	l.nulls = l.nulls || column.NullN() > 0
	switch c := column.(type) {
	case *array.Int64:
		appendKeys(l, c, c.Int64Values())
	case *array.Int32:
		appendKeys(l, c, c.Int32Values())
	case *array.Int16:
		appendKeys(l, c, c.Int16Values())
	case *array.Int8:
		appendKeys(l, c, c.Int8Values())
	}
}

func appendKeys[T int8 | int16 | int32 | int64](l *keyList, column arrow.Array, values []T) {
	for i, v := range values {
		if column.IsValid(i) {
			l.values = append(l.values, int64(v))
		}
	}
}

// set returns the collected join keys as a bitmap, or nil if their range is too wide. Without keys, the bitmap matches no row.
func (l *keyList) set() *expr.Keys {
	if len(l.values) == 0 {
		return expr.NewKeys(0, 0)
	}
	first := slices.Min(l.values)
	last := slices.Max(l.values)
	if uint64(last-first)/8 >= maxKeyBytes {
		return nil
	}
	set := expr.NewKeys(first, last)
	for _, v := range l.values {
		set.Add(v)
	}
	return set
}

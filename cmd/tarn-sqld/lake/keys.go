package lake

import (
	"iter"
	"slices"
	"sync/atomic"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/schema"
)

// Limits for the join keys collected from one column.
const (
	maxKeys     = 4 << 20 // values collected during a scan
	maxKeyBytes = 4 << 20 // of the set that is sent to the nodes
	mostMatched = 50      // keys that match more than this percentage of a table's rows are not sent

	maxListedKeys  = 1000 // that are sent as an IN list, which prunes by each key
	maxListedBytes = 256 << 10
)

// keys holds the join keys seen while scanning a column, to filter another table's scan. They are available once the
// scan ends.
type keys struct {
	column  int   // of the table
	lookups int64 // up to this many keys are worth sending even if they are all keys of the table; see table.lookups
	filter  atomic.Pointer[keyFilter]
	nulls   bool // there is a null; for readers of filter
}

// partner is a table's join column, with the other table's join keys that can filter it.
type partner struct {
	column string
	keys   *keys
	nulls  bool // a null is a key
}

// match sets up join key pushdown: it links each filterable join column to the keys that the other table's scan will
// collect.
func match(found []matched, tables map[int64]*table) {
	for _, m := range found {
		rows := tables[m.rows.table]
		if rows == nil || at(rows.filterable(), m.rows.column) == "" {
			continue
		}
		if k := rows.keysFor(m, tables[m.keys.table]); k != nil {
			rows.partners = append(rows.partners, partner{rows.info.Schema.Fields[m.rows.column].Name, k, m.nulls})
		}
	}
}

// keysFor returns the keys of a constraint on t, or nil if they cannot be sent. of is their table, if any.
func (t *table) keysFor(m matched, of *table) *keys {
	if m.constants != nil {
		k := new(keys)
		k.filter.Store(new(inList(m.constants)))
		return k
	}
	if of == nil || at(of.filterable(), m.keys.column) == "" {
		return nil
	}

	column := t.info.Schema.Fields[m.rows.column]
	lookups := t.lookups(column.Name)
	isInteger := t.isKey(m.rows.column) && of.isKey(m.keys.column)
	isListed := lookups > 0 && isListable(column.Type) &&
		arrow.TypeEqual(column.Type, of.info.Schema.Fields[m.keys.column].Type)
	if !isInteger && !isListed {
		return nil
	}
	k := of.keysOf(m.keys.column)
	k.lookups = max(k.lookups, lookups)
	return k
}

// lookups returns how many join keys select a small part of the table, if each key is expected to match one row: in the
// primary key, or in the target of a DML statement. It is 0 for other columns, such as foreign keys.
func (t *table) lookups(column string) int64 {
	if !t.changed && !slices.Equal(t.info.Options.PrimaryKey, []string{column}) {
		return 0
	}
	return max(maxListedKeys, t.info.Rows*mostMatched/100)
}

// isListable reports whether the nodes and DuckDB agree on the equality of a type's values.
func isListable(t arrow.DataType) bool {
	return arrow.IsInteger(t.ID()) || schema.IsUUID(t) ||
		slices.Contains([]arrow.Type{arrow.STRING, arrow.DATE32, arrow.TIMESTAMP, arrow.DECIMAL128}, t.ID())
}

// isKey reports whether a column can be filtered by a bitmap of join keys, which requires signed integers.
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
	k := &keys{column: column}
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
		if filter := p.keys.filter.Load(); filter != nil && !(p.nulls && p.keys.nulls) {
			conditions = append(conditions, (*filter)(expr.Col(p.column)))
		}
	}
	return conditions
}

// collect passes through the batches of a scan and collects their join keys. columns lists the table columns in the
// batches.
func (t *table) collect(
	columns []int, isFiltered bool, batches iter.Seq2[arrow.RecordBatch, error],
) iter.Seq2[arrow.RecordBatch, error] {
	var lists []*keyList
	for _, k := range t.keys {
		limit := k.lookups
		if isFiltered { // all keys of a dimension table would exclude no rows of its fact table
			limit = max(limit, t.info.Rows*mostMatched/100)
		}
		if at := slices.Index(columns, k.column); at >= 0 {
			lists = append(lists, &keyList{keys: k, at: at, limit: min(limit, maxKeys), isInteger: t.isKey(k.column)})
		}
	}
	if len(lists) == 0 {
		return batches
	}

	return func(yield func(arrow.RecordBatch, error) bool) {
		for batch, err := range batches {
			if err != nil {
				yield(nil, err)
				return
			}
			for _, l := range lists {
				l.add(batch.Column(l.at))
			}
			if !yield(batch, nil) {
				return
			}
		}
		for _, l := range lists {
			if filter := l.filter(); filter != nil {
				l.keys.nulls = l.nulls
				l.keys.filter.Store(&filter)
			}
		}
	}
}

package lake

import (
	"cmp"
	"context"
	"maps"
	"math"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/internal/schema"
)

// Semi-join reduction. Before DuckDB starts, join keys are read and become filters of other tables:
//
//	FROM nations n JOIN customers c ON … JOIN orders o ON … JOIN parts p ON … WHERE n.name = 'Peru'
//
// A forward pass goes from the smallest table to the largest: nations filters customers, which then filters orders. A
// backward pass lets the remaining orders filter parts. Both depend only on the statement and the data, so the order in
// which DuckDB runs its scans does not affect the rows that they read.

// Limits for the join keys collected from one column.
const (
	maxKeys     = 4 << 20 // values
	maxKeyBytes = 4 << 20 // of the set that is sent to the nodes
	mostMatched = 50      // keys that match more than this percentage of a table's rows are not sent

	maxListedKeys  = 1000 // that are sent as an IN list, which prunes by each key
	maxListedBytes = 256 << 10
)

// The backward pass reads a larger table to filter a smaller one, which pays off only within these limits.
const (
	minBackwardRows  = 1 << 15 // of the smaller table
	maxBackwardRatio = 16      // of the sizes of the tables
	backwardShare    = 8       // the smaller table has this many rows for each key
)

// reduceScans turns constraints into the key filters of their tables.
func (e *Engine) reduceScans(ctx context.Context, constraints []keyConstraint) error {
	bySource := map[*table][]keyConstraint{}
	for _, c := range constraints {
		switch {
		case !c.isUsable():
		case c.constants != nil:
			c.rows.addFilter(inList(c.constants))
		case !slices.ContainsFunc(bySource[c.keys.table], c.isSameJoin):
			bySource[c.keys.table] = append(bySource[c.keys.table], c)
		}
	}

	sources := slices.SortedFunc(maps.Keys(bySource), compareSizes)
	for _, t := range sources {
		if err := e.transferKeys(ctx, t, bySource[t], keyConstraint.forwardLimit); err != nil {
			return err
		}
	}
	for _, t := range slices.Backward(sources) {
		if err := e.transferKeys(ctx, t, bySource[t], keyConstraint.backwardLimit); err != nil {
			return err
		}
	}
	return nil
}

// isUsable reports whether the keys of a constraint can be read in advance, and sent to the nodes.
func (c keyConstraint) isUsable() bool {
	if c.constants != nil {
		return true
	}
	isListed := c.lookups() > 0 && isListable(c.rows.dataType()) &&
		arrow.TypeEqual(c.rows.dataType(), c.keys.dataType())
	return c.rows.table.read && c.keys.table.hasStableKeys() && (c.joinsIntegers() || isListed)
}

func (c keyConstraint) isSameJoin(other keyConstraint) bool {
	return c.rows == other.rows && c.keys == other.keys && c.nulls == other.nulls
}

// hasStableKeys reports whether DuckDB's scan will find no other keys than an earlier read. A policy or a mask may
// depend on the time, or change in between.
func (t *table) hasStableKeys() bool {
	if t.fragment != nil {
		return t.fragment.IsInMemory()
	}
	return t.read && t.info.Kind != "" && !t.info.Restricted
}

// compareSizes is the order of the forward pass.
func compareSizes(x, y *table) int {
	return cmp.Or(cmp.Compare(x.size(), y.size()), cmp.Compare(x.name, y.name))
}

// size returns an upper bound for the rows that pass the table's own conditions.
func (t *table) size() int64 {
	if t.info.Restricted && t.counted == 0 {
		return math.MaxInt64
	}
	return t.rows
}

// isReduced reports whether the table has filters that size does not reflect.
func (t *table) isReduced() bool {
	return len(t.keyFilters) > 0 || t.cutoff != nil || t.counted < len(t.conditions)
}

// forwardLimit returns the number of rows up to which the forward pass sends the keys, or 0 if it does not read them.
func (c keyConstraint) forwardLimit() int64 {
	source := c.keys.table
	if compareSizes(source, c.rows.table) > 0 {
		return 0
	}

	// All keys of a dimension table would exclude no rows of its fact table.
	limit := min(c.capacity(), max(c.lookups(), source.info.Rows*mostMatched/100))
	if source.rows > limit && !source.isReduced() {
		return 0
	}
	return limit
}

// backwardLimit is like forwardLimit, for the backward pass.
func (c keyConstraint) backwardLimit() int64 {
	source := c.keys.table
	if compareSizes(source, c.rows.table) < 0 || !source.isReduced() {
		return 0
	}

	rows := c.rows.table.remaining()
	if rows < minBackwardRows || rows < source.remaining()/maxBackwardRatio {
		return 0
	}
	return min(c.capacity(), rows/backwardShare)
}

// remaining returns an upper bound for the rows that pass all filters of the table.
func (t *table) remaining() int64 { return t.size() - t.excluded }

// capacity returns how many keys a filter can have.
func (c keyConstraint) capacity() int64 {
	if c.joinsIntegers() {
		return maxKeys
	}
	return maxListedKeys
}

// transferKeys reads the key columns of a table in one scan, and adds the filters of the constraints whose source it
// is.
func (e *Engine) transferKeys(
	ctx context.Context, source *table, constraints []keyConstraint, limitOf func(keyConstraint) int64,
) error {
	lists := map[int]*keyList{}
	for _, c := range constraints {
		if limit := limitOf(c); limit > 0 {
			l := cmp.Or(lists[c.keys.index], &keyList{})
			l.limit = max(l.limit, limit)
			lists[c.keys.index] = l
		}
	}
	if len(lists) == 0 {
		return nil
	}

	if err := e.readKeys(ctx, source, lists); err != nil {
		if isRefusal(err) { // see scanOn
			return nil
		}
		return err
	}

	for _, c := range constraints {
		l := lists[c.keys.index]
		if l == nil || l.overflows() || (c.nulls && l.nulls) {
			continue
		}
		if limit := limitOf(c); limit > 0 && l.rows <= limit {
			c.rows.addFilter(l.filter(c.lookups() > 0))
		}
	}
	return nil
}

// readKeys fills the list of each column from the rows that pass the table's current filters.
func (e *Engine) readKeys(ctx context.Context, t *table, lists map[int]*keyList) error {
	columns := slices.Sorted(maps.Keys(lists))
	var limit, rows int64
	for _, l := range lists {
		limit = max(limit, l.limit)
	}

	for batch, err := range e.scanKeys(ctx, t, columns, limit+1) {
		if err != nil {
			return err
		}
		rows += batch.NumRows()
		for i, column := range columns {
			lists[column].add(batch.Column(i))
		}
	}
	if rows <= limit {
		t.excluded = t.size() - rows
	}
	return nil
}

// scanKeys yields columns of a table or fragment. It may end after limit rows.
func (e *Engine) scanKeys(ctx context.Context, t *table, columns []int, limit int64) batchSeq {
	if t.fragment != nil {
		return project(t.fragment.Scan, columns)
	}

	q := t.query(t.scanFilter(t.conditions))
	q.Limit = &limit
	for _, column := range columns {
		q.Select = append(q.Select, expr.Item{Expr: expr.Col(t.columns.Field(column).Name)})
	}
	return e.node.Scan(ctx, q)
}

func (c tableColumn) addFilter(filter keyFilter) {
	c.table.keyFilters = append(c.table.keyFilters, filter(expr.Col(c.name())))
}

// lookups returns how many join keys select a small part of the table, if each key is expected to match one row: in the
// primary key, or in the target of a DML statement. It is 0 for other columns, such as foreign keys.
func (c keyConstraint) lookups() int64 {
	t := c.rows.table
	if !t.changed && !slices.Equal(t.info.Options.PrimaryKey, []string{c.rows.name()}) {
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

// joinsIntegers reports whether the keys are in a table, and can be sent as a bitmap.
func (c keyConstraint) joinsIntegers() bool {
	return c.constants == nil && c.rows.table.isKey(c.rows.index) && c.keys.table.isKey(c.keys.index)
}

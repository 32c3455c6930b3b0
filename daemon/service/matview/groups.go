package matview

import (
	"bytes"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/index"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/sql"
	"github.com/tarnlake/tarn/internal/transport"
)

// change is a change of one table version.
type change struct {
	deleted []int64 // row ids
	added   batches // nil: none
}

// groups is a set of rows that are identified by some of their columns. Without columns it has all rows.
type groups struct {
	columns []int
	hashes  map[schema.RowHash]int // number of rows with each key
	bounds  []bounds               // by column
}

// bounds describes the values of a column.
type bounds struct {
	values      []*expr.Expr // all distinct values, or nil if there are many
	least, most *expr.Expr
	hasNull     bool
}

// Limits for the condition that finds groups.
const (
	maxListed  = 100 // values of a column
	maxBounded = 4   // columns
)

// groupsOf returns the groups of some rows.
func groupsOf(rows []arrow.RecordBatch, of *schema.Schema, columns []int) *groups {
	g := &groups{columns: columns, hashes: map[schema.RowHash]int{}, bounds: make([]bounds, len(columns))}
	for _, batch := range rows {
		for _, hash := range g.hash(batch) {
			g.hashes[hash]++
		}
	}
	bounded := 0
	for i, column := range columns {
		if bounded < maxBounded && isComparable(of.Fields[column].Type) {
			bounded++
			g.bounds[i].measure(rows, column)
		}
	}
	return g
}

func (g *groups) hash(batch arrow.RecordBatch) []schema.RowHash {
	if len(g.columns) == 0 {
		return make([]schema.RowHash, batch.NumRows())
	}
	var keys []arrow.Array
	for _, i := range g.columns {
		keys = append(keys, batch.Column(i))
	}
	return schema.HashRows(keys)
}

func (b *bounds) measure(rows []arrow.RecordBatch, column int) {
	seen := map[string]bool{}
	var key, least, most []byte
	for _, batch := range rows {
		a := batch.Column(column)
		for row := range a.Len() {
			if a.IsNull(row) {
				b.hasNull = true
				continue
			}
			key = index.AppendKey(key[:0], a, row)
			value := func() *expr.Expr { return sql.Literal(array.NewSlice(a, int64(row), int64(row+1))) }
			if b.least == nil || bytes.Compare(key, least) < 0 {
				least = append(least[:0], key...)
				b.least = value()
			}
			if b.most == nil || bytes.Compare(key, most) > 0 {
				most = append(most[:0], key...)
				b.most = value()
			}
			if len(seen) <= maxListed && !seen[string(key)] {
				seen[string(key)] = true
				b.values = append(b.values, value())
			}
		}
	}
	if len(seen) > maxListed {
		b.values = nil
	}
}

// condition returns a condition that holds for all rows of the groups, and for few other rows. keys has an expression
// for each column of the groups. A key that is a time bucket of source also restricts its column, so that segments are
// pruned.
func (g *groups) condition(keys []*expr.Expr, source *schema.Schema, zone string) *expr.Expr {
	var all []*expr.Expr
	for i, b := range g.bounds {
		var either []*expr.Expr
		if b.hasNull {
			either = append(either, expr.New(expr.IsNull, keys[i]))
		}
		if b.least != nil {
			either = append(either, b.condition(keys[i], bucketOf(keys[i], source, zone)))
		}
		all = append(all, expr.AnyOf(either))
	}
	return allOf(all...)
}

func (b bounds) condition(key *expr.Expr, of *bucket) *expr.Expr {
	within := expr.New(expr.Between, key, b.least, b.most)
	if b.values != nil {
		within = expr.New(expr.In, append([]*expr.Expr{key}, b.values...)...)
	}
	if of == nil {
		return within
	}
	return allOf(of.covering(b.least, b.most), within)
}

// only returns the rows that belong to the groups.
func (g *groups) only(rows batches) batches {
	return filtered(rows, func(batch arrow.RecordBatch) func(int) bool {
		hashes := g.hash(batch)
		return func(row int) bool { return g.hashes[hashes[row]] > 0 }
	})
}

// lacks is a filter for the rows that belong to other groups.
func (g *groups) lacks(batch arrow.RecordBatch) func(int) bool {
	hashes := g.hash(batch)
	return func(row int) bool { return g.hashes[hashes[row]] == 0 }
}

// take is a filter that accepts each key as often as the groups have it, and removes it from the groups.
func (g *groups) take(batch arrow.RecordBatch) func(int) bool {
	hashes := g.hash(batch)
	return func(row int) bool {
		found := g.hashes[hashes[row]] > 0
		if found {
			g.hashes[hashes[row]]--
		}
		return found
	}
}

// candidates returns the rows of a table that may belong to the groups, with their ids in a last column.
func (w *work) candidates(t *catalog.Snapshot, g *groups) batches {
	columns := columnsOf(t.Schema)
	q := expr.Query{
		Select: selecting(append(columns, expr.Col(transport.RowID))...),
		Where:  g.condition(pick(columns, g.columns), t.Schema, ""),
	}
	withIDs := &schema.Schema{
		Fields: append(
			slices.Clip(t.Schema.Fields),
			schema.Field{Name: transport.RowID, Type: arrow.PrimitiveTypes.Int64},
		),
	}
	return w.scan(relation{Snapshot: t}, q, withIDs)
}

// split separates the result of candidates into the rows of a table and their ids.
func (w *work) split(t *catalog.Snapshot, found batches) (rows []arrow.RecordBatch, ids []int64, err error) {
	rows, err = w.collect(found)
	last := len(t.Schema.Fields)
	for i, batch := range rows {
		ids = append(ids, batch.Column(last).(*array.Int64).Int64Values()...)
		rows[i] = array.NewRecordBatch(t.Schema.Arrow(), batch.Columns()[:last], batch.NumRows())
	}
	return rows, ids, err
}

// replace returns the change that removes one copy of each old row from a table, and adds the new rows. Equal rows
// cancel each other. keys has the columns that find the old rows best.
func (w *work) replace(t *catalog.Snapshot, old, next []arrow.RecordBatch, keys []int) (c change, _ error) {
	all := slices.Concat(
		keys, slices.DeleteFunc(upTo(len(t.Schema.Fields)), func(i int) bool { return slices.Contains(keys, i) }),
	)
	gone := groupsOf(old, t.Schema, all)
	added, err := w.collect(filtered(each(next), func(batch arrow.RecordBatch) func(int) bool {
		isCanceled := gone.take(batch)
		return func(row int) bool { return !isCanceled(row) }
	}))
	c.added = each(added)

	missing := 0
	for _, n := range gone.hashes {
		missing += n
	}
	if err == nil && missing > 0 {
		_, c.deleted, err = w.split(t, filtered(w.candidates(t, gone), gone.take))
	}
	if err == nil && len(c.deleted) != missing {
		err = errNeedsAllRows
	}
	return c, err
}

// byGroup returns the change of a view that computes the changed groups again.
func (w *work) byGroup(d *definition, view *catalog.Snapshot, changes delta) (c change, _ error) {
	columns := d.keyColumns()
	touching := d.query
	touching.Having = nil
	touching.Select = pick(d.query.Select, columns)
	touching.GroupBy = nil
	for _, item := range touching.Select {
		touching.GroupBy = append(touching.GroupBy, item.Expr)
	}
	keys := &schema.Schema{Fields: pick(view.Schema.Fields, columns)}
	touched, err := w.collect(w.scanAll(slices.Concat(changes.added, changes.removed), touching, keys)...)
	if err != nil || touched == nil {
		return c, err
	}

	g := groupsOf(touched, keys, upTo(len(columns)))
	g.columns = columns
	source := d.source
	source.where = g.condition(touching.GroupBy, d.source.Schema, d.query.TimeZone)
	if d.isReduced { // the groups have rows with further keys
		d, err = w.withSidesFor(d, source.where)
		if err != nil {
			return c, err
		}
	}
	c.added = g.only(w.scan(source, d.query, view.Schema))
	_, c.deleted, err = w.split(view, g.only(w.candidates(view, g)))
	return c, err
}

func pick[T any](all []T, positions []int) (some []T) {
	for _, i := range positions {
		some = append(some, all[i])
	}
	return some
}

func upTo(n int) (all []int) {
	for i := range n {
		all = append(all, i)
	}
	return all
}

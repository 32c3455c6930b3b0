package matview

import (
	"cmp"
	"maps"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/sql"
)

// A row of the root finds at most one row in each side. So a change of a side is a change of the root's rows that look
// up its changed keys: they are removed with the old sides, and added with the new sides.
//
//	removed   the root's removed rows, old sides     the root's rows with changed keys, old sides
//	added     the root's added rows, old sides       the root's rows with changed keys, new sides
//
// The changed keys come from a comparison of both versions of a side, so it may be any subquery, in any kind of join.
// A large side cannot be read entirely, so the changed rows of its table first narrow the root's rows, and with them
// the sides.

// changesSince returns the changes of a view's tables since a refresh, and the definition that applies them.
func (w *work) changesSince(d *definition, p progress) (_ *definition, changes delta, err error) {
	in := d.inputs
	if !in.hasJoins() {
		changes, err = w.deltaSince(d, p, d.source.Snapshot)
		return d, changes, err
	}

	root := in.table(p.Source)
	if root == nil {
		return nil, changes, errNeedsAllRows
	}
	if root.ID != d.source.ID {
		d, err = w.defineFor(d.view, in, joinScope{root: root.Name})
		if err != nil {
			return nil, changes, err
		}
	}
	older := in.changedSides(p)
	changes, err = w.deltaSince(d, p, root, older...)
	if err != nil {
		return nil, changes, err
	}
	if older != nil {
		return w.addSideChanges(d, changes, older)
	}
	rows := slices.Concat(changes.added, changes.removed)
	d, err = w.defineFor(d.view, in, joinScope{root: root.Name, rows: rows, count: changes.rows})
	return d, changes, err
}

// changedSides returns the versions in p of the tables, other than its source, whose rows have changed. It omits those
// that have expired or have other columns, so that the digest differs.
func (in *inputs) changedSides(p progress) (older []*catalog.Snapshot) {
	if len(p.Joined) != len(in.tables) {
		return nil
	}
	for i, t := range in.tables {
		then, err := in.catalog.Snapshot(t.Name, expr.At{Version: int64(p.Joined[i])})
		if err != nil || t.ID == p.Source || then.Schema.ID != t.Schema.ID {
			continue
		}
		if then.Commit.TotalRows != t.Commit.TotalRows || then.Commit.TotalDeleted != t.Commit.TotalDeleted {
			older = append(older, then)
		}
	}
	return older
}

// addSideChanges completes the changes of the root with those of the other tables since their older versions.
func (w *work) addSideChanges(d *definition, changes delta, older []*catalog.Snapshot) (*definition, delta, error) {
	candidates, count, err := w.linkedRows(d, older)
	if err != nil {
		candidates = d.source
		count = d.source.Commit.TotalRows
	}
	scope := joinScope{
		root:  d.source.Name,
		rows:  slices.Concat([]relation{candidates}, changes.added, changes.removed),
		count: count + changes.rows,
	}
	next, err := w.defineFor(d.view, d.inputs, scope)
	if err != nil {
		return nil, delta{}, err
	}
	scope.older = older
	old, err := w.defineFor(d.view, d.inputs, scope)
	if err != nil {
		return nil, delta{}, err
	}
	if sql.Format(&old.query) != sql.Format(&next.query) { // a scalar subquery has another value
		return nil, delta{}, errNeedsAllRows
	}
	for _, list := range [][]relation{changes.added, changes.removed} {
		for i := range list {
			list[i].joins = old.query.Joins
		}
	}

	changed, err := w.changedKeys(&old.query, &next.query)
	if err != nil || changed.matches == nil {
		return next, changes, err
	}
	affected := func(sides map[string]expr.Join) relation {
		r := candidates
		r.where = allOf(r.where, expr.AnyOf(changed.matches))
		r.joins = withSides(r.joins, changed.sides, sides)
		return r
	}
	changes.removed = append(changes.removed, affected(old.query.Joins))
	changes.added = append(changes.added, affected(next.query.Joins))
	return next, changes, nil
}

// withSides returns the union of the small sides of queries. A later side replaces an earlier side with its name.
func withSides(all ...map[string]expr.Join) map[string]expr.Join {
	union := map[string]expr.Join{}
	for _, sides := range all {
		maps.Copy(union, sides)
	}
	return union
}

// linkedRows returns the root's rows that look up a row which another table has gained or lost since its older version,
// and an estimate of their number. It fails unless each of these tables has a pushdown.Link.
func (w *work) linkedRows(d *definition, older []*catalog.Snapshot) (rows relation, count int64, _ error) {
	const maxChangedRows = 1 << 19
	filter := keyFilter{purpose: "linked"}
	for _, then := range older {
		link := d.links[then.Name]
		if link == nil {
			return rows, 0, errNeedsAllRows
		}
		table := d.inputs.relation(d.inputs.table(then.ID))
		changes, err := w.deltaBetween(table, then.Version, table.Version)
		count += changes.rows
		if err != nil || count > maxChangedRows {
			return rows, 0, errNeedsAllRows
		}

		q := sessionOf(&d.query)
		q.Joins = nil
		q.Select = selecting(link.Keys...)
		_, results, err := w.startAll(slices.Concat(changes.added, changes.removed), q)
		if err != nil {
			return rows, 0, err
		}
		if err := filter.add(w, then.Name, link.Probe, results...); err != nil {
			return rows, 0, err
		}
	}
	rows = d.source
	rows.where = cmp.Or(expr.AnyOf(filter.matches), expr.Lit(expr.Bool, "false"))
	rows.joins = filter.sides
	return rows, count, nil
}

// keyFilter is a condition that holds if one of several probes finds its key in a set.
type keyFilter struct {
	purpose string // tells its sides from those of other filters
	sides   map[string]expr.Join
	matches []*expr.Expr
}

// add adds a probe with a unique name. Its set has the first columns of the rows. An empty set is left out.
func (f *keyFilter) add(w *work, name string, probe []*expr.Expr, rows ...batches) error {
	all, err := w.collect(rows...)
	if err != nil || all == nil {
		return err
	}
	keys := make([]arrow.Array, len(probe))
	for i := range keys {
		var parts []arrow.Array
		for _, batch := range all {
			parts = append(parts, batch.Column(i))
		}
		keys[i], err = array.Concatenate(parts, memory.DefaultAllocator)
		if err != nil {
			return err
		}
	}
	columns := arrow.NewSchema(all[0].Schema().Fields()[:len(keys)], nil)
	stream, err := wire.EncodeBatch(array.NewRecordBatch(columns, keys, int64(keys[0].Len())))
	if err != nil {
		return err
	}

	name += "\x00" + f.purpose // no alias can have this name
	f.sides = withSides(f.sides, map[string]expr.Join{name: {Rows: stream, Keys: len(keys), Semi: true}})
	f.matches = append(f.matches, &expr.Expr{Op: expr.Match, Table: name, Args: probe})
	return nil
}

// changedKeys compares the sides of two queries that are otherwise equal. It returns the filter for the root's rows
// that look up a key whose rows differ.
func (w *work) changedKeys(old, next *expr.Query) (*keyFilter, error) {
	filter := &keyFilter{purpose: "changed"}
	probes := probesOf(next)
	for _, name := range slices.Sorted(maps.Keys(probes)) {
		before, err := w.rowsOfSide(old.Joins[name])
		if err != nil {
			return nil, err
		}
		after, err := w.rowsOfSide(next.Joins[name])
		if err != nil {
			return nil, err
		}
		if err := filter.add(w, name, probes[name], rowsNotIn(before, after), rowsNotIn(after, before)); err != nil {
			return nil, err
		}
	}
	return filter, nil
}

// probesOf returns the keys with which a query looks up each side.
func probesOf(q *expr.Query) map[string][]*expr.Expr {
	probes := map[string][]*expr.Expr{}
	for _, item := range slices.Concat(q.Select, selecting(q.Where, q.Having), selecting(q.GroupBy...)) {
		expr.Walk(item.Expr, func(e *expr.Expr) bool {
			if readsSide(e) {
				probes[e.Table] = e.Args
			}
			return true
		})
	}
	return probes
}

func readsSide(e *expr.Expr) bool { return e.Op == expr.Lookup || e.Op == expr.Match }

func (w *work) rowsOfSide(side expr.Join) (arrow.RecordBatch, error) {
	const bytesPerHash = 64 // in a map; see rowsNotIn
	rows, err := wire.DecodeBatch(side.Rows, new(wire.DecodedLimit(int64(len(side.Rows)))))
	if err != nil {
		return nil, err
	}
	return rows, w.reserve(schema.BatchBytes(rows) + bytesPerHash*rows.NumRows())
}

// rowsNotIn returns the rows of a batch that another batch with the same columns lacks.
func rowsNotIn(rows, other arrow.RecordBatch) batches {
	g := &groups{columns: upTo(int(other.NumCols())), hashes: map[schema.RowHash]int{}}
	for _, hash := range g.hash(other) {
		g.hashes[hash]++
	}
	return filtered(each([]arrow.RecordBatch{rows}), g.lacks)
}

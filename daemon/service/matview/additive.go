package matview

import (
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
)

// stateTable returns the state of a view. It may have another view's name, if a transaction has renamed them.
func (w *work) stateTable(view *catalog.Snapshot) (*catalog.Snapshot, error) {
	t := w.catalog.TableStore.Companion(view.ID, wire.KindViewState)
	if t == nil {
		return nil, fault.Errorf(fault.TableNotFound, "materialized view %q has no stored state yet", view.Name)
	}
	return t, nil
}

// additive returns the changes of an additive view and of its state that lead to the rows of source.
func (w *work) additive(
	d *definition, view *catalog.Snapshot, changes delta, source relation,
) (rows, state change, err error) {
	if d.state == nil {
		rows, err = w.projected(d, view, changes)
		return rows, state, err
	}
	t, err := w.stateTable(view)
	if err != nil {
		return rows, state, err
	}
	old, next, ids, err := w.changedGroups(d, t, changes, source)
	if err != nil || (old == nil && next == nil) {
		return rows, state, err
	}

	final := newRollup(d, d.plan).query(d.query)
	before, err := w.collect(w.scan(inMemory(t.Schema, old), final, view.Schema))
	if err != nil {
		return rows, state, err
	}
	after, err := w.collect(w.scan(inMemory(t.Schema, next), final, view.Schema))
	if err == nil {
		rows, err = w.replace(view, before, after, d.keyColumns())
	}
	return rows, change{ids, each(next)}, err
}

// projected returns the change of a view without groups. New rows are streamed unless they may cancel removed rows.
func (w *work) projected(d *definition, view *catalog.Snapshot, changes delta) (change, error) {
	added := w.scanAll(changes.added, d.query, view.Schema)
	old, err := w.collect(w.scanAll(changes.removed, d.query, view.Schema)...)
	if err != nil || old == nil {
		return change{added: concatenated(added)}, err
	}
	next, err := w.collect(added...)
	if err != nil {
		return change{}, err
	}
	return w.replace(view, old, next, nil)
}

func concatenated(all []batches) batches {
	return func(yield func(arrow.RecordBatch, error) bool) {
		for _, rows := range all {
			for batch, err := range rows {
				if !yield(batch, err) {
					return
				}
			}
		}
	}
}

// partials returns the state rows for the added and the removed rows of a delta. The rows for removed rows are negative
// if that is possible.
func (w *work) partials(d *definition, changes delta) (added, removed []arrow.RecordBatch, err error) {
	s := d.state
	q := s.query(d.query.Where)
	added, err = w.collect(w.scanAll(changes.added, q, s.columns)...)
	if s.isInvertible {
		q = s.negated(d.query.Where)
	}
	if err == nil {
		removed, err = w.collect(w.scanAll(changes.removed, q, s.columns)...)
	}
	return added, removed, err
}

// changedGroups returns the old and the new state rows of the groups that a delta touches, and the ids of the old rows.
// A minimum, a maximum and a sum of floats cannot be subtracted, so their groups are computed from the source after a
// deletion.
func (w *work) changedGroups(
	d *definition, t *catalog.Snapshot, changes delta, source relation,
) (old, next []arrow.RecordBatch, ids []int64, _ error) {
	s := d.state
	added, removed, err := w.partials(d, changes)
	if err != nil || (added == nil && removed == nil) {
		return nil, nil, nil, err
	}
	keys := upTo(len(s.keys))
	touched := groupsOf(slices.Concat(added, removed), s.columns, keys)
	old, ids, err = w.split(t, touched.only(w.candidates(t, touched)))
	if err != nil {
		return nil, nil, nil, err
	}
	if s.isInvertible || removed == nil {
		next, err = w.collect(w.scan(inMemory(s.columns, slices.Concat(old, added, removed)), s.merged(), s.columns))
		return old, next, ids, err
	}

	shrunk := groupsOf(removed, s.columns, keys)
	where := allOf(shrunk.condition(s.keys, source.Schema, d.query.TimeZone), d.query.Where)
	merged := filtered(w.scan(inMemory(s.columns, slices.Concat(old, added)), s.merged(), s.columns), shrunk.lacks)
	next, err = w.collect(merged, shrunk.only(w.scan(source, s.query(where), s.columns)))
	return old, next, ids, err
}

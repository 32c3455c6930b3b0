package matview

import (
	"errors"
	"slices"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/internal/schema"
)

// errNeedsAllRows means that the changes of a source do not lead to a view's rows, or that they cost more than the
// whole source.
var errNeedsAllRows = errors.New("the view must be computed from all rows of its source")

// delta has the rows that a table has gained and lost between two versions. A row may be in both lists.
type delta struct {
	added, removed []relation
	rows           int64 // in both lists, at most
}

// deltaSince returns the changes of a definition's source from the version in p to the version of target, which may be
// older. sides has the versions in p of the other tables that have changed.
func (w *work) deltaSince(
	d *definition, p progress, target *catalog.Snapshot, sides ...*catalog.Snapshot,
) (delta, error) {
	if p.Source != d.source.ID || target.ID != p.Source || d.inputs.volatile != "" {
		return delta{}, errNeedsAllRows
	}
	base, err := w.catalog.Snapshot(d.source.Name, expr.At{Version: int64(p.Version)})
	if err != nil || d.inputs.digest(append(slices.Clip(sides), base)...) != p.Digest ||
		!d.readsSameColumns(base) || !d.readsSameColumns(target) {
		return delta{}, errNeedsAllRows
	}

	changes, err := w.deltaBetween(d.source, min(p.Version, target.Version), max(p.Version, target.Version))
	if target.Version < p.Version {
		changes = delta{added: changes.removed, removed: changes.added, rows: changes.rows}
	}
	const fewRows = 1 << 16
	if err == nil && changes.rows > max(target.Commit.TotalRows, fewRows) {
		err = errNeedsAllRows
	}
	return changes, err
}

// readsSameColumns reports whether the columns that the query reads have had their types since a version.
func (d *definition) readsSameColumns(old *catalog.Snapshot) bool {
	return !slices.ContainsFunc(d.source.Schema.Fields, func(f schema.Field) bool {
		i := old.Schema.ByID(f.ID)
		return d.plan.Reads(f.ID) &&
			(i < 0 || len(d.source.TypesSince(old.Schema.ID, f.ID)) > 1)
	})
}

// deltaBetween compares the ends of each run of commits between merges, so that it reads no merged rows.
func (w *work) deltaBetween(source relation, from, to catalog.Version) (d delta, _ error) {
	history, err := w.catalog.History(source.Name)
	if err != nil {
		return d, err
	}
	first, _ := slices.BinarySearchFunc(
		history, from+1, func(c catalog.Commit, v catalog.Version) int { return int(c.Version - v) },
	)
	end := first + int(to-from)
	if end > len(history) || (end > first && history[end-1].Version != to) { // some versions have expired
		return d, errNeedsAllRows
	}

	for rest := history[first:end]; len(rest) > 0; {
		n := 1
		for n < len(rest) && continuesRun(rest[0]) && continuesRun(rest[n]) {
			n++
		}
		if slices.ContainsFunc(rest[:n], catalog.Commit.ChangesRows) {
			if err := d.add(w.catalog, source, rest[:n]); err != nil {
				return d, err
			}
		}
		rest = rest[n:]
	}
	return d, nil
}

// continuesRun is false for a merge, and for a rollback, which may bring deleted rows back.
func continuesRun(c catalog.Commit) bool {
	return c.Operation != mvcc.OperationMerge && c.Operation != mvcc.OperationRollback
}

func (d *delta) add(state *catalog.State, source relation, run []catalog.Commit) error {
	added, removed, err := state.Difference(source.Snapshot, run)
	if err != nil {
		return err
	}
	for _, side := range []struct {
		rows *catalog.Snapshot
		list *[]relation
	}{{added, &d.added}, {removed, &d.removed}} {
		if side.rows.SegmentCount() > 0 {
			side.rows.Schemas = source.Schemas
			*side.list = append(*side.list, relation{Snapshot: side.rows, restriction: source.restriction})
		}
	}
	for _, c := range run {
		d.rows += c.Rows + c.Deleted
	}
	return nil
}

// scanAll returns the result of a query for each relation.
func (w *work) scanAll(all []relation, q expr.Query, columns *schema.Schema) (results []batches) {
	for _, r := range all {
		results = append(results, w.scan(r, q, columns))
	}
	return results
}

package segments

import (
	"context"
	"fmt"
	"slices"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/catalog/syncstate"
	"github.com/tarnlake/tarn/daemon/service/history"
	"github.com/tarnlake/tarn/daemon/sql/action"
	"github.com/tarnlake/tarn/daemon/sql/filtered"
	"github.com/tarnlake/tarn/daemon/sql/planner"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/internal/naming"
)

// watcher returns the changes after a cursor. It keeps no state about its callers.
type watcher struct {
	catalog *replica.Catalog
	history history.Service
	auditor Auditor
}

func (w watcher) register(h action.Handlers) {
	action.Handle(h, wire.ActionWatch, w.watch)
	action.HandleInSession(h, wire.ActionWatchTable, w.watchTable)
}

// read rejects transactions, because other commits may get the numbers of their uncommitted versions.
func (w watcher) read(ctx context.Context, name string, at expr.At) (*catalog.State, expr.At, error) {
	if replica.TransactionOf(ctx) != nil {
		return nil, at, fault.Errorf(fault.Unsupported, "changes cannot be watched in a transaction")
	}
	return w.catalog.ReadAt(ctx, name, at)
}

func (w watcher) watch(ctx context.Context, after wire.Cursor) (out wire.Changes, _ error) {
	view, _, err := w.read(ctx, "", expr.At{})
	if err != nil {
		return out, err
	}

	out.Cursor = w.history.Cursor(view)
	ids, ok := view.ChangedTables(after.Index)
	out.Reset = !ok || after.Lineage != out.Cursor.Lineage
	replicas := planner.ReplicaReads(ctx, view)
	if out.Reset {
		for _, t := range access.Listed(ctx, view, access.Select) {
			out.Tables = append(out.Tables, watchedInfo(ctx, view, t, replicas))
		}
		return out, nil
	}

	if len(ids) > 0 {
		ids = append(ids, syncstate.ChangedAfter(view, after.Index)...)
		slices.Sort(ids)
		ids = slices.Compact(ids)
	}
	maybeLost, _ := view.TablesWithChangedAccess(after.Index) // other ids would show when hidden tables are written
	for _, id := range ids {
		t, err := access.Resolve(ctx, view, "", expr.At{Table: fmt.Sprint(id)}, access.Select)
		isListed := err == nil && !naming.IsSyncInternal(t.Name) && t.Kind != wire.KindLoadHistory
		if _, isLost := slices.BinarySearch(maybeLost, id); !isListed && isLost {
			out.Removed = append(out.Removed, fmt.Sprint(id))
		} else if isListed && !naming.IsSystemTable(t.Name) {
			out.Tables = append(out.Tables, watchedInfo(ctx, view, t, replicas))
		}
	}
	return out, nil
}

// watchedInfo describes a table as the caller's files have it.
func watchedInfo(
	ctx context.Context, view *catalog.State, t *catalog.Snapshot, replicas *syncstate.Reads,
) (info wire.TableInfo) {
	if access.Of(ctx, view, t).ReadsAll() {
		info = planner.TableInfo(t)
	} else {
		info = filtered.Describe(ctx, view, t)
	}
	info.Stopped = replicas.Stopped(t.Name)
	return info
}

func (w watcher) watchTable(ctx context.Context, sess session.Session, req wire.WatchTable) (wire.TableChanges, error) {
	view, at, err := w.read(ctx, req.Name, req.At)
	if err != nil {
		return wire.TableChanges{}, err
	}
	t, err := access.Resolve(ctx, view, req.Name, at, access.Files)
	if err == nil {
		err = w.auditor.RecordPartitions(ctx, view, t)
	}
	if err != nil {
		return wire.TableChanges{}, err
	}

	changes, err := w.changesAfter(ctx, sess, view, t, req.After)
	if incomplete := view.TableStore.CheckComplete(t); incomplete != nil {
		changes.Incomplete = fault.FromError(incomplete)
	}
	return changes, err
}

// changesAfter returns the segment changes from a cursor to the version t.
func (w watcher) changesAfter(
	ctx context.Context, sess session.Session, view *catalog.State, t *catalog.Snapshot, after wire.TableCursor,
) (wire.TableChanges, error) {
	commits, err := view.History(t.Name)
	if err != nil {
		return wire.TableChanges{}, err
	}
	switch f, err := w.history.Filtered.Open(ctx, sess, view, t); {
	case err != nil:
		return wire.TableChanges{}, err
	case f != nil:
		return filteredSegments(ctx, t, f, commits, w.history.Cursor(view).Lineage)
	}

	added, removed, reset := segmentChanges(w.history.Base(view, t, after), t)
	return wire.TableChanges{
		Cursor: w.history.TableCursor(view, t), Table: planner.TableInfo(t), Reset: reset,
		Added: describeSegments(t, commits, added), Removed: describeSegments(t, commits, removed),
	}, nil
}

// filteredSegments lists all segments with visible rows. Its cursor names no table, so the next response is complete
// too, whatever the caller's restriction is by then.
func filteredSegments(
	ctx context.Context, t *catalog.Snapshot, f *filtered.Table, commits []catalog.Commit, lineage string,
) (wire.TableChanges, error) {
	out := wire.TableChanges{Cursor: wire.TableCursor{Lineage: lineage}, Table: f.Info, Reset: true}
	for seg := range t.All() {
		rows, err := f.Count(ctx, seg, t.Version)
		if err != nil {
			return wire.TableChanges{}, err
		}
		if rows == 0 {
			continue
		}
		file, err := f.Segment(ctx, seg, rows)
		if err != nil {
			return wire.TableChanges{}, err
		}
		file.Committed = committed(commits, seg.Added) // a later commit may have deleted only hidden rows
		out.Added = append(out.Added, file)
	}
	out.Table.Segments = len(out.Added)
	return out, nil
}

// segmentChanges returns the changes from base, which may be nil, to t; see wire.TableChanges.
func segmentChanges(base, t *catalog.Snapshot) (added, removed []*catalog.Segment, reset bool) {
	if base != nil && base.Schema.ID == t.Schema.ID {
		if added, removed, ok := t.ChangesSince(base.Version); ok {
			return added, removed, false
		}
	}
	return t.Segments(), nil, true
}

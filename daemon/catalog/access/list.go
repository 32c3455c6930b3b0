package access

import (
	"context"
	"slices"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
	"github.com/tarnlake/tarn/internal/naming"
)

// Allowed reports whether listings include a table or view: the caller meets a need on it, and it is neither a system
// table nor an internal table of a replication.
func Allowed(ctx context.Context, view *catalog.State, name string, n Need) bool {
	return isListed(ctx, view.AccessTo(Caller(ctx, view), name), name, n)
}

func isListed(ctx context.Context, a rights.Access, name string, n Need) bool {
	return !naming.IsSyncInternal(name) && isUsable(ctx, a, name, n)
}

func isNameUsable(ctx context.Context, view *catalog.State, name string, n Need) bool {
	return isUsable(ctx, view.AccessTo(Caller(ctx, view), name), name, n)
}

func isUsable(ctx context.Context, a rights.Access, name string, n Need) bool {
	if naming.IsSystemTable(name) || checkSession(ctx, name) != nil {
		return false
	}
	return checkPrivileges(a, name, n) == nil && checkCompanion(a, name, n) == nil
}

// Segment returns a segment and its table, if the caller may read all of that table.
func Segment(
	ctx context.Context, view *catalog.State, id catalog.SegmentID,
) (*catalog.Segment, *catalog.Snapshot, bool) {
	seg, t, ok := view.TableStore.SegmentOf(id)
	if !ok || !isUsable(ctx, Of(ctx, view, t), t.Name, Read) {
		return nil, nil, false
	}
	return seg, t, true
}

// Tables returns the newest versions of the tables on which the caller meets a need, sorted by name.
func Tables(ctx context.Context, view *catalog.State, n Need) []*catalog.Snapshot {
	return filterTables(ctx, view, view.Tables(), n)
}

// Listed is Tables without the load histories, which are read by name. Nearly every table has one.
func Listed(ctx context.Context, view *catalog.State, n Need) []*catalog.Snapshot {
	isHistory := func(t *catalog.Snapshot) bool { return t.Kind == wire.KindLoadHistory }
	return slices.DeleteFunc(Tables(ctx, view, n), isHistory)
}

// Topics is Tables for the tables that are topics.
func Topics(ctx context.Context, view *catalog.State, n Need) []*catalog.Snapshot {
	return filterTables(ctx, view, view.TableStore.Topics(), n)
}

func filterTables(ctx context.Context, view *catalog.State, tables []*catalog.Snapshot, n Need) []*catalog.Snapshot {
	who := Caller(ctx, view)
	return slices.DeleteFunc(tables, func(t *catalog.Snapshot) bool {
		return !isListed(ctx, view.Rights.Access(who, t.Name, t.Rules), t.Name, n)
	})
}

// Views returns the views that the caller may read, sorted by name.
func Views(ctx context.Context, view *catalog.State) []*wire.View {
	return slices.DeleteFunc(view.Namespace.Views(), func(v *wire.View) bool { return !isReadable(ctx, view, v) })
}

// Dropped returns the restorable tables of which the caller may read all, most recently dropped first.
func Dropped(ctx context.Context, view *catalog.State) []catalog.Dropped {
	return slices.DeleteFunc(view.Dropped(), func(d catalog.Dropped) bool {
		return d.Table.Kind == wire.KindLoadHistory || !isListed(ctx, Of(ctx, view, d.Table), d.Table.Name, Read)
	})
}

// Matching returns the names of the tables and views that the caller can see, and that equal name if case is ignored.
func Matching(ctx context.Context, view *catalog.State, name string) []string {
	return slices.DeleteFunc(view.Namespace.Matching(name), func(name string) bool {
		if v, isView := view.Namespace.View(name); isView {
			return !isReadable(ctx, view, v)
		}
		return !isNameUsable(ctx, view, name, Describe)
	})
}

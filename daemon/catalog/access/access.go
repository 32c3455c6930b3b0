// Package access gives API handlers the tables that their caller may use.
//
// Resolve is the only way from a table name to its snapshot, and Authorize is the only privilege check. The other functions are
// built on these two. The caller is the principal in the context (see auth.PrincipalOf). Privileges follow from its role.
// Temporary tables are private to their session, whatever the role.
package access

import (
	"cmp"
	"context"
	"slices"

	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/expr"
)

// Privilege is an access right on a table or view. Its text appears in errors.
type Privilege string

// Privileges on tables and views.
const (
	Read  Privilege = "reading"  // rows, statistics, history and definition
	Write Privilege = "writing"  // insert, update, delete, roll back and restore rows
	Alter Privilege = "altering" // create, change and drop
	Pin   Privilege = "pinning"  // keep a version from expiring, without reading it
)

var roles = map[Privilege]auth.Role{Read: auth.Reader, Write: auth.Writer, Alter: auth.Writer, Pin: auth.Gateway}

// Authorize rejects a caller who lacks a privilege on a table or view, which need not exist.
func Authorize(ctx context.Context, name string, p Privilege) error {
	return cmp.Or(auth.CheckRole(ctx, roles[p], string(p)+" "+name), checkSession(ctx, name), checkSystem(ctx, name, p))
}

// Allowed reports whether listings include a table or view: the caller may read it, and it is not a system table.
func Allowed(ctx context.Context, name string) bool {
	return !wire.IsSystemTable(name) && Authorize(ctx, name, Read) == nil
}

// Resolve returns a version of a table, if the caller has a privilege on it. A zero at means the newest version.
func Resolve(ctx context.Context, view *catalog.State, name string, at expr.At, p Privilege) (*catalog.Snapshot, error) {
	if err := checkSession(ctx, name); err != nil { // before any error that shows whether the table exists
		return nil, err
	}
	t, err := view.Snapshot(name, expr.At{Table: at.Table})
	if err != nil {
		return nil, err
	}
	if err := Authorize(ctx, t.Name, p); err != nil { // not name, because at.Table overrides it
		return nil, err
	}
	return view.Snapshot(name, at) // its errors describe the table's history
}

// Query returns the table snapshot that a query reads, if the caller may read the table. See catalog.State.Queried.
func Query(ctx context.Context, view *catalog.State, q *expr.Query) (*catalog.Snapshot, error) {
	if _, err := Resolve(ctx, view, q.Table, expr.At{Table: q.At.Table}, Read); err != nil {
		return nil, err
	}
	if q.Except != (expr.At{}) {
		if _, err := Resolve(ctx, view, q.Table, expr.At{Table: q.Except.Table}, Read); err != nil {
			return nil, err
		}
	}
	return view.Queried(q.Table, q)
}

// Segment returns a segment and its table, if a table that the caller may read has it.
func Segment(ctx context.Context, view *catalog.State, id catalog.SegmentID) (*catalog.Segment, *catalog.Snapshot, bool) {
	seg, t, ok := view.TableStore.SegmentOf(id)
	if !ok || !Allowed(ctx, t.Name) {
		return nil, nil, false
	}
	return seg, t, true
}

// View returns a view, if it exists and the caller may read it.
func View(ctx context.Context, view *catalog.State, name string) (*wire.View, bool) {
	if !Allowed(ctx, name) {
		return nil, false
	}
	return view.Namespace.View(name)
}

// Tables returns the newest versions of the tables that the caller may read, sorted by name.
func Tables(ctx context.Context, view *catalog.State) []*catalog.Snapshot {
	return slices.DeleteFunc(view.Tables(), func(t *catalog.Snapshot) bool { return !Allowed(ctx, t.Name) })
}

// Views returns the views that the caller may read, sorted by name.
func Views(ctx context.Context, view *catalog.State) []*wire.View {
	return slices.DeleteFunc(view.Namespace.Views(), func(v *wire.View) bool { return !Allowed(ctx, v.Name) })
}

// Dropped returns the restorable tables that the caller may read, most recently dropped first.
func Dropped(ctx context.Context, view *catalog.State) []catalog.Dropped {
	return slices.DeleteFunc(view.TableStore.Dropped(), func(d catalog.Dropped) bool { return !Allowed(ctx, d.Table.Name) })
}

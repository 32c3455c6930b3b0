// Package access gives API handlers the tables that their caller may use.
//
// Resolve is the only way from a table name to its snapshot, and check is the only privilege check for reads and writes
// of rows. The caller is the principal in the context (see auth.PrincipalOf), and package rights decides on its
// privileges. Temporary tables are private to their session, whatever the role.
package access

import (
	"cmp"
	"context"
	"reflect"
	"time"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
)

// Need is what an operation requires of its caller on a table or view.
type Need struct {
	verb       string          // for errors
	role       auth.Role       // of a caller who is not a user
	privileges wire.Privileges // 0: any privilege
	restricted bool            // the operation applies row policies and masks itself, or reads no rows
	columns    bool            // the operation checks column privileges itself
	manages    bool
	files      bool // the operation presents segments as data files
	keepsRows  bool // the operation needs the privileges of a write, but changes no row
}

// The needs of operations. Read and Write are safe for any operation, because they refuse a caller with a row policy or
// mask.
var (
	Describe = Need{verb: "reading", role: auth.Reader, restricted: true, columns: true} // the definition
	// rows, through Query
	Select = Need{verb: "reading", role: auth.Reader, privileges: wire.Select, restricted: true, columns: true}
	Read   = Need{verb: "reading", role: auth.Reader, privileges: wire.Select} // statistics, history and stored rows
	Write  = Changing(wire.PolicyCommands)
	Alter  = Need{verb: "altering", role: auth.Writer, manages: true} // create, change and drop
	// keep a version from expiring, without reading it
	Pin = Need{verb: "pinning", role: auth.Gateway, restricted: true}

	// Files is Select for the data files of the mount and the gateway.
	Files = Need{
		verb:       "reading",
		role:       auth.Reader,
		privileges: wire.Select,
		restricted: true,
		columns:    true,
		files:      true,
	}

	// Restore is Write for copying archived rows back to the disks.
	Restore = Need{verb: "writing", role: auth.Writer, privileges: wire.PolicyCommands, keepsRows: true}
)

// Changing returns the need of a write with privileges.
func Changing(p wire.Privileges) Need { return Need{verb: "writing", role: auth.Writer, privileges: p} }

// WithPolicies returns the need of an operation that applies the caller's row policies itself.
func (n Need) WithPolicies() Need {
	n.restricted = true
	return n
}

// WithColumns returns the need of an operation that checks the caller's column privileges itself.
func (n Need) WithColumns() Need {
	n.columns = true
	return n
}

// Privileges returns the privileges that the operation needs.
func (n Need) Privileges() wire.Privileges { return n.privileges }

type trustedKey struct{}

// Trusted returns a context whose queries read all rows and values, subject only to their own expr.Query.Restriction.
// It is for the node's own queries within a statement, whose results do not reach the caller.
func Trusted(ctx context.Context) context.Context { return context.WithValue(ctx, trustedKey{}, true) }

// IsTrusted reports whether a context is from Trusted.
func IsTrusted(ctx context.Context) bool { return ctx.Value(trustedKey{}) != nil }

// Caller returns the caller with its roles in a catalog state.
func Caller(ctx context.Context, view *catalog.State) rights.Subject {
	p, guarded := auth.PrincipalOf(ctx)
	if !guarded || IsTrusted(ctx) {
		return rights.Superuser
	}
	return view.Rights.Subject(p.Name, p.Issued())
}

// Of returns the caller's access to a table.
func Of(ctx context.Context, view *catalog.State, t *catalog.Snapshot) rights.Access {
	return view.Rights.Access(Caller(ctx, view), t.Name, t.Rules)
}

// Authorize rejects a caller whose role or session rules out an operation on a name, whatever the grants. The table
// need not exist. For DDL that is enough, because the catalog checks the rest.
func Authorize(ctx context.Context, name string, n Need) error {
	return cmp.Or(
		auth.CheckRoleOrUser(ctx, n.role, n.verb+" "+name), checkSession(ctx, name), checkSystem(ctx, name, n),
	)
}

// check rejects an access that does not meet a need.
func check(a rights.Access, name string, n Need) error {
	switch {
	case n == Pin:
	case n.manages && !a.Manages():
		return a.NeedsOwner(name)
	case !a.IsVisible() || (!a.Has(n.privileges) && !(n.columns && a.HasSome(n.privileges))):
		return a.Lacks(name, n.privileges, "")
	case !n.restricted && a.IsRestricted():
		return a.NeedsAll(name)
	}
	return nil
}

// Resolve returns a version of a table, if the caller meets a need on it. A zero at means the newest version. A table
// on which the caller has no privilege gives the same error as a missing table.
func Resolve(ctx context.Context, view *catalog.State, name string, at expr.At, n Need) (*catalog.Snapshot, error) {
	t, _, err := resolve(ctx, view, name, at, n)
	return t, err
}

func resolve(
	ctx context.Context, view *catalog.State, name string, at expr.At, n Need,
) (_ *catalog.Snapshot, a rights.Access, _ error) {
	if err := checkSession(ctx, name); err != nil { // before any error that shows whether the table exists
		return nil, a, err
	}
	who := Caller(ctx, view)
	t, err := view.Snapshot(name, expr.At{Table: at.Table})
	if err != nil {
		if who.Rank == "" && (at.Table != "" || !view.AccessTo(who, name).IsVisible()) {
			// a visible view keeps its error
			err = who.Hidden(name)
		}
		return nil, a, err
	}

	a = view.Rights.Access(who, t.Name, t.Rules) // not name, because at.Table overrides it
	if n != Pin && (who.Rank == "" || wire.IsSyncInternal(t.Name)) && !a.IsVisible() {
		return nil, a, a.Lacks(name, n.privileges, "")
	}
	err = cmp.Or(
		Authorize(ctx, t.Name, n),
		checkBucket(t, n),
		checkMaterialized(ctx, t, n),
		checkCompanion(ctx, a, t.Name, n),
		check(a, t.Name, n),
		checkUnchanged(ctx, t, n),
	)
	if err != nil {
		return nil, a, err
	}
	t, err = view.Snapshot(name, at) // its errors describe the table's history
	return t, a, err
}

// checkUnchanged rejects a use of a table in a transaction if the caller's access to the table has changed since the
// transaction began. Otherwise an open transaction would outlast a revocation.
func checkUnchanged(ctx context.Context, t *catalog.Snapshot, n Need) error {
	tx := replica.TransactionOf(ctx)
	if tx == nil {
		return nil
	}
	base := tx.Base()
	newest := tx.Newest()
	who := Caller(ctx, newest)
	if who.IsAdmin() {
		return nil
	}

	before := base.TableStore.EvenDropped(t.ID)
	now := newest.EvenDropped(t.ID)
	if before == nil || now == nil {
		return nil
	}
	changed := (base.Rights != newest.Rights || before.Rules != now.Rules) &&
		!reflect.DeepEqual(Of(ctx, base, before), Of(ctx, newest, now))
	named, err := newest.Table(before.Name)
	isReplaced := err == nil && named.ID != t.ID // GRANT and REVOKE no longer reach a dropped table
	if changed || (isReplaced && isRevoked(ctx, before.Name, n)) {
		return fault.Errorf(fault.Conflict, "the privileges of %s on table %q have changed during the transaction",
			who.User, t.Name).
			WithHint("ROLLBACK, and run the transaction again")
	}
	return nil
}

// isRevoked reports whether the caller met a need on a name when its transaction began, but does not meet it in the
// newest state.
func isRevoked(ctx context.Context, name string, n Need) bool {
	meets := func(view *catalog.State) bool { return check(view.AccessTo(Caller(ctx, view), name), name, n) == nil }
	tx := replica.TransactionOf(ctx)
	return tx != nil && !meets(tx.Newest()) && meets(tx.Base())
}

// Recheck rejects a caller who no longer meets a need on a table at the end of a write, or whose policies have changed
// since it had the access before. A dropped table passes.
func Recheck(ctx context.Context, view *catalog.State, t *catalog.Snapshot, n Need, before rights.Access) error {
	now, err := view.TableByID(t.ID)
	if err != nil {
		return nil
	}
	a := Of(ctx, view, now)
	err = cmp.Or(check(a, t.Name, n), checkUnchanged(ctx, t, n))
	if err != nil || !a.IsRestricted() || reflect.DeepEqual(a, before) {
		return err
	}
	return fault.Errorf(fault.Conflict, "the policies or masks of table %q have changed during the write", t.Name).
		WithHint("try again")
}

// Query returns the table snapshot that a query reads (see catalog.State.Queried), and sets the query's restriction to
// the part that the caller may read.
func Query(ctx context.Context, view *catalog.State, q *expr.Query) (*catalog.Snapshot, error) {
	need := Select
	if q.Stored != 0 {
		need = Read
	}
	t, a, err := resolve(ctx, view, q.Table, expr.At{Table: q.At.Table}, need)
	if err != nil {
		return nil, err
	}

	now := time.Now()
	if q.RestrictionID != nil {
		if err := CheckRestriction(ctx, view, t, *q.RestrictionID); err != nil {
			return nil, err
		}
		now = time.Time{}
	}
	t, err = view.Queried(q.Table, q)
	if err == nil {
		err = applySince(view, t, q)
	}
	if err != nil || IsTrusted(ctx) {
		return t, err
	}
	q.Restriction = a.Restriction(t.Schema, now)
	if q.Restriction != nil {
		q.Restriction.IDKey = RowIDKey(view, t)
	}
	return t, nil
}

// Package access gives API handlers the tables that their caller may use.
//
// Resolve is the only way from a table name to its snapshot, and checkPrivileges is the only privilege check for reads
// and writes of rows. The caller is the principal in the context (see auth.PrincipalOf), and package rights decides on
// its privileges. Temporary tables are private to their session, whatever the role.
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
	"github.com/tarnlake/tarn/daemon/catalog/tablekind"
	"github.com/tarnlake/tarn/internal/naming"
)

// Need is what an operation requires of its caller on a table or view.
type Need struct {
	verb       string          // names the operation in errors
	role       auth.Role       // the role that a caller needs if it is not a user
	privileges wire.Privileges // 0: any privilege
	restricted bool            // the operation applies row policies and masks itself, or reads no rows
	columns    bool            // the operation checks column privileges itself
	manages    bool            // the caller must manage the table; see rights.Access.Manages

	// operation is what the table's kind must allow. It is 0 for queries and for DDL.
	operation tablekind.Operation
}

// The needs of operations. Read and Write are safe for any operation, because they refuse a caller with a row policy or
// mask.
var (
	// Describe reads the definition.
	Describe = Need{verb: "reading", role: auth.Reader, restricted: true, columns: true}

	// Select reads rows through Query.
	Select = Need{verb: "reading", role: auth.Reader, privileges: wire.Select, restricted: true, columns: true}

	// Read reads statistics, history and stored rows.
	Read = Need{verb: "reading", role: auth.Reader, privileges: wire.Select}

	// Write changes rows in any way.
	Write = Changing(wire.PolicyCommands)

	// Alter creates, changes or drops the object.
	Alter = Need{verb: "altering", role: auth.Writer, manages: true}

	// Pin keeps a version from expiring, without reading it.
	Pin = Need{verb: "pinning", role: auth.Gateway, restricted: true}

	// Lease is Pin for a reader. It reads no rows, so a user with a row policy may lease the chunks of a bucket.
	Lease = Need{verb: "leasing", role: auth.Reader, privileges: wire.Select, restricted: true, columns: true}

	// Files is Select for the data files of the mount and the gateway.
	Files = Need{
		verb:       "reading",
		role:       auth.Reader,
		privileges: wire.Select,
		restricted: true,
		columns:    true,
		operation:  tablekind.ReadFiles,
	}

	// Restore is Write for copying archived rows back to the disks.
	Restore = Need{verb: "writing", role: auth.Writer, privileges: wire.PolicyCommands}
)

// Changing returns the need of a write with privileges.
func Changing(p wire.Privileges) Need {
	n := Need{verb: "writing", role: auth.Writer, privileges: p}
	if p&(wire.Insert|wire.Update) != 0 {
		n.operation = tablekind.Insert
	}
	if p&(wire.Delete|wire.Truncate) != 0 || n.operation == 0 {
		n.operation |= tablekind.Delete
	}
	return n
}

// For returns the need of an operation that requires the same privileges, but that kinds allow separately.
func (n Need) For(op tablekind.Operation) Need {
	n.operation = op
	return n
}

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

// Operation returns what the table's kind must allow.
func (n Need) Operation() tablekind.Operation { return n.operation }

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
	if auth.IsAnonymous(ctx) {
		return rights.Nobody
	}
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
	if err := auth.CheckRoleOrUser(ctx, n.role, n.verb+" "+name); err != nil {
		return err
	}
	if err := checkSession(ctx, name); err != nil {
		return err
	}
	return checkSystem(ctx, name, n)
}

// checkPrivileges rejects an access that does not meet a need.
func checkPrivileges(a rights.Access, name string, n Need) error {
	switch {
	case n == Pin:
	case n.manages && !a.Manages():
		return a.NeedsOwner(name)
	case !a.IsVisible() || !hasPrivileges(a, n):
		return a.Lacks(name, n.privileges, "")
	case !n.restricted && a.IsRestricted():
		return a.NeedsAll(name)
	}
	return nil
}

// hasPrivileges accepts privileges on only some columns if the operation checks the columns itself.
func hasPrivileges(a rights.Access, n Need) bool {
	return a.Has(n.privileges) || (n.columns && a.HasSome(n.privileges))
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
		// A user must not learn whether the table exists. A view that the user can see keeps its error.
		if who.Rank == "" && (at.Table != "" || !view.AccessTo(who, name).IsVisible()) {
			return nil, a, who.Hidden(name)
		}
		if v, isView := view.Namespace.View(name); isView && at.Table == "" {
			return nil, a, cmp.Or(viewRefusal(ctx, view, v), err)
		}
		return nil, a, err
	}

	a = view.Rights.Access(who, t.Name, t.Rules) // not name, because at.Table overrides it
	mayBeHidden := who.Rank == "" || naming.IsSyncInternal(t.Name)
	if n != Pin && mayBeHidden && !a.IsVisible() {
		return nil, a, a.Lacks(name, n.privileges, "")
	}
	if err := checkTable(ctx, a, t, n); err != nil {
		return nil, a, err
	}
	if tx := replica.TransactionOf(ctx); tx != nil && n.privileges&wire.Select != 0 {
		tx.NoteRead(t.ID)
	}

	old, err := view.Snapshot(name, at) // its errors describe the table's history
	if err != nil || n == Pin {
		return old, a, err
	}
	if err := CheckUnambiguous(ctx, view, t, at); err != nil {
		return nil, a, err
	}
	if err := a.CheckVersion(t.Name, int64(old.Version), old.Schema, t.Schema); err != nil {
		return nil, a, err
	}
	if n.role != auth.Reader { // it reads no rows: a rollback, for example, keeps the current columns
		return old, a, nil
	}
	if err := checkRemoved(a, old, t); err != nil {
		return nil, a, err
	}
	return old, a, nil
}

// checkTable rejects an operation that the caller's role, the kind of the table or the caller's access rules out.
func checkTable(ctx context.Context, a rights.Access, t *catalog.Snapshot, n Need) error {
	if err := Authorize(ctx, t.Name, n); err != nil {
		return err
	}
	if err := checkKind(ctx, t, n); err != nil {
		return err
	}
	if err := checkCompanion(a, t.Name, n); err != nil {
		return err
	}
	if err := checkPrivileges(a, t.Name, n); err != nil {
		return err
	}
	return checkUnchanged(ctx, t, n)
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

	rulesChanged := base.Rights != newest.Rights || before.Rules != now.Rules
	changed := rulesChanged && !reflect.DeepEqual(Of(ctx, base, before), Of(ctx, newest, now))
	named, err := newest.Table(before.Name)
	isReplaced := err == nil && named.ID != t.ID // GRANT and REVOKE no longer reach a dropped table
	if changed || (isReplaced && isRevoked(ctx, before.Name, n)) {
		return changedInTransaction(who, t.Name)
	}
	return nil
}

func changedInTransaction(who rights.Subject, name string) error {
	return fault.Errorf(fault.Conflict, "the privileges of %s on table %q have changed during the transaction",
		who.User, name).
		WithHint("ROLLBACK, and run the transaction again")
}

// isRevoked reports whether the caller met a need on a name when its transaction began, but does not meet it in the
// newest state.
func isRevoked(ctx context.Context, name string, n Need) bool {
	meets := func(view *catalog.State) bool {
		return checkPrivileges(view.AccessTo(Caller(ctx, view), name), name, n) == nil
	}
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
	if err := checkPrivileges(a, t.Name, n); err != nil {
		return err
	}
	if err := checkUnchanged(ctx, t, n); err != nil {
		return err
	}
	if !a.IsRestricted() || reflect.DeepEqual(a, before) {
		return nil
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
		err := CheckRestriction(ctx, view, t, *q.RestrictionID)
		if err != nil && q.IsPart {
			err = fault.Errorf(fault.PermissionDenied, "the scan of %q was split with rights to other rows or columns",
				t.Name).
				WithHint("split it again, as the user who reads it")
		}
		if err != nil {
			return nil, err
		}
		now = time.Time{}
	}

	if err := CheckUnambiguous(ctx, view, t, q.At); err != nil {
		return nil, err
	}
	if err := checkQueriedVersions(view, a, t, q); err != nil {
		return nil, err
	}
	if q.Stored != 0 {
		if err := CheckStored(ctx, view, t, q.Stored); err != nil {
			return nil, err
		}
	}
	newest := t
	t, err = view.Queried(q.Table, q)
	if err != nil {
		return t, err
	}
	if err := applySince(view, t, q); err != nil {
		return t, err
	}
	if IsTrusted(ctx) {
		return t, nil
	}

	if t.Rules != newest.Rules { // they name the field ids of the old schema
		a = Of(ctx, view, t)
	}
	q.Restriction = a.Restriction(t.Schema, now)
	if q.At.Schema != 0 {
		q.Restriction = hideRemoved(q.Restriction, a, t, newest.Schema)
	}
	if q.Restriction != nil {
		q.Restriction.IDKey = RowIDKey(view, t)
		q.OnlyRows = nil
	}
	return t, nil
}

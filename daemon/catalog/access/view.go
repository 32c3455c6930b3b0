package access

import (
	"context"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
	"github.com/tarnlake/tarn/internal/naming"
)

// View returns a view, if it exists and the caller may read it.
func View(ctx context.Context, view *catalog.State, name string) (*wire.View, bool) {
	v, ok := view.Namespace.View(name)
	if !ok || !isReadable(ctx, view, v) {
		return nil, false
	}
	return v, true
}

func isReadable(ctx context.Context, view *catalog.State, v *wire.View) bool {
	return isNameUsable(ctx, view, v.Name, Select) && !isRevoked(ctx, v.Name, Select) && checkExpands(ctx, v) == nil
}

// viewRefusal explains why a caller who may know of a view cannot read it. It returns nil if it has no explanation.
func viewRefusal(ctx context.Context, view *catalog.State, v *wire.View) error {
	if a := view.AccessTo(Caller(ctx, view), v.Name); a.LacksGrant() {
		return a.Lacks(v.Name, wire.Select, "")
	}
	return checkExpands(ctx, v)
}

type forDDLKey struct{}

// ForDDL returns a context for resolving names, and for finding the views that a statement alters or drops.
// CheckViewOwner does not apply in it, so it must run no query.
func ForDDL(ctx context.Context) context.Context { return context.WithValue(ctx, forDDLKey{}, true) }

// checkExpands applies CheckViewOwner to stored SQL, which reads a barrier view of another owner as that owner.
func checkExpands(ctx context.Context, v *wire.View) error {
	if !runsStoredSQL(ctx) || ctx.Value(forDDLKey{}) != nil || v.Security.MayRunAsOwner() {
		return nil
	}
	return CheckViewOwner(ctx, v)
}

// runsStoredSQL reports whether the caller is a task, a materialized view or a view that runs as its owner.
func runsStoredSQL(ctx context.Context) bool {
	p, _ := auth.PrincipalOf(ctx)
	return p.IsJob || p.Via == auth.ViaView
}

// CheckViewOwner rejects a view that the caller's stored SQL must not expand: the view would run with the caller's
// rights, but another user can replace its query.
func CheckViewOwner(ctx context.Context, v *wire.View) error {
	p, _ := auth.PrincipalOf(ctx)
	owner, role := rights.OwnerOf(v.Rules)
	isCaller := role == p.Issued() && (role.IsUser() || owner == p.Name)
	if role == auth.Admin || isCaller {
		return nil
	}
	return rights.Denied("a task, a materialized view or a view that runs as its owner cannot read view %q, "+
		"because its owner %s could replace it with any query", v.Name, owner).
		WithHint("give both the same owner, or create view %s WITH (security_invoker = false)", naming.SQLName(v.Name))
}

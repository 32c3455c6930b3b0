package access

import (
	"cmp"
	"context"
	"reflect"
	"slices"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
	"github.com/tarnlake/tarn/internal/naming"
)

// RunsAsOwner reports whether a view runs as its owner for the caller, and so is a security barrier. See
// docs/internals/security.md#security-barriers.
func RunsAsOwner(ctx context.Context, state *catalog.State, v *wire.View) bool {
	if v.Security != wire.SecurityBarrier {
		return v.Security.IsDefiner()
	}
	return (runsStoredSQL(ctx) && CheckViewOwner(ctx, v) != nil) || !mayReadSources(state, Caller(ctx, state), v)
}

// AsViewOwner returns the context for the query of a view that runs as its owner.
func AsViewOwner(ctx context.Context, state *catalog.State, v *wire.View) context.Context {
	name, role := rights.OwnerOf(v.Rules)
	return auth.WithCurrentUser(auth.AsOwner(ctx, name, role), CurrentUser(ctx, state))
}

// CurrentUser returns the value of current_user in a query. As in PostgreSQL, a view does not change it.
func CurrentUser(ctx context.Context, state *catalog.State) string {
	p, _ := auth.PrincipalOf(ctx)
	return cmp.Or(p.CurrentUser, Caller(ctx, state).User)
}

// sourceNames returns a view's dependencies, with the table of a bucket in the place of its files.
func sourceNames(v *wire.View) (names []string) {
	for _, dependency := range v.Dependencies {
		names = append(names, cmp.Or(naming.TableOfURL(dependency), dependency))
	}
	return names
}

// hasGrants is false for system tables, catalogs and external files.
func hasGrants(state *catalog.State, name string) bool {
	return state.Namespace.IsTaken(name) && !naming.IsSystemTable(name)
}

// mayReadSources reports whether a subject has the privileges for a view's query. Policies and masks do not matter.
func mayReadSources(state *catalog.State, who rights.Subject, v *wire.View) bool {
	if who.IsAdmin() {
		return true
	}
	visited := map[string]bool{}
	for queue := []*wire.View{v}; len(queue) > 0; queue = queue[1:] {
		for _, name := range sourceNames(queue[0]) {
			if hasGrants(state, name) && !mayReadSource(state, who, queue[0], name) {
				return false
			}
			if inner, isView := state.Namespace.View(name); isView && !inner.Security.MayRunAsOwner() &&
				!visited[name] {
				visited[name] = true
				queue = append(queue, inner)
			}
		}
	}
	return true
}

// mayReadSource reports whether a subject may read all columns of a table or view that v reads.
func mayReadSource(state *catalog.State, who rights.Subject, v *wire.View, name string) bool {
	a := state.AccessTo(who, name)
	if a.Has(wire.Select) || !a.HasSome(wire.Select) {
		return a.Has(wire.Select)
	}
	t, err := state.Table(name)
	if err != nil {
		return false
	}
	isDenied := func(c wire.ViewColumn) bool {
		i := t.Schema.Index(c.Current)
		return c.IsRead && i >= 0 && !a.HasOn(t.Schema.Fields[i].ID, wire.Select)
	}
	return !slices.ContainsFunc(v.Sources, func(source wire.ViewSource) bool {
		return source.Current == name && slices.ContainsFunc(source.Columns, isDenied)
	})
}

// ToBarrier returns the caller's access to the result of a view that runs as its owner. The field ids of its columns
// are their positions, from 1.
func ToBarrier(ctx context.Context, state *catalog.State, v *wire.View) (rights.Access, error) {
	if tx := replica.TransactionOf(ctx); tx != nil {
		now := committedAccess(ctx, tx.Newest(), v.Name)
		if !now.IsOwner && !reflect.DeepEqual(committedAccess(ctx, tx.Base(), v.Name), now) {
			return now, changedInTransaction(Caller(ctx, state), v.Name)
		}
	}
	return checkBarrier(ctx, state, v)
}

// BehindBarrier returns a view that ToBarrier has authorized, or a view below it, without a further check. Its
// definition must not reach the reader.
func BehindBarrier(state *catalog.State, name string) (*wire.View, bool) {
	return state.Namespace.View(name)
}

// committedAccess returns the result of checkBarrier for a name, and no access after an error.
func committedAccess(ctx context.Context, state *catalog.State, name string) rights.Access {
	v, exists := state.Namespace.View(name)
	if !exists {
		return state.AccessTo(Caller(ctx, state), name)
	}
	a, _ := checkBarrier(ctx, state, v)
	return a
}

func checkBarrier(ctx context.Context, state *catalog.State, v *wire.View) (rights.Access, error) {
	if err := state.Namespace.CheckExpansion(v); err != nil {
		return rights.Access{}, err
	}
	who := Caller(ctx, state)
	rules := catalog.BarrierRules(state, v)
	a := state.Rights.Access(who, v.Name, rules)

	// A caller who runs the view under policies must not escape them by storing the query.
	isProtected := rules != nil && rules.NeedsGrant && !a.IsOwner
	if isProtected && !v.Security.IsDefiner() && mayReadSources(state, who, v) {
		return rights.Access{}, cmp.Or(CheckViewOwner(ctx, v), who.LacksExplicitGrant(v.Name))
	}
	if !a.Has(wire.Select) {
		return rights.Access{}, who.LacksExplicitGrant(v.Name)
	}
	check := entitlementCheck{state: state, reader: who, view: v}
	if err := check.asOwner(ctx, v); err != nil {
		return rights.Access{}, err
	}
	return a, nil
}

// entitlementCheck verifies that a view gives its reader only what the owners could grant, or what the reader may read
// anyway. Otherwise every user with SELECT could pass that privilege on. Namespace.CheckExpansion bounds its work.
type entitlementCheck struct {
	state  *catalog.State
	reader rights.Subject
	view   *wire.View // the outermost view
}

func (c entitlementCheck) asOwner(ctx context.Context, v *wire.View) error {
	if c.reader.Owns(v.Rules) {
		return nil
	}
	ctx = AsViewOwner(ctx, c.state, v)
	return c.sources(ctx, v, Caller(ctx, c.state))
}

// sources checks what a view reads when its query runs in ctx, on the authority of grantor.
func (c entitlementCheck) sources(ctx context.Context, v *wire.View, grantor rights.Subject) error {
	if v.Security == wire.SecurityInvoker {
		grantor = rights.Nobody
	}
	for _, name := range sourceNames(v) {
		if err := c.source(ctx, name, grantor); err != nil {
			return err
		}
	}
	return nil
}

func (c entitlementCheck) source(ctx context.Context, name string, grantor rights.Subject) error {
	inner, isView := c.state.Namespace.View(name)
	isBarrier := isView && RunsAsOwner(ctx, c.state, inner)
	own := c.state.AccessTo(c.reader, name)
	if isBarrier {
		own = c.state.Rights.Access(c.reader, name, catalog.BarrierRules(c.state, inner))
	}

	needsGrantor := !hasGrants(c.state, name) || !own.ReadsAll()
	switch {
	case needsGrantor && !c.state.AccessTo(grantor, name).IsOwner:
		return rights.Denied("permission denied for view %q: its owner is not entitled to grant %s what it reads",
			c.view.Name, c.reader.User).
			WithHint("give the view and its sources the same owner, or grant SELECT on the sources; "+
				"a source with security_invoker = true always needs that grant: SHOW CREATE VIEW %s",
				naming.SQLName(c.view.Name))
	case isBarrier:
		return c.asOwner(ctx, inner)
	case isView:
		return c.sources(ctx, inner, grantor)
	}
	return nil
}

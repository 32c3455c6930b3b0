package statement

import (
	"context"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/catalog/tablekind"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/objdef"
	"github.com/tarnlake/tarn/internal/sql"
)

// drop runs DROP TABLE or DROP VIEW. Several objects are dropped in one transaction.
func (n *Node) drop(ctx context.Context, sess session.Session, d *sql.Drop) error {
	ctx = access.ForDDL(ctx)
	dependents, err := n.dependents(ctx, d)
	switch {
	case err != nil:
		return err
	case d.Restrict && len(dependents) > 0:
		return fault.Errorf(fault.InvalidArgument, "%s cannot be dropped with RESTRICT, because view %q depends on it",
			strings.Join(d.Names, ", "), dependents[0]).
			WithHint("CASCADE drops dependent views, too")
	case len(d.Names)+len(dependents) == 1:
		return n.dropAll(ctx, sess, d)
	}

	return n.Transactions.Atomically(ctx, sess, func(ctx context.Context, sess session.Session) error {
		if err := n.dropAll(ctx, sess, d); err != nil {
			return err
		}
		return n.dropDependents(ctx, sess, dependents)
	})
}

func (n *Node) dropDependents(ctx context.Context, sess session.Session, views []string) error {
	for _, name := range views {
		_, isView := access.View(access.Trusted(ctx), n.Ingester.Catalog.ViewIn(ctx), name)
		if err := n.dropAll(ctx, sess, &sql.Drop{Names: []string{name}, View: isView, IfExists: true}); err != nil {
			return err
		}
	}
	return nil
}

// dropSchema runs DROP SCHEMA. CASCADE also drops the dependent views in other schemas, as DROP TABLE does.
func (n *Node) dropSchema(ctx context.Context, sess session.Session, d *objdef.DropSchema) error {
	if err := access.AuthorizeSchema(ctx, d.Name); err != nil {
		return err
	}
	dependents, err := n.dependentsOfSchema(access.ForDDL(ctx), d)
	if err != nil {
		return err
	}

	drop := func(ctx context.Context, sess session.Session) error {
		if _, err := n.propose(ctx, sess, catalog.Command{Change: (*catalog.DropSchema)(d)}); err != nil {
			return err
		}
		return n.dropDependents(access.ForDDL(ctx), sess, dependents)
	}
	if len(dependents) == 0 {
		return drop(ctx, sess)
	}
	return n.Transactions.Atomically(ctx, sess, drop)
}

// dependentsOfSchema returns the views in other schemas that CASCADE drops. None can read a temporary schema.
func (n *Node) dependentsOfSchema(ctx context.Context, d *objdef.DropSchema) ([]string, error) {
	if !d.Cascade || naming.IsTemporary(d.Name) {
		return nil, nil
	}
	state, err := n.Ingester.Catalog.Read(ctx)
	if err != nil {
		return nil, err
	}
	if !state.SeesSchema(access.Caller(ctx, state), d.Name) { // IF EXISTS then drops nothing
		return nil, nil
	}
	return readersOf(ctx, state, state.Namespace.NamesInSchema(d.Name)), nil
}

// dependents returns the views that read a dropped object, directly or indirectly, if the statement has CASCADE or
// RESTRICT.
func (n *Node) dependents(ctx context.Context, d *sql.Drop) (views []string, err error) {
	if !d.Cascade && !d.Restrict {
		return nil, nil
	}
	state, err := n.Ingester.Catalog.Read(ctx)
	if err != nil {
		return nil, err
	}

	gone := slices.DeleteFunc(slices.Clone(d.Names), func(name string) bool {
		_, isView := access.View(ctx, state, name)
		_, missing := access.Resolve(ctx, state, name, expr.At{}, access.Describe)
		return !isView && missing != nil
	})
	views = readersOf(ctx, state, gone)
	if d.Restrict && len(views) == 0 {
		managed := slices.DeleteFunc(gone, func(name string) bool {
			return !state.AccessTo(access.Caller(ctx, state), name).Manages()
		})
		if len(readersOf(access.Trusted(ctx), state, managed)) > 0 {
			return nil, fault.Errorf(fault.InvalidArgument,
				"%s cannot be dropped with RESTRICT, because a view of another user depends on it",
				strings.Join(d.Names, ", ")).
				WithState(fault.DependentObjects).WithHint("without RESTRICT, that view remains and fails")
		}
	}
	return views, nil
}

// readersOf returns the views that the caller sees and that read one of the objects in gone, directly or indirectly.
func readersOf(ctx context.Context, state *catalog.State, gone []string) []string {
	named := len(gone)
	gone = slices.Clip(gone)
	all := access.Views(ctx, state)
	for _, t := range access.Tables(ctx, state, access.Describe) {
		if v := t.Options.View; v != nil {
			all = append(all, &wire.View{Name: t.Name, Dependencies: v.Dependencies})
		}
	}
	readers := map[string][]string{}
	for _, v := range all {
		for _, name := range v.Dependencies {
			readers[name] = append(readers[name], v.Name)
		}
	}

	isGone := map[string]bool{}
	for _, name := range gone {
		isGone[name] = true
	}
	for i := 0; i < len(gone); i++ {
		for _, reader := range readers[gone[i]] {
			if !isGone[reader] {
				isGone[reader] = true
				gone = append(gone, reader)
			}
		}
	}
	return gone[named:]
}

func (n *Node) dropAll(ctx context.Context, sess session.Session, d *sql.Drop) error {
	for _, name := range d.Names {
		err := access.Authorize(ctx, name, access.Alter)
		switch {
		case err != nil:
		case d.Materialized && n.isOtherKind(ctx, name):
			err = tablekind.NotMaterializedError(name)
		case d.View:
			_, err = n.propose(ctx, sess, catalog.Command{Change: &catalog.DropView{Name: name, IfExists: d.IfExists}})
		default:
			_, err = n.Tables.Drop(
				ctx, sess, wire.DropTable{Name: name, Cascade: d.Cascade || n.dropsReferencing(ctx, d, name)},
			)
		}
		if err != nil && !(d.IfExists && fault.IsCode(err, fault.TableNotFound)) {
			return err
		}
	}
	return nil
}

// isOtherKind reports whether the caller sees a table or view with this name that is not a materialized view.
func (n *Node) isOtherKind(ctx context.Context, name string) bool {
	view, err := n.Ingester.Catalog.Read(ctx)
	if err != nil {
		return false // the drop reports it
	}
	t, err := access.Resolve(ctx, view, name, expr.At{}, access.Describe)
	return err == nil && t.Kind != wire.KindMaterializedView
}

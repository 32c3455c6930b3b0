package statement

import (
	"context"

	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/expr"
	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/internal/retry"
	"github.com/tarnlake/tarn/internal/sql"
)

// checkSchema rejects a new table or view in a schema that does not exist. An empty name is accepted.
func (n *Node) checkSchema(ctx context.Context, name string) error {
	if name == "" {
		return nil
	}
	view, err := n.Ingester.Catalog.Read(ctx)
	if err != nil || view.Namespace.HasSchema(name) {
		return err
	}
	return fault.Errorf(fault.TableNotFound, "schema %q does not exist%s", name, fault.DidYouMean(name, view.Namespace.Schemas())).
		WithHint("CREATE SCHEMA %s", expr.Col(name))
}

// changeNames creates or drops a view or a schema.
func (n *Node) changeNames(ctx context.Context, c *sql.Change) error {
	var change catalog.Change
	switch {
	case c.CreateView != nil:
		return n.createView(ctx, c.CreateView)
	case c.DropView != nil:
		if err := access.Authorize(ctx, c.DropView.Name, access.Alter); err != nil {
			return err
		}
		change = (*catalog.DropView)(c.DropView)
	case c.CreateSchema != nil:
		change = (*catalog.CreateSchema)(c.CreateSchema)
	default:
		change = (*catalog.DropSchema)(c.DropSchema)
	}
	_, err := n.Propose(ctx, catalog.Command{Change: change})
	return err
}

const viewAttempts = 10 // limits retries when underlying views change concurrently

// createView validates and stores a view. It retries if an underlying view changes concurrently.
func (n *Node) createView(ctx context.Context, v *wire.CreateView) error {
	return retry.Policy{Attempts: viewAttempts}.Do(ctx, func() (bool, error) {
		view, err := n.Ingester.Catalog.Read(ctx)
		if err != nil {
			return false, err
		}
		behind := view.Namespace.ViewsBehind(v.Query)
		if err := n.CheckView(ctx, *v); err != nil {
			return false, err
		}
		if err := n.CheckCaller(ctx); err != nil { // rights may have changed during the check
			return false, err
		}
		_, err = n.Propose(ctx, catalog.Command{Change: &catalog.CreateView{CreateView: *v, ViewsBehind: behind}})
		return fault.IsCode(err, fault.Conflict), err
	})
}

package statement

import (
	"context"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/objdef"
	"github.com/tarnlake/tarn/internal/sql"
)

// checkSchema rejects a new table or view in a schema that does not exist. An empty name is accepted.
func (n *Node) checkSchema(ctx context.Context, name string) error {
	if name == "" {
		return nil
	}
	view, err := n.Ingester.Catalog.Read(ctx)
	if err != nil || (view.Namespace.HasSchema(name) && view.SeesSchema(access.Caller(ctx, view), name)) {
		return err
	}
	return fault.Errorf(fault.TableNotFound, "schema %q does not exist%s",
		name, fault.DidYouMean(name, access.Schemas(ctx, view))).
		WithHint("CREATE SCHEMA %s", expr.Col(name))
}

// changeNames creates a view, or changes a task or a schema.
func (n *Node) changeNames(ctx context.Context, sess session.Session, c *sql.Change) error {
	var change catalog.Change
	var err error
	switch {
	case c.CreateView != nil:
		return n.createView(ctx, sess, c.CreateView)
	case c.CreateMaterialized != nil:
		v := c.CreateMaterialized.Options.View
		v.TimeZone = n.Source.TimeZone
		v.ExactDecimals = n.Source.ExactDecimals
		n.Notice, err = n.CreateMaterialized(ctx, sess, *c.CreateMaterialized, c.WithNoData)
		return err
	case c.CreateTask != nil:
		c.CreateTask.ExactDecimals = n.Source.ExactDecimals
		change = (*catalog.CreateTask)(c.CreateTask)
		n.Notice, err = n.CheckTask(c.CreateTask.Task, n.Ingester.Catalog.Now())
	case c.AlterTask != nil:
		change = (*catalog.AlterTask)(c.AlterTask)
	case c.SetQuota != nil:
		change = (*catalog.SetQuota)(c.SetQuota)
	case c.CreateSchema != nil && c.CreateSchema.RenamedFrom != "":
		return n.Transactions.Atomically(
			ctx, sess,
			func(ctx context.Context, sess session.Session) error {
				return n.renameSchema(ctx, sess, c.CreateSchema)
			},
		)
	case c.CreateSchema != nil:
		change = (*catalog.CreateSchema)(c.CreateSchema)
		err = access.Authorize(ctx, c.CreateSchema.Name, access.Alter)
	default:
		return n.dropSchema(ctx, sess, c.DropSchema)
	}
	if err != nil {
		return err
	}
	_, err = n.propose(ctx, sess, catalog.Command{Change: change})
	return err
}

// renameSchema runs ALTER SCHEMA … RENAME TO in a transaction. Each table and view moves as by SET SCHEMA, so its
// dependents follow it.
func (n *Node) renameSchema(ctx context.Context, sess session.Session, c *objdef.CreateSchema) error {
	if _, err := n.propose(ctx, sess, catalog.Command{Change: (*catalog.CreateSchema)(c)}); err != nil {
		return err
	}

	view := n.Ingester.Catalog.ViewIn(ctx)
	for _, name := range view.Namespace.NamesInSchema(c.RenamedFrom) {
		if view.HasParent(name) { // a companion follows its parent
			continue
		}
		_, relation := wire.SplitName(name)
		if _, err := n.Tables.Alter(
			ctx, sess, wire.AlterTable{Name: name, RenameTo: naming.JoinName(c.Name, relation)},
		); err != nil {
			return err
		}
	}
	for _, q := range access.Sequences(ctx, view) {
		if in, name := wire.SplitName(q.Name); in == c.RenamedFrom && q.Table == 0 { // the others follow their tables
			move := catalog.AlterSequence{ID: q.ID, RenameTo: naming.JoinName(c.Name, name)}
			if err := n.alterSequence(ctx, sess, move); err != nil {
				return err
			}
		}
	}
	_, err := n.propose(ctx, sess, catalog.Command{Change: &catalog.DropSchema{Name: c.RenamedFrom}})
	return err
}

// createView validates and stores a view.
func (n *Node) createView(ctx context.Context, sess session.Session, v *objdef.CreateView) error {
	v = new(*v) // the parsed statement may run again
	if v.Security == "" && n.Source.IsPostgreSQL() && !naming.IsTemporary(v.Name) {
		v.Security = wire.SecurityBarrier
	}
	if err := n.Tables.BindView(ctx, sess, v, n.Source); err != nil {
		return err
	}
	if err := session.CheckWriter(ctx); err != nil { // rights may have changed during the check
		return err
	}
	_, err := n.propose(ctx, sess, catalog.Command{Change: &catalog.CreateView{CreateView: *v}})
	return err
}

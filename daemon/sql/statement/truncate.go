package statement

import (
	"context"
	"slices"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/sql"
)

// truncate runs TRUNCATE. Several tables, and the restart of sequences, take a transaction.
func (n *Node) truncate(
	ctx context.Context, sess session.Session, m *sql.Modify, sent wire.Sent,
) (*wire.Receipt, error) {
	if len(m.Truncated) == 1 && !m.Cascade && !m.RestartsIdentity {
		return n.modify(ctx, sess, m, sent)
	}

	receipt := &wire.Receipt{Duplicate: true} // a retry does not run the function
	run := func(ctx context.Context, sess session.Session) (err error) {
		one := *m
		one.Truncated, err = n.truncatedTables(ctx, m)
		if err != nil {
			return err
		}

		receipt = &wire.Receipt{}
		for _, table := range one.Truncated {
			one.Table = table
			_, one.Alias = wire.SplitName(table)
			if err := n.restartIdentity(ctx, sess, &one); err != nil {
				return err
			}
			r, err := n.modify(ctx, sess, &one, wire.Sent{})
			if err != nil {
				return err
			}
			receipt.Rows += r.Rows
		}
		return nil
	}
	if n.DryRun {
		err := run(ctx, sess)
		return receipt, err
	}
	err := n.Transactions.Atomically(ctx, sess, run)
	return receipt, err
}

// truncatedTables returns the tables of a TRUNCATE. CASCADE adds all tables that refer to them, directly or not.
func (n *Node) truncatedTables(ctx context.Context, m *sql.Modify) ([]string, error) {
	view, err := n.Ingester.Catalog.Read(ctx)
	if err != nil {
		return nil, err
	}
	tables := slices.Clone(m.Truncated)
	for i := 0; m.Cascade && i < len(tables); i++ {
		t, err := access.Resolve(ctx, view, tables[i], expr.At{}, needOf(m))
		if err != nil {
			return nil, err
		}
		for child := range view.TableStore.ForeignKeysTo(t.Name) {
			if !access.Of(ctx, view, child).IsVisible() {
				return nil, fault.Errorf(fault.PermissionDenied,
					"TRUNCATE … CASCADE would empty a table on which you have no privilege").
					WithHint("ask an administrator, who sees all foreign keys")
			}
			if !slices.Contains(tables, child.Name) {
				tables = append(tables, child.Name)
			}
		}
	}
	return tables, nil
}

// restartIdentity restarts the sequences of a truncated table, if the statement asks for it.
func (n *Node) restartIdentity(ctx context.Context, sess session.Session, m *sql.Modify) error {
	if !m.RestartsIdentity || n.DryRun {
		return nil
	}
	view := n.Ingester.Catalog.ViewIn(ctx)
	t, err := access.Resolve(ctx, view, m.Table, expr.At{}, needOf(m))
	if err != nil {
		return err
	}
	for _, q := range view.SequencesOf(t.ID) {
		restart := catalog.AlterSequence{ID: q.ID, Options: schema.SequenceOptions{Restart: true}}
		if err := n.alterSequence(ctx, sess, restart); err != nil {
			return err
		}
	}
	return nil
}

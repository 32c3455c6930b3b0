package statement

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/daemon/write/conflict"
	"github.com/tarnlake/tarn/internal/sql"
	"github.com/tarnlake/tarn/internal/sql/syntax"
	"github.com/tarnlake/tarn/internal/transport"
)

// replaceAs runs CREATE OR REPLACE TABLE … AS SELECT. If the query may read the old table, the statement is a
// transaction, whose commit conflicts with the changes that the query has missed.
func (n *Node) replaceAs(
	ctx context.Context, sess session.Session, c *sql.Create, sent wire.Sent,
) (*wire.Receipt, error) {
	if replica.TransactionOf(ctx) != nil {
		return n.createAs(ctx, sess, c, sent)
	}
	view, err := n.Ingester.Catalog.Read(ctx)
	if err != nil {
		return nil, err
	}
	query := syntax.First(c.Query).Tree()
	mentions := func(name string) bool { return sql.Mentions(query, name) }
	if !mayRead(ctx, view, c.Table.Name, mentions) {
		return n.createAs(ctx, sess, c, sent)
	}

	var receipt *wire.Receipt
	contender := conflict.NewContender(conflict.Replace, n.Ingester.Leases)
	replace := func(ctx context.Context, sess session.Session) (err error) {
		tx := replica.TransactionOf(ctx)
		if old, err := access.Resolve(ctx, tx.Base(), c.Table.Name, expr.At{}, access.Describe); err == nil {
			tx.NoteRead(old.ID) // the scans of tarn-sqld do not know an implicit transaction
			contender.AddTable(old.ID)
		}
		receipt, err = n.createAs(ctx, sess, new(*c), wire.Sent{})
		return err
	}
	err = n.Transactions.AtomicallyWith(ctx, sess, contender, replace)
	if err != nil {
		return nil, err
	}
	if receipt == nil {
		return nil, fault.ResultLost(errors.New("an earlier attempt has replaced the table"))
	}
	return receipt, nil
}

// warnLeftBehind names the parts of a table that its replacement will not have.
func (n *Node) warnLeftBehind(ctx context.Context, next wire.CreateTable) {
	view := n.Ingester.Catalog.ViewIn(ctx)
	old, err := access.Resolve(ctx, view, next.Name, expr.At{}, access.Alter)
	if err != nil {
		return
	}
	if parts := view.LeftBehind(old, next); parts != nil {
		n.Notice = transport.WarningPrefix + fmt.Sprintf("the new table %q lacks these parts of the replaced one: %s. "+
			"ALTER TABLE changes keys and types in place", old.Name, strings.Join(parts, ", "))
	}
}

// mayRead reports whether a query may read a table, given the names that it mentions.
func mayRead(ctx context.Context, view *catalog.State, table string, mentions func(name string) bool) bool {
	if mentions(table) {
		return true
	}
	if slices.ContainsFunc(access.Views(ctx, view), func(v *wire.View) bool { return mentions(v.Name) }) {
		return true
	}
	return slices.ContainsFunc(readersOf(access.Trusted(ctx), view, []string{table}), mentions)
}

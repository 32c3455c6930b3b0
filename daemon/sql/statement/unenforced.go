package statement

import (
	"context"
	"fmt"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/sql"
	"github.com/tarnlake/tarn/internal/transport"
)

// warnUnenforced warns about a table's new UNIQUE constraints, unique indexes or foreign keys if they are only
// recorded, although they do not say so: before an upgrade is finalized, and in a replica or a materialized view.
func (n *Node) warnUnenforced(ctx context.Context, name string) {
	view := n.Ingester.Catalog.ViewIn(ctx)
	if view.EnforcesConstraints() && !view.FollowsSource(name) {
		return
	}
	_, table := wire.SplitName(name)
	n.Notice = transport.WarningPrefix + fmt.Sprintf(
		"UNIQUE and FOREIGN KEY are recorded for table %q, but not enforced: rows that violate them are accepted",
		table)
}

// asksForEnforcement reports whether a change adds a unique index or a foreign key without NOT ENFORCED.
func asksForEnforcement(change wire.AlterTable) bool {
	if i := change.AddIndex; i != nil {
		return i.IsUnique && !i.NotEnforced
	}
	return change.AddForeignKey != nil && !change.AddForeignKey.NotEnforced
}

// dropsReferencing reports whether a statement drops all tables whose foreign keys refer to one of its tables. It then
// needs no CASCADE.
func (n *Node) dropsReferencing(ctx context.Context, d *sql.Drop, table string) bool {
	return n.Ingester.Catalog.ViewIn(ctx).TableStore.IsReferencedOnlyBy(table, d.Names)
}

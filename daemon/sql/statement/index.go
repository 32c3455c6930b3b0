package statement

import (
	"context"
	"maps"
	"slices"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/ident"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/sql"
)

// dropIndexes runs DROP INDEX.
func (n *Node) dropIndexes(ctx context.Context, sess session.Session, d *sql.DropIndex) error {
	return n.Transactions.Atomically(access.ForDDL(ctx), sess, func(ctx context.Context, sess session.Session) error {
		for _, name := range d.Names {
			if err := n.dropIndex(ctx, sess, d, name); err != nil {
				return err
			}
		}
		return nil
	})
}

// dropIndex drops one index. It searches only the tables that the caller sees.
func (n *Node) dropIndex(ctx context.Context, sess session.Session, d *sql.DropIndex, name string) error {
	drops := map[string][]wire.AlterTable{} // by the qualified name of the index
	for _, t := range access.Tables(ctx, n.Ingester.Catalog.ViewIn(ctx), access.Describe) {
		in, _ := wire.SplitName(t.Name)
		for _, index := range (wire.TableInfo{Name: t.Name, Options: t.Options}).IndexNames() {
			qualified := naming.JoinName(in, index)
			drop := wire.AlterTable{Name: t.Name, DropIndex: index, Cascade: d.Cascade}
			drops[qualified] = append(drops[qualified], drop)
		}
	}
	stored, err := wire.ResolveName(name, slices.Sorted(maps.Keys(drops)))
	if err != nil {
		return err
	}

	if wasQuoted := n.Source.IsPostgreSQL() && ident.Fold(name) != name; wasQuoted {
		stored = name
	}
	found := drops[stored]
	switch {
	case len(found) == 0 && d.IfExists:
		return nil
	case len(found) == 0:
		return fault.Errorf(fault.InvalidArgument, "index %q does not exist", name).
			WithState(fault.UndefinedObject).
			WithHint("SHOW CREATE TABLE lists the indexes of a table")
	case len(found) > 1: // one is a restored copy of the other
		return fault.Errorf(fault.InvalidArgument, "tables %q and %q both have an index %q",
			found[0].Name, found[1].Name, name).
			WithHint("rename one of the tables, which gives its index a new name")
	}
	_, err = n.Tables.Alter(ctx, sess, found[0])
	return err
}

package statement

import (
	"context"
	"slices"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/internal/sql"
)

// createIndex runs CREATE INDEX, which adds columns to the table's lookup index. Of two concurrent statements, the
// second may undo the first.
func (n *Node) createIndex(ctx context.Context, i *sql.Index) error {
	if i.Table == "" { // DROP INDEX IF EXISTS
		return nil
	}
	view, err := n.Ingester.Catalog.Read(ctx)
	if err != nil {
		return err
	}
	t, err := access.Resolve(ctx, view, i.Table, expr.At{}, access.Alter)
	if err != nil {
		return err
	}

	indexed := slices.Clone(t.Options.Lookup)
	for _, name := range i.Columns {
		if at := t.Schema.Index(name); at >= 0 { // Alter rejects unknown columns
			name = t.Schema.Fields[at].Name
		}
		if !slices.Contains(indexed, name) && !slices.Contains(t.Options.PrimaryKey, name) {
			indexed = append(indexed, name)
		}
	}
	if len(indexed) == len(t.Options.Lookup) {
		return nil
	}
	_, err = n.Alter(ctx, wire.AlterTable{Name: t.Name, Options: &wire.TableOptions{Lookup: indexed}})
	return err
}

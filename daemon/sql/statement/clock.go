package statement

import (
	"context"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog/access"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/sql"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// checkClocks rejects an unquoted current_date, or a relative, if a table of the statement has a column with that name.
// In DuckDB it means the column, but sql.FreezeTime would replace it by the time of the statement.
func (n *Node) checkClocks(ctx context.Context, c *sql.Change) error {
	clocks, tables := c.Clocks()
	if len(clocks) == 0 {
		return nil
	}

	view, err := n.Ingester.Catalog.Read(ctx)
	if err != nil {
		return err
	}
	for _, t := range tables {
		table, err := access.Resolve(ctx, view, naming.JoinName(t.Schema(), t.Name()), expr.At{}, access.Describe)
		for _, name := range clocks {
			if err == nil && table.Schema.Index(name) >= 0 { // the statement reports an unknown table
				return fault.Errorf(fault.InvalidArgument, "%s is ambiguous: table %q has a column with that name",
					name, table.Name).
					WithHint("write %s for the column, or use now()", syntax.QuoteName(name))
			}
		}
	}
	return nil
}

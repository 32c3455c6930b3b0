package access

import (
	"context"

	"github.com/tarnlake/tarn/daemon/catalog"
)

// SourceFinder returns a sql.SourceFinder for the tables and views that the caller sees.
func SourceFinder(ctx context.Context, state *catalog.State) func(name string) (exact string, columns []string) {
	return func(name string) (string, []string) {
		exact, _ := RelationName(ctx, state, name) // the query reports an ambiguous name
		if exact == "" {
			return "", nil
		}
		if v, isView := state.Namespace.View(exact); isView {
			return exact, v.Output
		}
		t, _ := state.Table(exact) // it exists
		return exact, t.Schema.Names()
	}
}

package lake

import (
	"context"
	"slices"

	"github.com/tarnlake/tarn/internal/sql"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// defineUser defines current_user and its synonyms, if a statement may use them. DuckDB's own functions return
// "duckdb".
func (r *relations) defineUser(ctx context.Context, s syntax.Statement) error {
	if r.hasUser || !slices.ContainsFunc(s.Tokens, sql.MayBeUser) {
		return nil
	}
	r.hasUser = true
	user, err := r.engine.node.WhoAmI(ctx)
	for _, name := range sql.UserFunctions {
		if err == nil {
			err = r.conn.Define(
				"CREATE OR REPLACE TEMP MACRO " + syntax.QuoteName(name) + "() AS " + syntax.QuoteText(user.Name),
			)
		}
	}
	return err
}

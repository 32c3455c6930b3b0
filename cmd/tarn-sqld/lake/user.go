package lake

import (
	"context"
	"slices"

	"github.com/tarnlake/tarn/internal/sql"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// defineUser defines current_user and its synonyms, if a statement may use them. DuckDB's own functions return
// "duckdb".
func (r *relations) defineUser(ctx context.Context, s syntax.Stmt) error {
	if r.hasUser || !mayUseUser(s) {
		return nil
	}
	r.hasUser = true
	user, err := r.engine.node.WhoAmI(ctx)
	if err != nil {
		return err
	}
	for _, name := range sql.UserFunctions {
		call := &syntax.Call{Name: syntax.Path{syntax.QuotedIdent(name)}}
		macro := syntax.NewStatement("CREATE OR REPLACE TEMP MACRO $1 AS $2", call, syntax.NewString(user.Name))
		if err := r.conn.Define(syntax.Format(macro)); err != nil {
			return err
		}
	}
	return nil
}

func mayUseUser(s syntax.Stmt) bool {
	for name := range syntax.All[*syntax.Ident](s) {
		if slices.ContainsFunc(sql.UserFunctions, name.Is) {
			return true
		}
	}
	return false
}

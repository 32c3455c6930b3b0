package lake

import (
	"context"
	"slices"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// fetchTables describes the tables and views that a statement reads, from one catalog state. It lists all tables only
// if the statement or one of its views does.
func (e *Engine) fetchTables(ctx context.Context, s wire.Forwarded) (wire.TableList, error) {
	statements := syntax.Split(s.SQL)
	if s.View != nil {
		statements = append(statements, syntax.First(s.View.Query))
	}
	if slices.ContainsFunc(statements, e.needsAllTables) {
		return e.node.List(ctx)
	}

	list, err := e.node.Find(ctx, tableNames(statements)...)
	if slices.ContainsFunc(list.Views, func(v wire.TableInfo) bool {
		return e.needsAllTables(syntax.First(v.View.Query))
	}) {
		return e.node.List(ctx)
	}
	return list, err
}

func (e *Engine) needsAllTables(s syntax.Statement) bool {
	return s.Is(0, "show") || (e.extra == nil && listsTables(s))
}

func tableNames(statements []syntax.Statement) (names []string) {
	for _, s := range statements {
		for _, t := range s.Tables() {
			names = append(names, wire.JoinName(t.Schema, t.Name))
		}
	}
	return names
}

package lake

import (
	"context"
	"slices"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/sql/syntax"
	"github.com/tarnlake/tarn/internal/transport"
)

// fetchTables describes the tables and views that a statement reads, from one catalog state. It lists all tables only
// if the statement or one of its views does.
func (e *Engine) fetchTables(ctx context.Context, s transport.Forwarded, tree syntax.Stmt) (wire.TableList, error) {
	statements := []syntax.Stmt{tree}
	if s.View != nil {
		statements = append(statements, syntax.First(s.View.Query).Tree())
	}
	if slices.ContainsFunc(statements, e.needsAllTables) {
		return e.node.List(ctx)
	}

	list, err := e.findTables(ctx, s, tableNames(statements)...)
	if slices.ContainsFunc(list.Views, func(v wire.TableInfo) bool {
		return e.needsAllTables(syntax.First(v.View.Query).Tree())
	}) {
		return e.node.List(ctx)
	}
	return list, err
}

func (e *Engine) needsAllTables(s syntax.Stmt) bool {
	return showOf(s) != nil || (e.extra == nil && listsTables(s))
}

func tableNames(statements []syntax.Stmt) (names []string) {
	for _, s := range statements {
		for _, t := range syntax.Tables(s) {
			names = append(names, naming.JoinName(t.Schema(), t.Name()))
		}
	}
	return names
}

// findTables describes the tables and views with the given names, unless the node has sent them with the statement.
func (e *Engine) findTables(ctx context.Context, s transport.Forwarded, names ...string) (wire.TableList, error) {
	if s.Tables != nil {
		return *s.Tables, nil
	}
	return e.node.Find(ctx, names...)
}

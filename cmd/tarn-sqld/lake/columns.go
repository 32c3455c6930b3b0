package lake

import (
	"context"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// ViewColumns returns the schemas of all views by name, omitting views that cannot be read.
func (e *Engine) ViewColumns(ctx context.Context, all wire.TableList) (columns map[string]*arrow.Schema, err error) {
	columns = map[string]*arrow.Schema{}
	for left := all.Views; len(left) > 0 && err == nil; {
		left, err = e.addViewColumns(ctx, all, left, columns)
	}
	return columns, err
}

// addViewColumns adds the schemas of views to columns. It stops at a view that cannot be read, because the error has
// aborted DuckDB's transaction, and returns the views after it.
func (e *Engine) addViewColumns(
	ctx context.Context, all wire.TableList, views []wire.TableInfo, columns map[string]*arrow.Schema,
) ([]wire.TableInfo, error) {
	a := &Answer{cancel: func() {}}
	defer a.Close()
	if err := e.connect(ctx, a, wire.Forward("SELECT 1"), false); err != nil {
		return nil, err
	}
	a.relations.all = slices.Concat(all.Tables, all.Views)
	a.relations.schemas = all.Schemas

	for i, v := range views {
		relation, err := a.relations.addView(ctx, v)
		if err != nil {
			return views[i+1:], nil
		}
		statement, err := a.conn.Prepare("FROM " + syntax.QuoteName(relation))
		if err != nil {
			return views[i+1:], nil
		}
		if found, err := statement.Columns(); err == nil {
			columns[v.Name] = e.schemaOf(found)
		}
		statement.Close()
	}
	return nil, nil
}

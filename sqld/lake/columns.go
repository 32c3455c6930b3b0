package lake

import (
	"context"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// ViewColumns returns the schemas of all views by name, omitting views that cannot be read.
func (e *Engine) ViewColumns(ctx context.Context, all wire.TableList) (map[string]*arrow.Schema, error) {
	if len(all.Views) == 0 {
		return nil, nil
	}
	a := &Answer{cancel: func() {}}
	defer a.Close()
	if err := e.connect(ctx, a, wire.Forward("SELECT 1"), false); err != nil {
		return nil, err
	}

	a.relations.all = slices.Concat(all.Tables, all.Views)
	a.relations.schemas = all.Schemas

	columns := map[string]*arrow.Schema{}
	for _, v := range all.Views {
		relation, err := a.relations.addView(ctx, v)
		if err != nil {
			continue
		}
		statement, err := a.conn.Prepare("FROM " + syntax.QuoteName(relation))
		if err != nil {
			continue
		}
		if found, err := statement.Columns(); err == nil {
			columns[v.Name] = e.schemaOf(found)
		}
		statement.Close()
	}
	return columns, nil
}

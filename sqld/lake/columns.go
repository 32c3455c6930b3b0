package lake

import (
	"context"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// ViewColumns returns the schemas of views by name, omitting views that cannot be read.
func (e *Engine) ViewColumns(ctx context.Context, views []wire.TableInfo) (map[string]*arrow.Schema, error) {
	if len(views) == 0 {
		return nil, nil
	}
	a := &Answer{cancel: func() {}}
	defer a.Close()
	if err := e.connect(ctx, a, wire.Forward("SELECT 1"), false); err != nil {
		return nil, err
	}

	columns := map[string]*arrow.Schema{}
	for _, v := range views {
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

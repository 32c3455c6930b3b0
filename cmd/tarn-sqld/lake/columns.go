package lake

import (
	"context"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/sql/syntax"
	"github.com/tarnlake/tarn/internal/transport"
)

// ViewColumns returns the schemas of some views by name, omitting views that cannot be read.
func (e *Engine) ViewColumns(
	ctx context.Context, all wire.TableList, views []wire.TableInfo,
) (map[string]*arrow.Schema, error) {
	if len(views) == 0 {
		return nil, nil
	}
	s := transport.Forward("SELECT 1")
	a := &Answer{parsed: parseText(s.SQL), cancel: func() {}}
	defer a.Close()
	if err := e.connect(ctx, a, s, false); err != nil {
		return nil, err
	}
	a.relations.all = slices.Concat(all.Tables, all.Views)
	a.relations.schemas = all.Schemas

	columns := map[string]*arrow.Schema{}
	for _, v := range views {
		relation, err := a.relations.addView(ctx, v)
		if err != nil {
			continue
		}
		statement, err := a.conn.Prepare(selectAll(relation))
		if err != nil {
			continue
		}
		if found, err := statement.Columns(); err == nil {
			columns[v.Name] = e.schemaOf(found)
		}
		statement.Close()
	}
	return columns, context.Cause(ctx)
}

// selectAll returns a query that reads a whole relation.
func selectAll(relation string) string {
	table := &syntax.TableRef{Role: syntax.Source, Path: syntax.Path{syntax.QuotedIdent(relation)}}
	return syntax.Format(syntax.SelectAll(table))
}

package lake

import (
	"context"
	"fmt"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/client/wire"
)

// ViewColumns returns the schemas of views by name, omitting views that cannot be read.
func (e *Engine) ViewColumns(ctx context.Context, views []wire.TableInfo) (map[string]*arrow.Schema, error) {
	if len(views) == 0 {
		return nil, nil
	}
	var names []string
	for i, v := range views {
		names = append(names, fmt.Sprintf("%s AS v%d", quoted(v.Name), i))
	}
	a := &Answer{cancel: func() {}}
	defer a.Close()
	all, _, err := e.connect(ctx, a, wire.Forward("SELECT 1 FROM "+strings.Join(names, ", ")))
	if err != nil {
		return nil, err
	}

	columns := map[string]*arrow.Schema{}
	for i, v := range views {
		statement, err := a.conn.Prepare(flatten(a.conn, "SELECT * FROM "+names[i], all))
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

package lake

import (
	"context"
	"iter"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/duck"
)

// assumedRowBytes converts the size of files to the row count by which DuckDB orders joins.
const assumedRowBytes = 50

// addFiles registers the files that match a URL, and returns the name of their relation. The node reads them, because
// this process has neither credentials nor a network.
func (r *relations) addFiles(ctx context.Context, ref reference) (string, error) {
	url := ref.info.Name
	if ref.AsOf != nil {
		return "", fault.Errorf(fault.Unsupported, "files have no versions to select").
			WithHint("remove the time travel clause")
	}
	if r.names[url] != "" {
		return r.names[url], nil
	}
	info, err := r.engine.node.Table(ctx, url, expr.At{})
	if err != nil {
		return "", err
	}

	r.names[url] = r.newName(url)
	err = r.conn.AddTable(r.names[url], duck.Table{
		Schema: info.Schema.Schema().Arrow(), Rows: func() int64 { return 1 + info.Bytes/assumedRowBytes },
		Scan: func(request duck.Scan) iter.Seq2[arrow.RecordBatch, error] {
			return r.scans.watch(r.engine.scanFiles(ctx, info, request.Columns))
		},
	})
	return r.names[url], err
}

// scanFiles yields columns of files. The node infers their types again, so they may differ from those that DuckDB
// expects.
func (e *Engine) scanFiles(
	ctx context.Context, info wire.TableInfo, columns []int,
) iter.Seq2[arrow.RecordBatch, error] {
	all := info.Schema.Schema().Arrow()
	q := &expr.Query{Table: info.Name}
	for _, n := range columns {
		q.Select = append(q.Select, expr.Item{Expr: expr.Col(all.Field(n).Name)})
	}
	hasType := func(n int, f arrow.Field) bool { return arrow.TypeEqual(all.Field(n).Type, f.Type) }

	return func(yield func(arrow.RecordBatch, error) bool) {
		for batch, err := range e.node.Scan(ctx, q) {
			if err == nil && !slices.EqualFunc(columns, batch.Schema().Fields(), hasType) {
				yield(
					nil,
					fault.Errorf(fault.Conflict, "the columns of %s have changed during the query", info.Name).
						WithHint("run it again"),
				)
				return
			}
			if !yield(batch, err) {
				return
			}
		}
	}
}

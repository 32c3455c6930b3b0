package lake

import (
	"context"
	"fmt"
	"iter"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/duck"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/sql"
	"github.com/tarnlake/tarn/internal/sql/syntax"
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
	files := expr.Files{Options: optionsOf(ref.Reader)}
	key := fmt.Sprint(url, files.Options)
	info, isKnown := r.files[key]
	if !isKnown {
		request := wire.GetTable{Name: url}
		if files.Options != nil {
			request.Files = &files
		}
		var err error
		info, err = rpc.Call(ctx, r.engine.node, wire.ActionGetTable, request)
		if err != nil {
			return "", err
		}
		r.files[key] = info
	}
	files.CountsOnly = !readsColumns(ref.statement, info)
	key = fmt.Sprint(key, files.CountsOnly)
	if r.names[key] != "" {
		return r.names[key], nil
	}

	t := &table{info: info, columns: info.Schema.Schema().Arrow(), zone: r.zone}
	r.names[key] = r.newName(url + " @files") // DuckDB would take the URL itself for a file
	err := r.conn.AddTable(r.names[key], duck.Table{
		Schema: t.columns,
		Rows:   func() int64 { return 1 + info.Bytes/assumedRowBytes },
		Scan: func(request duck.Scan) iter.Seq2[arrow.RecordBatch, error] {
			q := &expr.Query{Table: url, Files: files, TimeZone: r.zone}
			q.Files.Filter = expr.AllOf(t.translateAll(request.Filters))
			return r.scans.watch(r.engine.scanFiles(ctx, q, t.columns, request.Columns))
		},
	})
	return r.names[key], err
}

// optionsOf returns the options of a call that reads files. reader may be nil.
func optionsOf(reader *syntax.FileReader) map[string]string {
	if reader == nil {
		return nil
	}
	options := map[string]string{}
	if reader.Format() != "" {
		options["format"] = reader.Format()
	}
	for _, o := range reader.Options {
		options[o.Name] = o.Value
	}
	return options
}

// readsColumns reports whether a statement may use a value of a table. Otherwise DuckDB asks for a column only to count
// the rows.
func readsColumns(s syntax.Stmt, info wire.TableInfo) bool {
	columns := info.Schema.Schema()
	for name := range syntax.All[*syntax.Ident](s) {
		if columns.Index(name.Name) >= 0 {
			return true
		}
	}
	return sql.ReadsUnnamedColumns(s)
}

// scanFiles yields columns of files. The node infers their types again, so they may differ from those that DuckDB
// expects.
func (e *Engine) scanFiles(
	ctx context.Context, q *expr.Query, all *arrow.Schema, columns []int,
) iter.Seq2[arrow.RecordBatch, error] {
	for _, n := range columns {
		q.Select = append(q.Select, expr.Item{Expr: expr.Col(all.Field(n).Name)})
	}
	hasType := func(n int, f arrow.Field) bool { return arrow.TypeEqual(all.Field(n).Type, f.Type) }

	return func(yield func(arrow.RecordBatch, error) bool) {
		for batch, err := range e.node.Scan(ctx, q) {
			if err == nil && !slices.EqualFunc(columns, batch.Schema().Fields(), hasType) {
				yield(
					nil,
					fault.Errorf(fault.Conflict, "the columns of %s have changed during the query", q.Table).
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

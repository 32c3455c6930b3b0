package postgres

import (
	"context"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/ident"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// A jsonb column is stored as JSON, so the node's results do not tell the two apart. Their binary formats differ, and
// some clients take a column's type from the system catalogs. So a JSON column of a query's result is sent as jsonb if
// one of the query's tables has a jsonb column of that name.

// jsonbMark is the metadata of such a result column.
var jsonbMark = arrow.NewMetadata([]string{"tarn.jsonb"}, []string{"true"})

func isJSONB(f arrow.Field) bool { return f.Metadata.Equal(jsonbMark) }

// withJSONB returns a job that marks the jsonb columns of a query. It calls parse only for a result with JSON.
func (s *session) withJSONB(j job, parse func() (parsedStatement, error)) job {
	if j.open == nil || j.changes != "" {
		return j
	}

	marked := j
	marked.schema = func(ctx context.Context) (*arrow.Schema, error) {
		columns, err := j.schema(ctx)
		if err != nil || !hasJSON(columns) {
			return columns, err
		}
		return s.markJSONB(ctx, columns, parse)
	}
	marked.open = func(ctx context.Context) (source, error) {
		rows, err := j.open(ctx)
		if err != nil || !hasJSON(rows.Schema()) {
			return rows, err
		}
		columns, err := s.markJSONB(ctx, rows.Schema(), parse)
		if err != nil {
			rows.Close()
			return nil, err
		}
		return markedRows{rows, columns}, nil
	}
	return marked
}

func hasJSON(columns *arrow.Schema) bool {
	return slices.ContainsFunc(columns.Fields(), func(f arrow.Field) bool { return schema.IsJSON(f.Type) })
}

func (s *session) markJSONB(
	ctx context.Context, columns *arrow.Schema, parse func() (parsedStatement, error),
) (*arrow.Schema, error) {
	query, err := parse()
	if err != nil {
		return nil, err
	}
	list, err := s.findTables(ctx, query.tree)
	if err != nil {
		return nil, err
	}

	isDeclared := map[string]bool{}
	for _, t := range list.Tables {
		isNamed := func(ref *syntax.TableRef) bool {
			return ident.Equal(naming.JoinName(ref.Schema(), ref.Name()), t.Name)
		}
		if !slices.ContainsFunc(syntax.Tables(query.tree), isNamed) { // the catalogs show json for a view's columns
			continue
		}
		for _, f := range t.Schema.Fields {
			isDeclared[f.Name] = isDeclared[f.Name] || f.Declared.Name == schema.DeclaredJSONB
		}
	}

	fields := columns.Fields()
	for i, f := range fields {
		if schema.IsJSON(f.Type) && isDeclared[f.Name] {
			fields[i].Metadata = jsonbMark
		}
	}
	return arrow.NewSchema(fields, nil), nil
}

// markedRows are rows with a result of markJSONB as their schema.
type markedRows struct {
	source
	columns *arrow.Schema
}

// Schema implements source.
func (r markedRows) Schema() *arrow.Schema { return r.columns }

// Next implements source.
func (r markedRows) Next() (arrow.RecordBatch, error) {
	batch, err := r.source.Next()
	if err != nil {
		return nil, err
	}
	defer batch.Release()
	return array.NewRecordBatch(r.columns, batch.Columns(), batch.NumRows()), nil
}

// withJSONBVersion turns the binary format of json into that of jsonb.
func withJSONBVersion(json schema.AppendText) schema.AppendText {
	const version = 1
	return func(dst []byte, row int) []byte { return json(append(dst, version), row) }
}

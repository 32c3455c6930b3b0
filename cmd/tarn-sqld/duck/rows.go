package duck

import (
	"io"

	"github.com/apache/arrow-go/v18/arrow"
	duckdb "github.com/duckdb/duckdb-go-bindings"
)

// Rows is the streaming result of a statement.
type Rows struct {
	conn    *Conn
	result  duckdb.Result
	options duckdb.ArrowOptions
	schema  *arrow.Schema
}

// begin finds the result's schema.
func (r *Rows) begin() error {
	r.options = duckdb.ResultGetArrowOptions(&r.result)
	var types []duckdb.LogicalType
	var names []string
	for i := range duckdb.ColumnCount(&r.result) {
		names = append(names, duckdb.ColumnName(&r.result, i))
		types = append(types, duckdb.ColumnLogicalType(&r.result, i))
	}

	var err error
	r.schema, err = arrowSchema(r.options, types, names)
	return err
}

// arrowSchema returns the schema of columns, and frees their types.
func arrowSchema(options duckdb.ArrowOptions, types []duckdb.LogicalType, names []string) (*arrow.Schema, error) {
	s, problem := duckdb.NewArrowSchema(options, types, names)
	for i := range types {
		duckdb.DestroyLogicalType(&types[i])
	}
	return s, takeError(problem)
}

// Schema returns the schema of the rows.
func (r *Rows) Schema() *arrow.Schema { return r.schema }

// Next returns the next rows, or io.EOF after the last ones. The caller must release them.
func (r *Rows) Next() (arrow.RecordBatch, error) {
	if err := r.conn.canceled(); err != nil {
		return nil, err
	}

	chunk := duckdb.FetchChunk(r.result)
	defer duckdb.DestroyDataChunk(&chunk)
	if castPanics.Load() != r.conn.earlierCastPanics {
		return nil, errCastPanicked
	}
	if chunk.Ptr == nil {
		return nil, r.end()
	}

	rows, problem := duckdb.DataChunkToArrowArray(r.options, r.schema, chunk)
	return rows, takeError(problem)
}

// end returns the error that ended the result, or io.EOF.
func (r *Rows) end() error {
	if text := duckdb.ResultError(&r.result); text != "" {
		return r.conn.failure(text)
	}
	r.conn.running = false
	return io.EOF
}

// Close ends the statement, even if rows remain.
func (r *Rows) Close() {
	duckdb.DestroyArrowOptions(&r.options)
	duckdb.DestroyResult(&r.result)
}

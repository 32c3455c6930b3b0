package lake

import (
	"bytes"
	"fmt"
	"iter"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/ipc"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/duck"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/sql"
)

// addReturned registers the rows that a node sent along with a statement (for RETURNING or an upsert) as a DuckDB
// table.
func addReturned(conn *duck.Conn, stream []byte) error {
	schema.RegisterTypes()
	in, err := ipc.NewReader(bytes.NewReader(stream))
	if err != nil {
		return fmt.Errorf("decoding the affected rows for RETURNING: %w", err)
	}
	defer in.Release()

	var batches []arrow.RecordBatch
	rows := int64(0)
	for in.Next() {
		batch := in.RecordBatch()
		batch.Retain()
		batches = append(batches, batch)
		rows += batch.NumRows()
	}
	if in.Err() != nil {
		return fmt.Errorf("decoding the affected rows for RETURNING: %w", in.Err())
	}

	stored := func(yield func(arrow.RecordBatch, error) bool) {
		for _, batch := range batches {
			if !yield(batch, nil) {
				return
			}
		}
	}
	err = conn.AddTable(sql.ReturnedRows, duck.Table{
		Schema: in.Schema(), Rows: func() int64 { return rows },
		Scan: func(request duck.Scan) iter.Seq2[arrow.RecordBatch, error] { return project(stored, request.Columns) },
	})
	return err
}

// project yields batches with some of their columns.
func project(batches iter.Seq2[arrow.RecordBatch, error], columns []int) iter.Seq2[arrow.RecordBatch, error] {
	return func(yield func(arrow.RecordBatch, error) bool) {
		for batch, err := range batches {
			if err != nil {
				yield(nil, err)
				return
			}
			fields := make([]arrow.Field, len(columns))
			values := make([]arrow.Array, len(columns))
			for i, n := range columns {
				fields[i] = batch.Schema().Field(n)
				values[i] = batch.Column(n)
			}
			if !yield(array.NewRecordBatch(arrow.NewSchema(fields, nil), values, batch.NumRows()), nil) {
				return
			}
		}
	}
}

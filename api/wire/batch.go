package wire

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/ipc"
)

// EncodeBatch returns an uncompressed Arrow IPC stream with one batch.
func EncodeBatch(batch arrow.RecordBatch) ([]byte, error) {
	var stream bytes.Buffer
	w := ipc.NewWriter(&stream, ipc.WithSchema(batch.Schema()))
	err := errors.Join(w.Write(batch), w.Close())
	return stream.Bytes(), err
}

// DecodeBatch is the inverse of EncodeBatch, for input that may be hostile. The columns are validated, and get Tarn's
// types (see schema.ResultType). They are in garbage-collected memory, whose size in bytes is subtracted from left and
// must not exceed it.
func DecodeBatch(stream []byte, left *int64) (_ arrow.RecordBatch, err error) {
	defer func() {
		if v := recover(); v != nil { // Arrow's reader and Budget panic on malformed input
			err = fmt.Errorf("%v", v)
		}
	}()

	batch, err := onlyBatch(stream, *left)
	if err != nil {
		return nil, err
	}
	fields := batch.Schema().Fields()
	columns := make([]arrow.Array, len(fields))
	for i, column := range batch.Columns() {
		columns[i], err = plainColumn(column, batch.NumRows(), left)
		if err != nil {
			return nil, fmt.Errorf("column %q: %w", fields[i].Name, err)
		}
		fields[i].Type = columns[i].DataType()
	}
	return array.NewRecordBatch(arrow.NewSchema(fields, nil), columns, batch.NumRows()), nil
}

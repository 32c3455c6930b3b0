package postgres

import (
	"context"
	"encoding/binary"
	"io"
	"iter"
	"math"
	"sync"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/budget"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/postgres/value"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/schema"
)

// source yields a statement's rows.
type source interface {
	Schema() *arrow.Schema
	Next() (arrow.RecordBatch, error) // io.EOF after the last one; the caller must release it
	// rejects the rows that Next has returned, if the user has lost access since; see rpc.Result
	Reauthorize() error
	Close()
}

// nodeRows are rows that a node sends.
type nodeRows struct {
	*rpc.Result
	next func() (arrow.RecordBatch, error, bool)
	stop func()
}

func queryNode(ctx context.Context, node *rpc.Client, statement wire.Statement) (source, error) {
	result, err := sendNarrowing(rpc.Revocable(ctx), node.Execute, statement)
	if err != nil {
		return nil, err
	}
	next, stop := iter.Pull2(result.Batches())
	return &nodeRows{result, next, stop}, nil
}

// Next implements source.
func (r *nodeRows) Next() (arrow.RecordBatch, error) {
	batch, err, more := r.next()
	if !more {
		return nil, io.EOF
	}
	if err != nil {
		return nil, err
	}
	batch.Retain()
	return batch, nil
}

// Close implements source.
func (r *nodeRows) Close() { r.stop() }

// oneText is a result with a single row and a single text column.
type oneText struct {
	schema *arrow.Schema
	text   string
	done   bool
}

func newText(name, text string) source {
	return &oneText{schema: textSchema(name), text: text}
}

func textSchema(name string) *arrow.Schema {
	return arrow.NewSchema([]arrow.Field{{Name: name, Type: arrow.BinaryTypes.String, Nullable: true}}, nil)
}

// Schema implements source.
func (r *oneText) Schema() *arrow.Schema { return r.schema }

// Next implements source.
func (r *oneText) Next() (arrow.RecordBatch, error) {
	if r.done {
		return nil, io.EOF
	}
	r.done = true
	b := array.NewRecordBuilder(memory.DefaultAllocator, r.schema)
	defer b.Release()
	b.Field(0).(*array.StringBuilder).Append(r.text)
	return b.NewRecordBatch(), nil
}

// Reauthorize implements source.
func (r *oneText) Reauthorize() error { return nil }

// Close implements source.
func (r *oneText) Close() {}

// reader takes rows from a source in the portions that the client requests. Only end may be called from other
// goroutines.
type reader struct {
	source
	memory budget.Rows

	mu    sync.Mutex
	batch arrow.RecordBatch // nil: take the next one
	next  int64             // row in batch
	err   error             // why the source is closed; nil: it is open
}

// take returns up to most rows. The caller must release them.
func (r *reader) take(most int64) (arrow.RecordBatch, error) {
	defer r.memory.Busy()()
	r.mu.Lock()
	defer r.mu.Unlock()
	for r.err == nil && (r.batch == nil || r.next == r.batch.NumRows()) {
		if err := r.advance(); err != nil {
			r.close(err)
		}
	}
	if r.err != nil {
		return nil, r.err
	}
	if err := r.Reauthorize(); err != nil {
		return nil, err
	}

	end := r.next + min(most, r.batch.NumRows()-r.next)
	rows := r.batch.NewSlice(r.next, end)
	r.next = end
	return rows, nil
}

// advance reads the next batch, and accounts for it and its encoded copy.
func (r *reader) advance() error {
	r.release()
	batch, err := r.Next()
	if err != nil {
		return err
	}
	r.batch = batch
	bytes := 2 * schema.BatchBytes(batch)
	for _, column := range batch.Columns() {
		bytes += value.NestedMemory(column)
	}
	return r.memory.Hold(bytes)
}

func (r *reader) release() {
	if r.batch != nil {
		r.batch.Release()
	}
	r.batch = nil
	r.next = 0
}

// Close ends the statement that produces the rows.
func (r *reader) Close() { r.end(context.Canceled) }

// end frees the rows, after which take returns the reason. The statement's context must be canceled if take may be
// running.
func (r *reader) end(reason error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.close(reason)
}

func (r *reader) close(reason error) {
	if r.err == nil {
		r.err = reason
		r.release()
		r.source.Close()
		r.memory.Close()
	}
}

// cells encodes a batch's rows for the PostgreSQL protocol.
type cells struct {
	columns []arrow.Array
	values  []schema.AppendText
	row     int
}

// newCells returns a row encoder for a batch. The caller must release it.
func newCells(rows arrow.RecordBatch, formats []int16, style value.Style) (*cells, error) {
	c := &cells{}
	for i, column := range rows.Columns() {
		canonical, err := schema.ResultValues(memory.DefaultAllocator, column)
		if err != nil {
			c.release()
			return nil, fault.Errorf(fault.Unsupported, "column %q: %w", rows.ColumnName(i), err)
		}
		c.columns = append(c.columns, canonical)
		c.values = append(c.values, style.Cells(canonical, formatOf(formats, i)))
		if formatOf(formats, i) != value.TextFormat && isJSONB(rows.Schema().Field(i)) {
			c.values[i] = withJSONBVersion(c.values[i])
		}
	}
	return c, nil
}

func (c *cells) release() {
	for _, column := range c.columns {
		column.Release()
	}
}

// append appends the current row in DataRow layout: the column count, then the length-prefixed values.
func (c *cells) append(dst []byte) []byte {
	dst = binary.BigEndian.AppendUint16(dst, uint16(len(c.columns)))
	for i, column := range c.columns {
		dst = value.AppendCell(dst, column, c.values[i], c.row)
	}
	return dst
}

// Encode implements message: it is a DataRow.
func (c *cells) Encode(dst []byte) ([]byte, error) { return framed(dst, 'D', c.append) }

// framed writes a message: its type, its length, and its content.
func framed(dst []byte, kind byte, content func([]byte) []byte) ([]byte, error) {
	start := len(dst) + 1
	dst = content(append(dst, kind, 0, 0, 0, 0))
	size := len(dst) - start
	if size > math.MaxInt32 {
		return dst[:start-1], errorf(limitExceeded, "a row has %d bytes, which exceeds the protocol's limit", size)
	}
	binary.BigEndian.PutUint32(dst[start:], uint32(size))
	return dst, nil
}

// formatOf returns the format code (text or binary) for column or parameter i. A client sends no codes, one for all, or
// one each.
func formatOf(formats []int16, i int) int16 {
	switch {
	case len(formats) == 0:
		return value.TextFormat
	case i < len(formats):
		return formats[i]
	}
	return formats[0]
}

package client

import (
	"context"
	"iter"
	"sync/atomic"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/client/govalue"
)

// Rows is the result of a query. Read it once, with Batches or Structs, or else close it.
type Rows struct {
	source rowSource
	cancel context.CancelFunc
	isUsed atomic.Bool

	isCommitted bool // they are the result of a write, which no later error undoes
}

// rowSource is an rpc.Result or an rpc.PartReader.
type rowSource interface {
	Schema() *arrow.Schema
	Version() int64
	Recycle()
	Batches() iter.Seq2[arrow.RecordBatch, error]
}

// Schema returns the columns.
func (r *Rows) Schema() *arrow.Schema { return r.source.Schema() }

// Version returns the version of the table that is read. It is 0 unless the node's engine reads a single table.
func (r *Rows) Version() int64 { return r.source.Version() }

// Batches yields the rows as they arrive, and closes r. An error is the last element. A batch is valid until the next
// iteration, unless the caller retains it.
func (r *Rows) Batches() iter.Seq2[arrow.RecordBatch, error] {
	return func(yield func(arrow.RecordBatch, error) bool) {
		if r.isUsed.Swap(true) {
			yield(nil, fault.Errorf(fault.InvalidArgument, "the rows have been read or closed").
				WithHint("run the query again, or keep its rows"))
			return
		}
		defer r.cancel()
		for batch, err := range r.source.Batches() {
			if !yield(batch, public(err)) {
				return
			}
		}
	}
}

// Close cancels the query if rows are left. It may be called repeatedly, and concurrently with a read.
func (r *Rows) Close() {
	r.isUsed.Store(true)
	r.cancel()
}

// Structs is like Rows.Batches, but yields each row as a T, which the caller may keep. T is a struct, map[string]any,
// or the type of the only column. Each field needs a column; other columns are ignored.
func Structs[T any](rows *Rows) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		if err := decode(rows, yield); err != nil {
			yield(*new(T), rows.failure(err))
		}
	}
}

func decode[T any](rows *Rows, yield func(T, error) bool) error {
	defer rows.Close()
	decoder, err := govalue.NewDecoder[T](rows.Schema())
	if err != nil {
		return err
	}
	rows.source.Recycle() // the decoder copies all values
	for batch, err := range rows.Batches() {
		if err != nil {
			return err
		}
		if more, err := decoder.Decode(batch, yield); !more {
			return err
		}
	}
	return nil
}

// Select combines Query and Structs. Each range over its result runs the statement.
func Select[T any](ctx context.Context, q Querier, sql string, args ...any) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		rows, err := q.Query(ctx, sql, args...)
		if err != nil {
			yield(*new(T), err)
			return
		}
		Structs[T](rows)(yield)
	}
}

// SelectOne returns the only row of a statement. It fails with ErrNoRows if there is none, and with ErrInvalidArgument
// if there are more.
func SelectOne[T any](ctx context.Context, q Querier, sql string, args ...any) (T, error) {
	var none T
	rows, err := q.Query(ctx, sql, args...)
	if err != nil {
		return none, err
	}

	var found []T
	for row, err := range Structs[T](rows) {
		if err != nil {
			return none, err
		}
		if found = append(found, row); len(found) > 1 {
			return none, rows.failure(fault.Errorf(fault.InvalidArgument, "the result has more than one row").
				WithHint("add LIMIT 1, or call Select"))
		}
	}
	if found == nil {
		return none, ErrNoRows
	}
	return found[0], nil
}

// failure returns the error of a reader of the rows. It must not suggest that a committed write has changed nothing.
func (r *Rows) failure(err error) error {
	if r.isCommitted {
		err = fault.ResultLost(err)
	}
	return public(err)
}

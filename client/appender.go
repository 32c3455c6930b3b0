package client

import (
	"context"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/client/govalue"
)

// An Appender commits when its buffer reaches one of these limits.
const (
	appenderRows  = 1 << 16
	appenderBytes = 4 << 20
)

// Appender buffers structs, and appends them to a table in order. Like a bufio.Writer, it must be flushed at the end,
// and it is not safe for concurrent use. Several appenders may write to one table.
//
// Each flush is a call of Client.Append, so it outlasts the failure of a node. If it fails nevertheless, all later
// calls return its error, and Committed tells where to continue.
type Appender[T any] struct {
	ctx     context.Context
	session *session
	table   string
	encoder *govalue.Encoder[T]

	committed int64
	err       error
}

// NewAppender returns an appender for a table. Each field of T needs a column; other columns get their defaults. ctx
// applies to all flushes.
func NewAppender[T any](ctx context.Context, q Querier, table string) (*Appender[T], error) {
	s := q.base()
	info, err := s.rpc.Resolve(s.within(ctx), table)
	if err != nil {
		return nil, public(err)
	}
	if info.View != nil {
		return nil, fault.Errorf(fault.InvalidArgument, "%q is a view", info.Name).WithHint("append to its table")
	}
	encoder, err := govalue.NewEncoder[T](info.Schema.Schema().Arrow().Fields(), s.zone)
	if err != nil {
		return nil, public(err)
	}
	return &Appender[T]{ctx: ctx, session: s, table: info.Name, encoder: encoder}, nil
}

// Append copies a row into the buffer, and flushes it after 65,536 rows or 4 MiB. A row with a value that does not fit
// its column fails alone.
func (a *Appender[T]) Append(row T) error {
	if a.err != nil {
		return a.err
	}
	if err := a.encoder.Append(&row); err != nil {
		return a.reject(err)
	}
	if a.isFull() {
		return a.Flush()
	}
	return nil
}

// reject returns the error for a row. Such rows take room in the buffer too.
func (a *Appender[T]) reject(err error) error {
	if a.isFull() && a.Flush() != nil {
		return a.err
	}
	return public(err)
}

func (a *Appender[T]) isFull() bool {
	rows, bytes := a.encoder.Size()
	return rows >= appenderRows || bytes >= appenderBytes
}

// Flush commits the buffered rows, or none of them. In a transaction they become durable with its commit.
func (a *Appender[T]) Flush() error {
	if rows, _ := a.encoder.Size(); a.err == nil && rows > 0 {
		a.err = public(a.flush())
	}
	return a.err
}

func (a *Appender[T]) flush() error {
	batch, err := a.encoder.Take()
	if err != nil || batch.NumRows() == 0 {
		return err
	}
	if _, err := a.session.Append(a.ctx, a.table, batch); err != nil {
		return err
	}
	a.committed += batch.NumRows()
	return nil
}

// Committed returns how many rows have been flushed successfully.
func (a *Appender[T]) Committed() int64 { return a.committed }

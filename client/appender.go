package client

import (
	"context"
	"slices"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/schema"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/client/govalue"
	"github.com/tarnlake/tarn/internal/retry"
)

// An Appender commits when its buffer reaches one of these limits.
const (
	appenderRows  = 1 << 16
	appenderBytes = 4 << 20
)

// Appender buffers structs, and appends them to a table in order. Like a bufio.Writer, it must be flushed at the end,
// and it is not safe for concurrent use. Several appenders may write to one table. See also SharedAppender.
//
// Each flush is a call of Client.Append, so it waits for a node until the appender's context ends. If it fails, all
// later calls return its error, and Committed counts the rows before it. A flush also fails if the type of one of its
// columns has changed.
type Appender[T any] struct {
	ctx     context.Context
	session *session
	table   wire.TableInfo // as of NewAppender
	encoder *govalue.Encoder[T]

	committed int64
	err       error
}

// NewAppender returns an appender for a table. T is a struct, or a pointer to one. Each of its fields needs a column;
// other columns get their defaults. ctx applies to all flushes.
func NewAppender[T any](ctx context.Context, q Querier, table string) (*Appender[T], error) {
	a, err := newAppender[T](ctx, q.base(), table)
	if err == nil && a.session.tx != nil {
		a.session.tx.flushes = append(a.session.tx.flushes, a.Flush)
	}
	return a, err
}

func newAppender[T any](ctx context.Context, s *session, table string) (*Appender[T], error) {
	info, encoder, err := encoderFor[T](ctx, s, table)
	if err != nil {
		return nil, err
	}
	if err := checkColumns(info, encoder.Schema()); err != nil {
		return nil, err
	}
	return &Appender[T]{ctx: ctx, session: s, table: info, encoder: encoder}, nil
}

// checkColumns refuses a struct with which each flush would fail, or would store zeros as the ids of all rows.
func checkColumns(table wire.TableInfo, written *arrow.Schema) error {
	for _, c := range table.Schema.Fields {
		switch hasField := written.HasField(c.Name); {
		case hasField && c.Default.Identity == schema.GeneratedAlways:
			return fault.Errorf(fault.SchemaMismatch, "column %q is GENERATED ALWAYS, but has a field", c.Name).
				WithHint(`append a struct without that field, or give it the tag db:"-"`)
		case !hasField && !c.Nullable && !c.HasDefault():
			return fault.Errorf(fault.NotNullViolation, "column %q is NOT NULL, but has no field", c.Name)
		}
	}
	return nil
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

// Flush commits the buffered rows, or none of them. A transaction flushes its appenders before its commit.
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
	if err := a.checkTypes(batch.Schema()); err != nil {
		return err
	}
	if _, err := a.session.Append(a.ctx, a.table.Name, batch); err != nil {
		return err
	}
	a.committed += batch.NumRows()
	return nil
}

var lookupRetries = retry.Policy{Delay: 20 * time.Millisecond, MaxDelay: time.Second, Jitter: true}

// checkTypes fails if the table has changed since NewAppender. The node would accept the values, although they have
// been rounded to the old types.
func (a *Appender[T]) checkTypes(written *arrow.Schema) error {
	ctx, err := a.session.enter(a.ctx)
	if err != nil {
		return err
	}
	var current wire.TableInfo
	err = lookupRetries.Do(ctx, func() (again bool, err error) {
		current, err = a.session.rpc.Table(ctx, a.table.Name, expr.At{})
		return fault.IsCode(err, fault.Unavailable) && !a.session.rpc.IsClosed(), err
	})
	if err != nil {
		return err
	}

	columns := current.Schema.Schema()
	hasChanged := slices.ContainsFunc(written.Fields(), func(f arrow.Field) bool {
		i := columns.Index(f.Name)
		return i < 0 || !arrow.TypeEqual(columns.Fields[i].Type, f.Type)
	})
	if hasChanged || current.ID != a.table.ID {
		return fault.Errorf(fault.SchemaMismatch, "table %q has been replaced, or its columns changed", a.table.Name).
			WithHint("append the rows that are not committed with a new appender")
	}
	return nil
}

// Committed returns how many of the rows that Append has accepted were flushed successfully. After ErrOutcomeUnknown,
// the later ones may be stored too. In a transaction, they still depend on its commit.
func (a *Appender[T]) Committed() int64 { return a.committed }

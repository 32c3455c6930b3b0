package client

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/fault"
)

// SharedOptions are the options of NewSharedAppender.
type SharedOptions[T any] struct {
	// Interval is the time after which a buffered row is flushed; the default is a second.
	Interval time.Duration

	// OnReject receives each row that Append has accepted but that is not stored, with the values that were sent. After
	// ErrOutcomeUnknown, the row may be stored all the same. It is required, its calls are not concurrent, and it must
	// not call the appender.
	OnReject func(row T, err error)
}

// SharedAppender appends structs to a table for all goroutines of a service. It flushes after 65,536 rows, 4 MiB or its
// interval, and buffers at most two such batches; beyond that, Append waits.
//
// A row that the table refuses, as for a duplicate key, goes to OnReject, and its neighbors are stored. If a node
// fails, the flush continues at another one. Any other error, such as a dropped table or an exceeded quota, stops the
// appender: its buffered rows go to OnReject, and all later calls return that error.
type SharedAppender[T any] struct {
	options SharedOptions[T]
	timer   *time.Timer // runs while filling has rows

	flushing sync.Mutex // held during a flush; guards spare
	spare    *Appender[T]

	mu      sync.Mutex // guards the fields below
	filling *Appender[T]
	err     error // why no more rows are accepted
}

var errAppenderClosed = fault.Errorf(fault.InvalidArgument, "the appender is closed")

// NewSharedAppender returns an appender that the caller must close. T is as for NewAppender. ctx applies to all
// flushes, so it must outlast Close.
func NewSharedAppender[T any](
	ctx context.Context, c *Client, table string, options SharedOptions[T],
) (_ *SharedAppender[T], err error) {
	if options.OnReject == nil || options.Interval < 0 {
		return nil, fault.Errorf(fault.InvalidArgument, "OnReject must be set, and Interval must not be negative")
	}
	options.Interval = cmp.Or(options.Interval, time.Second)

	a := &SharedAppender[T]{options: options}
	a.filling, err = newAppender[T](ctx, &c.session, table)
	if err != nil {
		return nil, err
	}
	a.spare, err = newAppender[T](ctx, &c.session, table)
	if err != nil {
		return nil, err
	}
	a.timer = time.AfterFunc(time.Hour, func() { _ = a.Flush() }) // later calls return the error
	a.timer.Stop()
	return a, nil
}

// Append copies a row into the buffer. If it fails, as for a value that does not fit its column, the row was not
// accepted.
func (a *SharedAppender[T]) Append(row T) error {
	for {
		if isDone, err := a.tryAppend(&row); isDone {
			return err
		}
		a.flushIfFull()
	}
}

func (a *SharedAppender[T]) tryAppend(row *T) (isDone bool, _ error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.err != nil {
		return true, a.err
	}
	if a.filling.isFull() {
		return false, nil
	}
	if rows, _ := a.filling.encoder.Size(); rows == 0 {
		a.timer.Reset(a.options.Interval)
	}
	return true, public(a.filling.encoder.Append(row))
}

// flushIfFull flushes, unless another goroutine has made room meanwhile.
func (a *SharedAppender[T]) flushIfFull() {
	a.flushing.Lock()
	defer a.flushing.Unlock()
	a.mu.Lock()
	isFull := a.filling.isFull()
	a.mu.Unlock()
	if isFull {
		a.flush()
	}
}

// Flush returns when each row that was appended before is durable, or has gone to OnReject. It fails only if the
// appender has stopped. Concurrent calls share commits.
func (a *SharedAppender[T]) Flush() error {
	a.flushing.Lock()
	defer a.flushing.Unlock()
	a.flush()

	a.mu.Lock()
	defer a.mu.Unlock()
	if a.err == errAppenderClosed {
		return nil
	}
	return a.err
}

// Close flushes, and makes later appends fail. It may be called repeatedly.
func (a *SharedAppender[T]) Close() error {
	a.mu.Lock()
	a.err = cmp.Or[error](a.err, errAppenderClosed)
	a.mu.Unlock()
	return a.Flush()
}

// flush stores the buffer. The caller holds a.flushing.
func (a *SharedAppender[T]) flush() {
	batch, err := a.swap()
	if err == nil && batch.NumRows() == 0 {
		return
	}
	if err == nil {
		err = a.store(batch)
	}
	if err == nil {
		return
	}

	a.mu.Lock()
	a.err = public(err)
	a.mu.Unlock()
	if later, takeErr := a.swap(); takeErr == nil {
		a.reject(later, notSent(err))
	}
}

// notSent returns the error for rows that were not sent because of err.
func notSent(err error) error {
	if errors.Is(err, ErrOutcomeUnknown) {
		return fault.Errorf(fault.Unavailable, "the row was not sent, because an earlier flush has failed: %v", err)
	}
	return err
}

// swap exchanges the buffers, and returns the rows of the filled one. They are valid until the next call.
func (a *SharedAppender[T]) swap() (arrow.RecordBatch, error) {
	a.mu.Lock()
	a.timer.Stop()
	a.filling, a.spare = a.spare, a.filling
	a.mu.Unlock()
	return a.spare.encoder.Take()
}

// store commits or rejects each row of a batch, and returns an error that is not caused by a row.
func (a *SharedAppender[T]) store(batch arrow.RecordBatch) error {
	if err := a.spare.checkTypes(batch.Schema()); err != nil {
		a.reject(batch, err)
		return err
	}
	return a.bisect(batch)
}

// bisect is store, which halves a batch until the rows that the table refuses are alone.
func (a *SharedAppender[T]) bisect(batch arrow.RecordBatch) error {
	err := a.send(batch)
	switch {
	case err == nil:
		return nil
	case !a.isCausedByRow(batch, err):
		a.reject(batch, err)
		return err
	case batch.NumRows() == 1:
		a.reject(batch, err)
		return nil
	}

	middle := batch.NumRows() / 2
	second := batch.NewSlice(middle, batch.NumRows())
	if err := a.bisect(batch.NewSlice(0, middle)); err != nil {
		a.reject(second, notSent(err))
		return err
	}
	return a.bisect(second)
}

func (a *SharedAppender[T]) send(batch arrow.RecordBatch) error {
	_, err := a.spare.session.Append(a.spare.ctx, a.spare.table.Name, batch)
	return err
}

// isCausedByRow reports whether an append has failed because of its rows, so that fewer rows could succeed.
func (a *SharedAppender[T]) isCausedByRow(batch arrow.RecordBatch, err error) bool {
	switch fault.FromError(err).Code {
	case ErrKeyExists, ErrCheckViolation, ErrNotNullViolation, ErrBadInput, ErrLimitExceeded:
		return true
	case ErrSchemaMismatch, ErrInvalidArgument, ErrPermissionDenied: // a value or a row policy, or else the table
		return a.send(batch.NewSlice(0, 0)) == nil
	}
	return false
}

func (a *SharedAppender[T]) reject(batch arrow.RecordBatch, cause error) {
	rows, err := decodeBatch[T](batch)
	if err != nil { // a type of the caller can be written, but not read
		rows = make([]T, batch.NumRows())
		cause = fault.Errorf(fault.FromError(cause).Code, "%w; the row cannot be read back: %v", cause, err)
	}
	for _, row := range rows {
		a.options.OnReject(row, public(cause))
	}
}

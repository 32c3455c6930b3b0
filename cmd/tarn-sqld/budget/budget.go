// Package budget divides the memory of "tarn-sqld serve" among the users of its ports:
//
//	rows        a third: open results and uploads. The least recently read result of the user with the most gives way.
//	statements  an eighth: long statements while they are translated and run. They wait for their turn.
//	messages    an eighth: long messages from their first byte until they are answered. They wait too.
package budget

import (
	"context"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/share"
)

// Flag is the setting that raises the budget, for hints.
const Flag = "--memory-limit of tarn server or tarn-sqld serve"

// Budget is the memory of one process. It is safe for concurrent use.
type Budget struct {
	limit                      int64
	rows, statements, messages *share.Pool
}

// New returns the budget of a process whose memory limit is the given number of bytes.
func New(bytes int64) *Budget {
	rows := share.WithReserve(bytes / 3)
	rows.EvictOwn = true
	return &Budget{
		limit:      bytes,
		rows:       share.NewPool(rows),
		statements: share.NewPool(share.WithReserve(bytes / 8)),
		messages:   share.NewPool(share.WithReserve(bytes / 8)),
	}
}

// Limit returns the memory limit of the process, in bytes.
func (b *Budget) Limit() int64 { return b.limit }

// Message waits until a user has the memory to receive a message. The caller must close the lease. It must not hold
// the memory of a statement, for which the owners of other messages may be waiting.
func (b *Budget) Message(ctx context.Context, user string, bytes int64) (*share.Lease, error) {
	return b.messages.Wait(ctx, user, bytes)
}

// shortStatement is the memory that a statement may use without waiting, in bytes.
const shortStatement = 256 << 10

// Statement waits until a user has the memory for a statement. The caller must call release.
func (b *Budget) Statement(ctx context.Context, user string, bytes int64) (release func(), err error) {
	if bytes <= shortStatement {
		return func() {}, nil
	}
	lease, err := b.statements.Wait(ctx, user, bytes)
	if err != nil {
		return nil, err
	}
	return lease.Close, nil
}

// Rows is the memory of a result or an upload.
type Rows struct{ *share.Lease }

// Rows returns an empty lease, which the caller must close. evict must free the rows soon, and must not block.
func (b *Budget) Rows(user string, evict func(reason error)) Rows {
	return Rows{b.rows.Open(user, func() { evict(errEvicted) })}
}

// Hold sets the bytes of the rows, to which it adds the buffer of the call to the node. It fails with
// fault.LimitExceeded.
func (r Rows) Hold(bytes int64) error {
	if r.Set(rpc.SmallBufferBytes + bytes) {
		return nil
	}
	return fault.Errorf(fault.LimitExceeded,
		"tarn-sqld has no memory for %d MiB of rows: open results and uploads have used this user's share",
		1+bytes>>20).
		WithHint("close cursors, use smaller batches, or raise %s", Flag)
}

// errEvicted has the code of a cancellation, because an evicted write may have been committed.
var errEvicted = fault.Errorf(fault.Canceled,
	"the statement was canceled: other statements needed the memory of its unread rows").
	WithHint("read results without pauses, keep fewer cursors open, or raise %s", Flag)

package rpc

import (
	"context"
	"encoding/json"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/longlock"
	"github.com/tarnlake/tarn/internal/transport"
	"google.golang.org/grpc/metadata"
)

// Revocable returns a context for a server that passes results on to a user. A node ends a query after a revocation,
// but cannot take back the rows that the server has buffered. In this context, Result.Batches calls Result.Reauthorize
// before each batch.
func Revocable(ctx context.Context) context.Context {
	return metadata.AppendToOutgoingContext(ctx, transport.ReadsHeader, "1")
}

// authorization is the access with which a result was read.
type authorization struct {
	reads string // the value of transport.ReadsHeader

	mu      longlock.Mutex
	checked time.Time
}

// Reauthorize returns fault.PermissionDenied if the caller's access to the sources of a Revocable result has changed
// since the query began. It calls the node at most twice a second, and never for a token or certificate with the role
// admin. It is safe for concurrent use.
func (r *Result) Reauthorize() error {
	a := r.authorization
	if a == nil {
		return nil
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if time.Since(a.checked) < wire.ReadCheckInterval {
		return nil
	}

	var list wire.ReadList
	if err := json.Unmarshal([]byte(a.reads), &list); err != nil {
		return fault.Errorf(fault.Internal, "the node sent an invalid header %s: %w", transport.ReadsHeader, err)
	}
	now := time.Now()
	if len(list.Reads) > 0 {
		if err := Do(outside(r.ctx), r.c, wire.ActionCheckReads, list); err != nil {
			return r.readError(err)
		}
	}
	a.checked = now
	return nil
}

// reauthorizing returns a yield function that ends a range over batches when Reauthorize fails.
func (r *Result) reauthorizing(yield func(arrow.RecordBatch, error) bool) func(arrow.RecordBatch, error) bool {
	return func(batch arrow.RecordBatch, _ error) bool {
		if err := r.Reauthorize(); err != nil {
			yield(nil, err)
			return false
		}
		return yield(batch, nil)
	}
}

// authorization returns the access of a stream whose first message has arrived, or nil if it cannot be revoked.
func (r *rows) authorization(began time.Time) *authorization {
	header, _ := r.stream.Header() // version has reported an error
	for _, reads := range header.Get(transport.ReadsHeader) {
		return &authorization{reads: reads, checked: began}
	}
	return nil
}

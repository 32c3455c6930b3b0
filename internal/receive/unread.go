package receive

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/share"
	"github.com/tarnlake/tarn/internal/transport"
)

// gRPC keeps a call's last responses until the client reads them, even after the call has ended, and only closing the
// connection frees them. So responses that stay unread count toward their user's share, and an eviction closes their
// connection.

const (
	readTime    = time.Second // after the end of a call, until its unread responses count
	streamBytes = 4 << 10     // of gRPC's state for a call
)

var errUnread = fault.Errorf(fault.LimitExceeded,
	"the connection was closed, because its unread results held memory that other calls need")

// outbox tracks the responses of a call that gRPC has not written yet. It is safe for concurrent use.
type outbox struct {
	memory  *Memory
	caller  share.Caller
	bytes   atomic.Int64 // streamBytes more while the call runs
	emptied context.Context
	empty   context.CancelFunc
}

// newOutbox returns the outbox of a call, which the caller must close. It is nil, and tracks nothing, if the connection
// has no shares.
func (m *Memory) newOutbox(ctx context.Context) *outbox {
	caller := share.CallerOf(ctx)
	if caller.Conn == nil {
		return nil
	}
	o := &outbox{memory: m, caller: caller}
	o.emptied, o.empty = context.WithCancel(caller.Conn.Context())
	o.add(streamBytes)
	return o
}

func (o *outbox) add(bytes int64) {
	if o.bytes.Add(bytes) == 0 {
		o.empty()
	}
}

// track returns a response in serialized form, and counts its memory until gRPC has written it.
func (o *outbox) track(response any) (any, error) {
	if o == nil {
		return response, nil
	}
	encoded, err := transport.Encode(response)
	if err != nil {
		return nil, err
	}

	size := int64(encoded.Data.Len() + encoded.Pinned)
	o.add(size)
	return encoded.WhenWritten(func() { o.add(-size) }), nil
}

// close notes the end of the call.
func (o *outbox) close() {
	if o == nil {
		return
	}
	o.add(-streamBytes)
	late := time.AfterFunc(readTime, func() {
		lease := o.memory.unread.Open(o.caller.User, func() { o.caller.Conn.End(errUnread) })
		context.AfterFunc(o.emptied, lease.Close)
		if !lease.Set(streamBytes+o.bytes.Load()) && o.emptied.Err() == nil {
			o.caller.Conn.End(errUnread)
		}
	})
	context.AfterFunc(o.emptied, func() { late.Stop() })
}

package group

import (
	"bytes"
	"context"
	"errors"

	"github.com/RoaringBitmap/roaring/v2"
	"github.com/apache/arrow-go/v18/arrow/ipc"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/write/conform"
	"github.com/tarnlake/tarn/daemon/write/owner"
	"github.com/tarnlake/tarn/index"
	"github.com/tarnlake/tarn/internal/schema"
)

// ForwardTag begins the messages for Queue.Receive.
const ForwardTag = 'T'

// Commit adds a request to a group commit of t, and waits for its answer. A request that could conflict with the
// commits of other nodes goes to the table's owner. After a cancellation, Commit may return while the group commit
// still reads the batch; inUse, if not nil, is closed when that use ends.
func (g *Queue) Commit(
	ctx context.Context, t *catalog.Snapshot, r *Request,
) (_ wire.Receipt, inUse <-chan struct{}, _ error) {
	r.Batch = conform.WithoutDirectoryColumns(t, r.Batch)
	if r.Statement != nil {
		r.release = func() {} // its load holds the memory
	}
	if now, err := g.catalog.View().TableByID(t.ID); err == nil {
		r.since = now.Version
	}
	mayConflict := t.Options.HasKeys() || r.Statement != nil
	mayForward := mayConflict && r.ID.Producer != "" && g.committer.Forwarder.RemoteOwner(t.ID) != ""
	if !mayForward || conform.Validate(r.Batch) != nil { // submit reports what is wrong with invalid rows
		return g.submit(ctx, t, r)
	}

	if g.catalog.View().Protocol() >= 2 { // an older owner would refuse the member
		r.tableName = t.Name
	}
	receipt, err := owner.Commit(ctx, g.committer.Forwarder, owner.Change[wire.Receipt]{
		Table:  t.ID,
		Tag:    ForwardTag,
		Bytes:  r.encodedBytes(),
		Delay:  t.Options.FlushInterval,
		Encode: func() (any, []byte, error) { return encodeRequest(t.ID, r) },
		CommitHere: func() (receipt wire.Receipt, err error) {
			receipt, inUse, err = g.submit(ctx, t, r)
			return receipt, err
		},
		IsAtomic:     true,
		IsIdempotent: true, // by its producer
	})
	return receipt, inUse, err
}

// errDeclined makes the sender commit a request by itself.
var errDeclined = fault.Errorf(fault.Unavailable, "the owner of the table cannot commit the change")

// Receive commits a request that another node has authorized and forwarded, and returns the answer; see owner.Receive.
func (g *Queue) Receive(ctx context.Context, message []byte) ([]byte, error) {
	return owner.Receive(message, func(header *forwardedRequest, rows []byte) (wire.Receipt, error) {
		r, err := decodeRequest(header, rows)
		if err != nil {
			return wire.Receipt{}, errDeclined
		}
		t, err := g.catalog.View().TableByID(header.Table)
		if err != nil { // this node may lag behind
			return wire.Receipt{}, errDeclined
		}
		r.tableName = header.Name
		receipt, _, err := g.submit(ctx, t, r)
		return receipt, err
	})
}

// forwardedRequest is the header of a request on its way to the owner of its table. The body has its rows, as an Arrow
// IPC stream.
type forwardedRequest struct {
	Table     catalog.TableID                        `json:"table"`
	Name      string                                 `json:"name,omitempty"`
	Mode      string                                 `json:"mode,omitempty"`
	ID        wire.BatchID                           `json:"id"`
	Since     catalog.Version                        `json:"since"`
	By        []audit.Caller                         `json:"by,omitempty"`
	Statement *Statement                             `json:"statement,omitempty"`
	Deleted   map[catalog.SegmentID]index.RowNumbers `json:"deleted,omitempty"`
	Restarts  wire.Restarts                          `json:"restarts,omitempty"`
}

// deleted returns the rows that a statement deletes, or nil.
func (r *Request) deleted() map[catalog.SegmentID]*roaring.Bitmap {
	if r.Statement == nil {
		return nil
	}
	return r.Statement.Deleted
}

// encodedBytes returns the size of a request's buffers and bitmaps.
func (r *Request) encodedBytes() int64 {
	size := int64(0)
	for _, col := range r.Batch.Columns() {
		size += int64(col.Data().SizeInBytes())
	}
	for _, rows := range r.deleted() {
		size += int64(rows.GetSizeInBytes())
	}
	return size
}

func encodeRequest(table catalog.TableID, r *Request) (_ *forwardedRequest, rows []byte, err error) {
	var stream bytes.Buffer
	w := ipc.NewWriter(&stream, ipc.WithSchema(r.Batch.Schema()))
	if err := errors.Join(w.Write(r.Batch), w.Close()); err != nil {
		return nil, nil, err
	}

	deleted := map[catalog.SegmentID]index.RowNumbers{}
	for id, bitmap := range r.deleted() {
		deleted[id], err = bitmap.ToBytes()
		if err != nil {
			return nil, nil, err
		}
	}
	return &forwardedRequest{
		Name:      r.tableName,
		Table:     table,
		Mode:      r.Mode,
		ID:        r.ID,
		Since:     r.since,
		By:        r.By,
		Statement: r.Statement,
		Deleted:   deleted,
		Restarts:  r.Restarts,
	}, stream.Bytes(), nil
}

func decodeRequest(f *forwardedRequest, rows []byte) (*Request, error) {
	schema.RegisterTypes()
	stream, err := ipc.NewReader(bytes.NewReader(rows), ipc.WithAllocator(wire.NewBudget(4*owner.MaxForwardedBytes)))
	if err != nil {
		return nil, err
	}

	deleted := map[catalog.SegmentID]*roaring.Bitmap{}
	for id, numbers := range f.Deleted {
		deleted[id], err = numbers.Bitmap()
		if err != nil {
			return nil, err
		}
	}
	if f.Statement != nil {
		f.Statement.Deleted = deleted
	}
	batch, err := stream.Read()
	return &Request{
		Mode:      f.Mode,
		Batch:     batch,
		ID:        f.ID,
		since:     f.Since,
		By:        f.By,
		Restarts:  f.Restarts,
		Statement: f.Statement,
	}, err
}

package ingest

import (
	"bytes"
	"context"
	"errors"

	"github.com/RoaringBitmap/roaring/v2"
	"github.com/apache/arrow-go/v18/arrow/ipc"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/schema"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/write/conform"
	"github.com/tarnlake/tarn/daemon/write/owner"
	"github.com/tarnlake/tarn/index"
)

// ForwardTag begins the messages for Ingester.Receive.
const ForwardTag = 'T'

// Forwarder returns the node's forwarder, which all features share.
func (g *Ingester) Forwarder() *owner.Forwarder { return g.forwarder }

// route is submit on the table's owner, for a request that could conflict with the commits of other nodes.
func (g *Ingester) route(
	ctx context.Context, t *catalog.Snapshot, r *request,
) (_ wire.Receipt, inUse <-chan struct{}, _ error) {
	if now, err := g.Catalog.View().TableByID(t.ID); err == nil {
		r.since = now.Version
	}
	mayConflict := len(t.Options.PrimaryKey) > 0 || r.statement != nil
	mayForward := mayConflict && r.id.Producer != "" && g.forwarder.RemoteOwner(t.ID) != ""
	if !mayForward || conform.Validate(r.batch) != nil { // submit reports what is wrong with invalid rows
		return g.submit(ctx, t, r)
	}

	if g.Catalog.View().Protocol() >= 2 { // an older owner would refuse the member
		r.tableName = t.Name
	}
	receipt, err := owner.Commit(ctx, g.forwarder, owner.Change[wire.Receipt]{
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
func (g *Ingester) Receive(ctx context.Context, message []byte) ([]byte, error) {
	return owner.Receive(message, func(header *forwardedRequest, rows []byte) (wire.Receipt, error) {
		r, err := decodeRequest(header, rows)
		if err != nil {
			return wire.Receipt{}, errDeclined
		}
		t, err := g.Catalog.View().TableByID(header.Table)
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
	Statement *statement                             `json:"statement,omitempty"`
	Deleted   map[catalog.SegmentID]index.RowNumbers `json:"deleted,omitempty"`
	Restarts  wire.Restarts                          `json:"restarts,omitempty"`
}

// deleted returns the rows that a statement deletes, or nil.
func (r *request) deleted() map[catalog.SegmentID]*roaring.Bitmap {
	if r.statement == nil {
		return nil
	}
	return r.statement.deleted
}

// encodedBytes returns the size of a request's buffers and bitmaps.
func (r *request) encodedBytes() int64 {
	size := int64(0)
	for _, col := range r.batch.Columns() {
		size += int64(col.Data().SizeInBytes())
	}
	for _, rows := range r.deleted() {
		size += int64(rows.GetSizeInBytes())
	}
	return size
}

func encodeRequest(table catalog.TableID, r *request) (_ *forwardedRequest, rows []byte, err error) {
	var stream bytes.Buffer
	w := ipc.NewWriter(&stream, ipc.WithSchema(r.batch.Schema()))
	if err := errors.Join(w.Write(r.batch), w.Close()); err != nil {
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
		Mode:      r.mode,
		ID:        r.id,
		Since:     r.since,
		By:        r.by,
		Statement: r.statement,
		Deleted:   deleted,
		Restarts:  r.restarts,
	}, stream.Bytes(), nil
}

func decodeRequest(f *forwardedRequest, rows []byte) (*request, error) {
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
		f.Statement.deleted = deleted
	}
	batch, err := stream.Read()
	return &request{
		mode:      f.Mode,
		batch:     batch,
		id:        f.ID,
		since:     f.Since,
		by:        f.By,
		restarts:  f.Restarts,
		statement: f.Statement,
	}, err
}

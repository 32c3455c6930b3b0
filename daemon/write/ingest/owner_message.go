package ingest

import (
	"bytes"
	"encoding/json"
	"errors"

	"github.com/RoaringBitmap/roaring/v2"
	"github.com/apache/arrow-go/v18/arrow/ipc"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/schema"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/index"
)

// forwardedRequest is a request on its way to the owner of its table.
type forwardedRequest struct {
	Table     catalog.TableID                        `json:"table"`
	Mode      string                                 `json:"mode,omitempty"`
	ID        wire.BatchID                           `json:"id"`
	Since     catalog.Version                        `json:"since"`
	By        []audit.Caller                         `json:"by,omitempty"`
	Rows      []byte                                 `json:"rows"` // an Arrow IPC stream
	Statement *statement                             `json:"statement,omitempty"`
	Deleted   map[catalog.SegmentID]index.RowNumbers `json:"deleted,omitempty"`
	Restarts  wire.Restarts                          `json:"restarts,omitempty"`
}

// forwardedAnswer carries the owner's error in the message, so that it cannot be mistaken for a network error.
type forwardedAnswer struct {
	Receipt wire.Receipt `json:"receipt"`
	Err     *fault.Error `json:"error,omitempty"`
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

func encodeRequest(table catalog.TableID, r *request) (_ []byte, err error) {
	var stream bytes.Buffer
	w := ipc.NewWriter(&stream, ipc.WithSchema(r.batch.Schema()))
	if err := errors.Join(w.Write(r.batch), w.Close()); err != nil {
		return nil, err
	}

	deleted := map[catalog.SegmentID]index.RowNumbers{}
	for id, rows := range r.deleted() {
		deleted[id], err = rows.ToBytes()
		if err != nil {
			return nil, err
		}
	}
	return json.Marshal(forwardedRequest{
		Table:     table,
		Mode:      r.mode,
		ID:        r.id,
		Since:     r.since,
		By:        r.by,
		Rows:      stream.Bytes(),
		Statement: r.statement,
		Deleted:   deleted,
		Restarts:  r.restarts,
	})
}

func decodeRequest(change []byte) (catalog.TableID, *request, error) {
	var f forwardedRequest
	if err := json.Unmarshal(change, &f); err != nil {
		return 0, nil, err
	}
	schema.RegisterTypes()
	stream, err := ipc.NewReader(bytes.NewReader(f.Rows), ipc.WithAllocator(wire.NewBudget(4*maxForwardedBytes)))
	if err != nil {
		return 0, nil, err
	}

	deleted := map[catalog.SegmentID]*roaring.Bitmap{}
	for id, rows := range f.Deleted {
		deleted[id], err = rows.Bitmap()
		if err != nil {
			return 0, nil, err
		}
	}
	if f.Statement != nil {
		f.Statement.deleted = deleted
	}
	batch, err := stream.Read()
	return f.Table, &request{
		mode:      f.Mode,
		batch:     batch,
		id:        f.ID,
		since:     f.Since,
		by:        f.By,
		restarts:  f.Restarts,
		statement: f.Statement,
	}, err
}

func encodeAnswer(receipt wire.Receipt, err error) ([]byte, error) {
	if err != nil {
		return json.Marshal(forwardedAnswer{Err: fault.FromError(err)})
	}
	return json.Marshal(forwardedAnswer{Receipt: receipt})
}

func decodeAnswer(answer []byte) (wire.Receipt, error) {
	var a forwardedAnswer
	if json.Unmarshal(answer, &a) != nil {
		return wire.Receipt{}, errOutcomeUnknown
	}
	if a.Err != nil {
		return wire.Receipt{}, a.Err
	}
	return a.Receipt, nil
}

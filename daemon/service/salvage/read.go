package salvage

import (
	"cmp"
	"context"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/storage/deletion"
	"github.com/tarnlake/tarn/daemon/storage/shards"
	"github.com/tarnlake/tarn/daemon/write/ingest"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/index"
	"github.com/tarnlake/tarn/internal/schema"
)

// reader reads segments that are in no placement group, from the disks on which a recovery found them.
type reader struct {
	shards  *shards.Store
	view    *catalog.State
	stripes map[catalog.SegmentID]*catalog.LaterStripe // by segment
	names   map[int32]string                           // column names by field id
	deleted deletion.Files
}

func newReader(
	store *shards.Store, view *catalog.State, stripes []catalog.LaterStripe, names map[int32]string,
) *reader {
	r := &reader{shards: store, view: view, stripes: map[catalog.SegmentID]*catalog.LaterStripe{}, names: names}
	r.deleted.Open = r.open
	for i, st := range stripes {
		for _, m := range st.Data {
			r.stripes[m.Segment] = &stripes[i]
		}
	}
	return r
}

// open returns a reader that keeps no file open.
func (r *reader) open(_ context.Context, seg *catalog.Segment) (*format.Reader, error) {
	first, err := r.openFile(seg)
	if err != nil {
		return nil, err
	}
	f := shards.Share(first, func() (*shards.Segment, error) { return r.openFile(seg) })
	defer f.Release()
	return shards.OpenReader(r.shards.Keys, seg.ID, f, f.Size())
}

func (r *reader) openFile(seg *catalog.Segment) (*shards.Segment, error) {
	f, err := r.shards.OpenAt(r.view, r.stripes[seg.ID].Locate(seg.ID), nil)
	if err != nil {
		return nil, fault.Errorf(fault.Unavailable, "segment %s: %w", seg.ID, err).
			WithHint("attach the disks that the recovery had: tarn disk list")
	}
	return f, nil
}

// each calls use with the live rows of a segment, as far as their loads are wanted. The id 0 stands for no load.
func (r *reader) each(
	ctx context.Context, later catalog.LaterSegment, wanted func(load int64) bool, use func(arrow.RecordBatch) error,
) error {
	seg := &catalog.Segment{ID: later.ID, Rows: later.Rows, Deleted: later.Deleted}
	file, err := r.open(ctx, seg)
	if err != nil {
		return err
	}
	deleted, err := r.deleted.Rows(ctx, seg)
	if err != nil {
		return err
	}

	for block := range file.Blocks() {
		rows, err := liveRows(ctx, file, block, deleted)
		if err != nil {
			return err
		}
		rows, err = wantedRows(ctx, file, block, rows, wanted)
		if err != nil {
			return err
		}
		batch, err := r.batch(ctx, file, block, rows)
		if err != nil {
			return err
		}
		if err := use(batch); err != nil {
			return err
		}
	}
	return nil
}

// liveRows returns the rows of a block that are not deleted, in the order of their arrival, so that the last row with a
// key wins.
func liveRows(ctx context.Context, file *format.Reader, block int, deleted index.RowNumbers) ([]int32, error) {
	var live index.Mask
	live.First(file.BlockRows(block))
	if deleted != nil {
		if _, err := deleted.Remove(block, &live); err != nil {
			return nil, err
		}
	}
	rows := live.Rows()
	if !file.Has(catalog.ArrivalField) {
		return rows, nil
	}

	cols, err := file.ReadBlock(ctx, memory.DefaultAllocator, block, []int32{catalog.ArrivalField})
	if err != nil {
		return nil, err
	}
	arrival := cols[0].(*array.Int64).Int64Values()
	slices.SortFunc(rows, func(a, b int32) int { return cmp.Compare(arrival[a], arrival[b]) })
	return rows, nil
}

// wantedRows removes from rows of a block those whose load is not wanted.
func wantedRows(
	ctx context.Context, file *format.Reader, block int, rows []int32, wanted func(load int64) bool,
) ([]int32, error) {
	ids := make([]int64, file.BlockRows(block))
	if file.Has(mvcc.LoadField) {
		cols, err := file.ReadBlock(ctx, memory.DefaultAllocator, block, []int32{mvcc.LoadField})
		if err != nil {
			return nil, err
		}
		ids = ingest.LoadIDs(cols[0])
	}
	return slices.DeleteFunc(rows, func(row int32) bool { return !wanted(ids[row]) }), nil
}

// batch reads some rows of a block, with the column names of the target table.
func (r *reader) batch(ctx context.Context, file *format.Reader, block int, rows []int32) (arrow.RecordBatch, error) {
	var ids []int32
	var fields []arrow.Field
	for _, f := range file.Schema().Fields {
		if name, kept := r.names[f.ID]; kept {
			ids = append(ids, f.ID)
			fields = append(fields, arrow.Field{Name: name, Type: f.Type, Nullable: true})
		}
	}

	cols, err := file.ReadBlock(ctx, memory.DefaultAllocator, block, ids)
	if err != nil {
		return nil, err
	}
	for i := range cols {
		cols[i], err = schema.Take(memory.DefaultAllocator, cols[i], rows)
		if err != nil {
			return nil, err
		}
	}
	return array.NewRecordBatch(arrow.NewSchema(fields, nil), cols, int64(len(rows))), nil
}

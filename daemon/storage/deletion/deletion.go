// Package deletion reads and writes deletion files, which list the deleted rows of segments. For example, after
//
//	DELETE FROM orders WHERE country = 'DE'
//
// one new file has a bitmap for each affected segment: a [Delta] to an earlier file. The catalog refers to the file
// until no version needs it (see catalog.Deleted).
//
// A deletion file is a segment of four columns, so it is stored, verified and repaired like any segment.
package deletion

import (
	"context"
	"errors"
	"io"
	"maps"
	"slices"
	"strconv"

	"github.com/RoaringBitmap/roaring/v2"
	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/index"
	"github.com/tarnlake/tarn/internal/compat"
	"github.com/tarnlake/tarn/internal/schema"
)

// Property is the segment property that marks a deletion file. Its value is the format version.
const Property = "deleted_rows"

// RowID returns the id of a row in one version of a table. segment is the position of its segment in
// catalog.Snapshot.Segments.
func RowID(segment int, row uint32) int64 { return int64(segment)<<32 | int64(row) }

// PlaceOf splits a RowID into the segment position and the row number.
func PlaceOf(id int64) (segment int, row uint32) { return int(id >> 32), uint32(id) }

// columns is the schema of a deletion file, whose rows are ordered by segment. The last two are optional.
var columns = &schema.Schema{ID: 1, Fields: []schema.Field{
	{ID: 1, Name: "segment", Type: arrow.PrimitiveTypes.Uint64},
	{ID: 2, Name: "rows", Type: arrow.BinaryTypes.Binary},
	{ID: 3, Name: "base", Type: arrow.PrimitiveTypes.Uint64},
	{ID: 4, Name: "base_rows", Type: arrow.PrimitiveTypes.Int64},
}}

// Write writes a deletion file that lists the deleted rows for segments of one table.
func Write(to io.Writer, id catalog.SegmentID, table catalog.TableID, deleted map[catalog.SegmentID]Delta) error {
	info := format.Info{
		Segment:    id.String(),
		Table:      strconv.FormatInt(int64(table), 10),
		Properties: map[string]string{Property: strconv.Itoa(compat.DeletionFile.Version)},
	}
	w, err := format.NewWriter(to, columns, info, format.Options{})
	if err != nil {
		return err
	}

	b := array.NewRecordBuilder(memory.DefaultAllocator, columns.Arrow())
	defer b.Release()
	for _, segment := range slices.Sorted(maps.Keys(deleted)) {
		b.Field(0).(*array.Uint64Builder).Append(uint64(segment))
		b.Field(1).(*array.BinaryBuilder).Append(deleted[segment].Rows)
		b.Field(2).(*array.Uint64Builder).Append(uint64(deleted[segment].Base))
		b.Field(3).(*array.Int64Builder).Append(deleted[segment].BaseRows)
	}
	if err := w.Write(b.NewRecordBatch()); err != nil {
		return err
	}
	_, err = w.Close()
	return err
}

// Files reads deletion files. It caches them, so it should not outlive a query. It is not safe for concurrent use.
type Files struct {
	Open func(context.Context, *catalog.Segment) (*format.Reader, error)

	read map[catalog.SegmentID]openFile
}

type openFile struct {
	deletionFile
	reader *format.Reader
}

// deletionFile is a deletion file loaded into memory. It is immutable, because queries share it through the segment
// cache.
type deletionFile map[catalog.SegmentID]parsedDelta

// parsedDelta is a parsed Delta.
type parsedDelta struct {
	Delta
	bitmap *roaring.Bitmap // shares the memory of Rows
	count  int64
	err    error // the bitmap is malformed, which fails only the reads of its own segment
}

// Rows returns a segment's deleted rows, or nil; callers must not modify them. If seg.Except names another table
// version's entry for the segment, the rows that are live in that version count as deleted, too. The error is
// fault.Corrupt if a deletion file does not match the catalog.
func (f *Files) Rows(ctx context.Context, seg *catalog.Segment) (index.RowNumbers, error) {
	deleted, err := f.deletedRows(ctx, seg)
	if err != nil || seg.Except == nil {
		return deleted, err
	}
	elsewhere, err := f.deletedRows(ctx, seg.Except)
	if err != nil {
		return nil, err
	}
	return elsewhere.Without(deleted, seg.Rows)
}

// deletedRows returns the union of a segment's chain. It is cached with the newest file.
func (f *Files) deletedRows(ctx context.Context, seg *catalog.Segment) (index.RowNumbers, error) {
	chain, err := f.Chain(ctx, seg)
	if err != nil || len(chain) == 0 {
		return nil, err
	}
	if len(chain) == 1 {
		return chain[0].Rows, nil
	}

	newest := f.read[seg.DeletedFile()].reader
	return format.Derived(newest, uint64(seg.ID), func() (index.RowNumbers, int, error) {
		all, err := union(seg, chain, roaring.New(), seg.Deleted.Rows)
		return all, cap(all), err
	})
}

func (f *Files) load(ctx context.Context, id catalog.SegmentID) (deletionFile, error) {
	if known, ok := f.read[id]; ok {
		return known.deletionFile, nil
	}

	r, err := f.Open(ctx, &catalog.Segment{ID: id})
	if err != nil {
		return nil, err
	}
	out, err := format.Derived(r, 0, func() (deletionFile, int, error) { // no segment has id 0
		out, err := readDeletionFile(ctx, r)
		return out, out.bytes(), err
	})
	if errors.Is(err, compat.ErrNewer) {
		return nil, compat.In("file "+id.String(), err)
	}
	if err != nil {
		return nil, fault.Errorf(fault.Corrupt, "file %s: %w", id, err)
	}
	if f.read == nil {
		f.read = map[catalog.SegmentID]openFile{}
	}
	f.read[id] = openFile{out, r}
	return out, nil
}

func readDeletionFile(ctx context.Context, r *format.Reader) (deletionFile, error) {
	version, _ := strconv.Atoi(r.Info().Properties[Property]) // 0 for another kind of segment, which lacks the columns
	if err := compat.DeletionFile.Check(version); err != nil {
		return nil, err
	}

	out := deletionFile{}
	isOmitted := func(id int32) bool { return id > 2 && !r.Has(id) } // the last two columns are optional
	fields := slices.DeleteFunc([]int32{1, 2, 3, 4}, isOmitted)
	for b := range r.Blocks() {
		block, err := r.ReadBlock(ctx, memory.DefaultAllocator, b, fields)
		if err != nil {
			return nil, err
		}
		for i, segment := range block[0].(*array.Uint64).Uint64Values() {
			d := Delta{Rows: block[1].(*array.Binary).Value(i)}
			if len(block) == len(columns.Fields) {
				d.Base = catalog.SegmentID(block[2].(*array.Uint64).Value(i))
				d.BaseRows = block[3].(*array.Int64).Value(i)
			}
			out[catalog.SegmentID(segment)] = parseDelta(d)
		}
	}
	return out, nil
}

func parseDelta(d Delta) parsedDelta {
	e := parsedDelta{Delta: d, bitmap: roaring.New()}
	e.count, e.err = d.Rows.Count()
	if e.err != nil {
		return e
	}
	_, e.err = e.bitmap.FromBuffer(d.Rows)
	if e.err != nil {
		e.bitmap.Clear()
	}
	return e
}

// bytes estimates the memory of the file.
func (f deletionFile) bytes() (n int) {
	const perEntry, perContainer = 256, 64
	for _, e := range f {
		n += perEntry + len(e.Rows) + perContainer*int(e.bitmap.Stats().Containers)
	}
	return n
}

// Total is the number of a segment's deleted rows in a deletion file and its bases.
type Total struct {
	Rows int64
	Base catalog.SegmentID // see Delta
}

// Count returns the total of each segment in a deletion file. is reports whether r is a deletion file.
func Count(ctx context.Context, r *format.Reader) (totals map[catalog.SegmentID]Total, is bool, err error) {
	if r.Info().Properties[Property] == "" {
		return nil, false, nil
	}
	f, err := readDeletionFile(ctx, r)
	if err != nil {
		return nil, true, err
	}
	totals = map[catalog.SegmentID]Total{}
	for segment, e := range f {
		if e.err != nil {
			return nil, true, e.err
		}
		totals[segment] = Total{e.BaseRows + e.count, e.Base}
	}
	return totals, true, nil
}

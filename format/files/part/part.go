package part

import (
	"context"
	"iter"
	"sync"
	"sync/atomic"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/schema"
)

// Format is a file format. Its value is the extension of its files.
type Format string

// The formats. Arrow is the IPC file format, also called Feather 2.
const (
	Parquet Format = "parquet"
	CSV     Format = "csv"
	NDJSON  Format = "ndjson"
	Arrow   Format = "arrow"
)

// Formats returns all formats.
func Formats() []Format { return []Format{Parquet, CSV, NDJSON, Arrow} }

func (f Format) isText() bool { return f == CSV || f == NDJSON }

// Lake is the cluster API that rendering a segment as a file needs; *rpc.Client implements it. It must be safe for
// concurrent use.
type Lake interface {
	// Layout returns a segment's row counts and value sizes per block.
	Layout(ctx context.Context, req wire.GetLayout) (wire.Layout, error)

	// Scan runs q. A batch is valid until the next iteration, unless it is retained. It may have the types that
	// transport.Decoding in ctx allows.
	Scan(ctx context.Context, q *expr.Query) iter.Seq2[arrow.RecordBatch, error]
}

// Part is a segment as of one table version, including that version's deletions and columns.
type Part struct {
	Key     string // the result of Namer.Name
	Table   string
	Segment wire.Segment

	// At returns a table version in which the segment has these rows and columns. It is called for each request.
	At func(context.Context) expr.At

	Stored int // see expr.Query.Stored

	Restriction string // from the listing that has the segment; see wire.TableInfo.Restriction

	// Following, if set, returns up to n parts that are listed after this one, with the same columns, and a table
	// version that has them all. Small files are then fetched in batches.
	Following func(n int) ([]Part, expr.At)
}

// Empty returns a segment without rows. Its files expose the schema of an empty table.
func Empty() wire.Segment {
	return wire.Segment{ID: emptyID, Bounds: &schema.FileBounds{}, Text: &schema.TextSize{}}
}

const emptyID = "empty"

// AddedOrEmpty returns the segments that changes add to a table's files. A table without segments gets Empty, because
// engines treat a glob without matches as an error.
func AddedOrEmpty(changes wire.TableChanges) []wire.Segment {
	if changes.Table.Segments > 0 {
		return changes.Added
	}
	empty := Empty()
	empty.Committed = changes.Table.Committed
	return []wire.Segment{empty}
}

// FilesOf returns a function that gives the file renderer for these columns in a format. Each renderer is created on
// first use.
func FilesOf(columns wire.SchemaInfo) func(Format) (*Files, error) {
	all := map[Format]func() (*Files, error){}
	for _, f := range Formats() {
		all[f] = sync.OnceValues(func() (*Files, error) { return NewFiles(f, columns.Schema()) })
	}
	return func(f Format) (*Files, error) { return all[f]() }
}

// Files renders a table's segments as files in one format. It is safe for concurrent use.
type Files struct {
	format  Format
	columns *arrow.Schema
	fileEncoding

	// In a file without gaps between its columns, the kernel's read-ahead reaches columns that no query needs. Such
	// files have their own predictor, or each would cause these columns to be rendered in the next large files.
	withGaps, withoutGaps projectionPredictor

	batches batchPredictor
}

func newFiles(format Format, s *schema.Schema) *Files {
	return &Files{
		format:      format,
		columns:     s.Arrow(),
		withGaps:    projectionPredictor{expires: make([]atomic.Int64, len(s.Fields))},
		withoutGaps: projectionPredictor{expires: make([]atomic.Int64, len(s.Fields))},
	}
}

// fileEncoding renders segments in one file format: Parquet, Arrow, or text (CSV and NDJSON).
type fileEncoding interface {
	// size returns the file size for a segment, if it can be computed from the catalog.
	size(wire.Segment) (size int64, known bool)

	// plan computes the offset of each piece of a file.
	plan(wire.Segment, wire.Layout) (*filePlan, error)
}

// NewFiles returns a renderer that presents a table's segments as files in one format. It fails with fault.Unsupported
// if the format cannot represent a column type in schema s.
func NewFiles(format Format, s *schema.Schema) (*Files, error) {
	f := newFiles(format, s)
	var err error
	switch format {
	case Parquet:
		f.fileEncoding, err = newParquetFiles(f.columns, nil)
	case Arrow:
		f.fileEncoding, err = newArrowFiles(f.columns)
	case CSV, NDJSON:
		f.fileEncoding = newTextFiles(format, f.columns)
	default:
		err = fault.Errorf(fault.InvalidArgument, "unknown file format %q", format)
	}
	if err != nil {
		return nil, err
	}
	return f, nil
}

// NewIcebergFiles returns a Parquet renderer whose row groups are in order and without gaps. ids, if not nil, lists the
// field ids of all columns and their nested fields, elements, keys and values, in preorder.
func NewIcebergFiles(s *schema.Schema, ids []int32) (*Files, error) {
	f := newFiles(Parquet, s)
	p, err := newParquetFiles(f.columns, ids)
	if err != nil {
		return nil, err
	}
	p.byRowGroup = true
	f.fileEncoding = p
	return f, nil
}

// Size returns the file size for a segment without contacting the cluster. If the size is not known, the file must be
// opened. That applies to segments without size statistics, after a nested column changed type, and for CSV and NDJSON
// after rows were deleted or columns were dropped or changed type.
func (f *Files) Size(s wire.Segment) (size int64, known bool) { return f.size(s) }

// Open opens a segment for reading as a file. It fetches the segment's size statistics unless they are cached, and
// renders a small file at once. Besides the errors of File.Borrow, it fails with fault.Internal if the statistics do
// not match the catalog.
func (f *Files) Open(ctx context.Context, lake Lake, p Part, cache *Cache) (*File, error) {
	load := func(ctx context.Context, e *cacheEntry) {
		f.openFollowing(lake, p, cache)
		opened, err := f.openContained(ctx, lake, p, cache)
		cache.plans.fill(e, opened, err)
	}
	e, err := cache.get(ctx, cache.plans, f.planKey(p), f.planBytes(p), load)
	for err == errNotInBatch {
		e, err = cache.get(ctx, cache.plans, f.planKey(p), f.planBytes(p), load)
	}
	if err != nil {
		return nil, err
	}
	defer cache.plans.release(e, e.bytes)
	return &File{e.value.(*sharedFile), lake, p}, nil
}

func (f *Files) planKey(p Part) pieceKey { return pieceKey{part: p.Key, format: f.format} }

// planBytes estimates the memory for the plan and the footer of a file.
func (f *Files) planBytes(p Part) int64 {
	const pieceBytes, fileBytes = 400, 1 << 10
	pieces := p.Segment.Blocks
	if !f.format.isText() {
		pieces *= f.columns.NumFields()
	}
	return int64(fileBytes + pieces*pieceBytes)
}

// openContained is open, which returns a panic as an error.
func (f *Files) openContained(ctx context.Context, lake Lake, p Part, cache *Cache) (opened *sharedFile, err error) {
	err = recoverAsError(p, func() (err error) {
		opened, err = f.open(ctx, lake, p, cache)
		return err
	})
	return opened, err
}

// smallFile is the size up to which a file is rendered on open, because the kernel reads all of it anyway. Programs
// that use mmap survive a failed open, but not a failed read.
const smallFile = 256 << 10

func (f *Files) open(ctx context.Context, lake Lake, p Part, cache *Cache) (*sharedFile, error) {
	layout := wire.Layout{Columns: make([]wire.ColumnLayout, f.columns.NumFields())}
	if p.Segment.ID != emptyID {
		var err error
		layout, err = cache.layout(ctx, lake, p, f.format.isText())
		if err != nil {
			return nil, err
		}
	}

	plan, err := f.plan(p.Segment, layout)
	if err != nil {
		return nil, fault.Errorf(fault.Internal, "segment %s of table %q: %w", p.Segment.ID, p.Table, err)
	}

	needed := plan.end + int64(len(plan.footer))
	size, known := f.Size(p.Segment)
	if !known {
		size = needed
	}
	if size < needed || (size > needed && plan.footer == nil) {
		return nil, fault.Errorf(fault.Internal,
			"segment %s of table %q: its %s file has %d bytes, but was listed with %d",
			p.Segment.ID, p.Table, f.format, needed, size)
	}

	opened := &sharedFile{
		filePlan: plan,
		files:    f,
		cache:    cache,
		rows:     layout.Rows,
		size:     size,
		streams:  map[int]readAheadState{},
	}
	if len(plan.pieces) == 1 && plan.end <= smallFile {
		small := &File{opened, lake, p}
		empty, err := small.borrowPiece(ctx, 0, 0, 0) // renders the piece
		if err != nil {
			return nil, err
		}
		empty.Return()
	}
	return opened, nil
}

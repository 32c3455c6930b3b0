package bucket

import (
	"bytes"
	"context"
	"iter"
	"slices"
	"sort"
	"sync"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/query/scan"
	"github.com/tarnlake/tarn/daemon/storage/deletion"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/index"
	"github.com/tarnlake/tarn/internal/transport"
	"google.golang.org/grpc/mem"
)

// The field ids of naming.ChunkFields.
const contentField, numberField, dataField = 1, 2, 4

func chunksFor(size int64) int64 { return (size + wire.ChunkBytes - 1) / wire.ChunkBytes }

// partsOf returns the contents of an object, in order.
func partsOf(o *wire.Object) []wire.ObjectPart {
	if o.Parts != nil {
		return o.Parts
	}
	return []wire.ObjectPart{{Size: o.Size, Content: o.Content}}
}

// chunk is a new row of a bucket's chunks.
type chunk struct {
	content, number int64
	data            []byte
}

// chunkBatch returns rows of a bucket's chunks, or nil if there are none. The data of a single chunk is not copied.
func chunkBatch(t *catalog.Snapshot, now time.Time, chunks ...chunk) arrow.RecordBatch {
	if len(chunks) == 0 {
		return nil
	}
	fields := t.Schema.Arrow()
	b := array.NewRecordBuilder(memory.DefaultAllocator, arrow.NewSchema(fields.Fields()[:dataField-1], nil))
	offsets := make([]int32, len(chunks)+1)
	pieces := make([][]byte, len(chunks))
	for i, c := range chunks {
		b.Field(0).(*array.Int64Builder).Append(c.content)
		b.Field(1).(*array.Int64Builder).Append(c.number)
		b.Field(2).(*array.TimestampBuilder).Append(arrow.Timestamp(now.UnixMicro()))
		offsets[i+1] = offsets[i] + int32(len(c.data))
		pieces[i] = c.data
	}
	if len(chunks) > 1 {
		pieces[0] = bytes.Join(pieces, nil)
	}
	buffers := []*memory.Buffer{nil, memory.NewBufferBytes(arrow.GetBytes(offsets)), memory.NewBufferBytes(pieces[0])}
	data := array.NewBinaryData(array.NewData(arrow.BinaryTypes.Binary, len(chunks), buffers, nil, 0, 0))
	return array.NewRecordBatch(fields, append(b.NewRecordBatch().Columns(), data), int64(len(chunks)))
}

// contentReader finds chunks in one version of a bucket's chunks. Content ids grow with time, so zone maps leave few
// segments. It is not safe for concurrent use.
type contentReader struct {
	ctx     context.Context
	table   *catalog.Snapshot
	deleted deletion.Files
}

func (s *Service) content(ctx context.Context, chunks *catalog.Snapshot) *contentReader {
	return &contentReader{ctx, chunks, deletion.Files{Open: s.Engine.Readers.OpenSegment}}
}

// all returns the chunks of a content that are on disks, and the archived segments that may have further chunks.
func (c *contentReader) all(id int64) (found []place, archived []*catalog.Segment, _ error) {
	return c.locate(id, 0, wire.MaxPutBytes/wire.ChunkBytes)
}

// locate is all for the chunks with the numbers from first to last.
func (c *contentReader) locate(id, first, last int64) (found []place, archived []*catalog.Segment, err error) {
	compare := func(field int32, op index.PredOp, n int64) *index.Pred {
		return &index.Pred{Op: op, Field: field, Keys: [][]byte{index.IntKey(nil, n)}}
	}
	pred := &index.Pred{
		Op: index.And,
		Args: []*index.Pred{
			compare(contentField, index.Eq, id), compare(numberField, index.Ge, first),
			compare(numberField, index.Le, last),
		},
	}
	mayMatch := func(seg *catalog.Segment) bool { return index.Prune(pred, seg.Zones.Of) != index.None }
	for seg := range c.table.Search(contentField).Walk(func(sub *mvcc.Tree) bool {
		return slices.ContainsFunc(sub.Bounds(), mayMatch)
	}) {
		switch {
		case !mayMatch(seg):
		case seg.IsArchived():
			archived = append(archived, seg)
		default:
			found, err = c.appendRows(found, seg, chunkKey{id, first}, chunkKey{id, last})
		}
		if err != nil {
			return nil, nil, err
		}
	}
	return found, archived, nil
}

// chunkKey is the sort key of a chunk.
type chunkKey struct{ content, number int64 }

// appendRows appends a segment's live rows with the keys from first to last, which have the same content.
func (c *contentReader) appendRows(found []place, seg *catalog.Segment, first, last chunkKey) ([]place, error) {
	keys, err := c.keysOf(seg)
	if err != nil {
		return nil, err
	}
	deleted, err := c.deleted.Chain(c.ctx, seg)
	row := sort.Search(len(keys), func(i int) bool {
		return keys[i].content > first.content || (keys[i].content == first.content && keys[i].number >= first.number)
	})
	for ; row < len(keys) && keys[row].content == last.content && keys[row].number <= last.number; row++ {
		if !deleted.Contains(uint32(row)) {
			found = append(found, place{seg, uint32(row)})
		}
	}
	return found, err
}

// keysOf returns the keys of all rows in a segment, which are cached.
func (c *contentReader) keysOf(seg *catalog.Segment) ([]chunkKey, error) {
	r, err := c.deleted.Open(c.ctx, seg)
	if err != nil {
		return nil, err
	}
	return format.Derived(r, 0, func() ([]chunkKey, int, error) {
		keys := make([]chunkKey, 0, r.Rows())
		for block := range r.Blocks() {
			read, err := r.ReadBlock(c.ctx, memory.DefaultAllocator, block, []int32{contentField, numberField})
			if err != nil {
				return nil, 0, err
			}
			for i, id := range read[0].(*array.Int64).Int64Values() {
				keys = append(keys, chunkKey{id, read[1].(*array.Int64).Value(i)})
			}
		}
		return keys, 16 * len(keys), nil
	})
}

// pieceBytes is the unit in which content is read. It fits a CPU cache while it is verified and copied.
const pieceBytes = wire.ChunkBytes / 4

// read yields the bytes of a range of an object, in pieces. The caller should free them.
func (c *contentReader) read(o *wire.Object, offset, length int64) iter.Seq2[mem.Buffer, error] {
	return func(yield func(mem.Buffer, error) bool) {
		for _, part := range partsOf(o) {
			for offset < part.Size && length > 0 {
				n := min(length, part.Size-offset, pieceBytes-offset%pieceBytes)
				piece, err := c.readChunk(part.Content, offset, int(n))
				if !yield(piece, err) || err != nil {
					return
				}
				offset += n
				length -= n
			}
			offset -= part.Size
		}
	}
}

// readChunk returns n bytes at an offset in a content, which lie in one chunk.
func (c *contentReader) readChunk(id, offset int64, n int) (mem.Buffer, error) {
	number := offset / wire.ChunkBytes
	found, archived, err := c.locate(id, number, number)
	switch {
	case err != nil:
		return nil, err
	case len(found) == 0 && len(archived) > 0:
		return nil, fault.Errorf(fault.Archived, "the content of the object is archived in a vault").
			WithHint("--archived does not apply to objects: use S3's RestoreObject, or restore the whole bucket: "+
				"tarn tier restore %s", fault.ShellWord(c.table.ReportedName()))
	case len(found) == 0:
		return nil, fault.Errorf(fault.VersionNotFound,
			"table %q has no chunk %d of content %d: the object was deleted, and its version has expired",
			c.table.Name, number, id)
	}

	buffer := transport.Buffers().Get(n + format.ValueSlack)
	piece, err := c.readAt(found[0], *buffer, int(offset%wire.ChunkBytes), n)
	if err == nil && len(piece) != n {
		err = fault.Errorf(fault.Corrupt, "segment %s: chunk %d of content %d is too short",
			found[0].segment.ID, number, id)
	}
	if err != nil {
		return nil, err
	}
	return mem.NewBuffer(&piece, enclosing{transport.Buffers(), buffer}), nil
}

// readAt returns up to n bytes at an offset in a chunk; see format.Column.ReadValue.
func (c *contentReader) readAt(at place, buffer []byte, offset, n int) ([]byte, error) {
	r, err := c.deleted.Open(c.ctx, at.segment)
	if err != nil {
		return nil, err
	}
	data, err := r.ReadColumns(c.ctx, int(at.number/format.BlockRows), []int32{dataField})
	if err != nil {
		return nil, err
	}
	return data[0].ReadValue(buffer, int(at.number%format.BlockRows), offset, n)
}

// enclosing is the pool of a piece that may lie within a pooled buffer.
type enclosing struct {
	mem.BufferPool
	buffer *[]byte
}

// Put implements mem.BufferPool.
func (e enclosing) Put(*[]byte) { e.BufferPool.Put(e.buffer) }

// ContentFor returns the reader of the column content for a query of a table version, or nil for a table without that
// column. It keeps the content from expiring until ctx ends.
func (s *Service) ContentFor(ctx context.Context, view *catalog.State, t *catalog.Snapshot) scan.ContentReader {
	if t.ContentField() == 0 {
		return nil
	}
	chunksAt := func(at expr.At) func() (*catalog.Snapshot, error) {
		return sync.OnceValues(func() (*catalog.Snapshot, error) {
			chunks, err := catalog.ContentTable(view, t, at)
			if err != nil {
				return nil, err
			}
			unpin := s.Engine.InUse.Begin(catalog.TableVersion{Table: chunks.ID, Version: chunks.Version})
			context.AfterFunc(ctx, func() { unpin(false) })
			return view.TableStore.WithRestored(chunks), nil
		})
	}
	newest := chunksAt(expr.At{})
	older := chunksAt(expr.At{Time: t.Commit.Time})

	return func(id, size int64, parts string) ([]byte, error) {
		o := &wire.Object{Content: id, Size: size, Parts: parseParts(parts)}
		content, err := s.readAll(ctx, newest, o)
		if fault.IsCode(err, fault.VersionNotFound) { // t is an old version
			return s.readAll(ctx, older, o)
		}
		return content, err
	}
}

func (s *Service) readAll(
	ctx context.Context, chunks func() (*catalog.Snapshot, error), o *wire.Object,
) ([]byte, error) {
	t, err := chunks()
	if err != nil {
		return nil, err
	}
	all := make([]byte, 0, o.Size)
	for piece, err := range s.content(ctx, t).read(o, 0, o.Size) {
		if err != nil {
			return nil, err
		}
		all = append(all, piece.ReadOnlyData()...)
		piece.Free()
	}
	return all, nil
}

package part

import (
	"context"
	"runtime/debug"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/expr"
	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/format"
)

// Limits on how much of a file one scan renders.
const (
	fewBytes   = 2 << 20 // minimum read-ahead, because a request costs as much as rendering half of it
	mostPieces = 32
)

// stream is the read-ahead state of one column.
type stream struct {
	next  int   // first piece that has not been rendered yet
	bytes int64 // size of the read-ahead window
}

// make scans the segment to fill cache entry e with the file's byte range f.pieces[first]. The same scan renders the following
// blocks of that column, as read-ahead.
func (f *File) make(ctx context.Context, first int, e *entry) {
	f.cache.workers <- struct{}{}
	defer func() { <-f.cache.workers }()

	entries := f.takeAhead(first, e)
	made := 0
	err := guarded(f.part, func() error {
		return f.render(ctx, first, first+len(entries), func(data []byte) {
			f.cache.pieces.fill(entries[made], data, nil)
			made++
		})
	})
	for _, e := range entries[made:] {
		f.cache.pieces.fill(e, nil, err)
	}
}

// guarded turns a panic during rendering into an error, so that one segment with wrong size statistics does not crash the
// process.
func guarded(p Part, work func() error) (err error) {
	defer func() {
		if cause := recover(); cause != nil {
			err = fault.Errorf(fault.Internal, "segment %s of table %q: %v\n%s", p.Segment.ID, p.Table, cause, debug.Stack())
		}
	}()
	return work()
}

// takeAhead reserves the cache entries for one scan to fill, beginning with e. The read-ahead grows while a column is read
// sequentially.
func (f *File) takeAhead(first int, e *entry) []*entry {
	f.mu.Lock()
	defer f.mu.Unlock()
	column := f.pieces[first].column
	s := f.streams[column]
	switch {
	case f.restOfColumn(first) <= fewBytes:
		s.bytes = fewBytes
	case s.next == first && s.bytes > 0:
		s.bytes *= 4
	default:
		s.bytes = e.bytes
	}
	s.bytes = min(s.bytes, f.cache.scanBytes())

	entries := []*entry{e}
	bytes := e.bytes
	for s.next = first + 1; s.next < len(f.pieces) && len(entries) < mostPieces; s.next++ {
		p := f.pieces[s.next]
		bytes += p.size
		if p.column != column || bytes > s.bytes {
			break
		}
		ahead := f.cache.pieces.takeNew(f.key(s.next), p.size)
		if ahead == nil {
			break
		}
		entries = append(entries, ahead)
	}
	f.streams[column] = s
	return entries
}

// restOfColumn returns the number of file bytes from the start of f.pieces[first] to the end of that column's data.
func (f *file) restOfColumn(first int) (bytes int64) {
	for _, p := range f.pieces[first:] {
		if p.column != f.pieces[first].column {
			break
		}
		bytes += p.size
	}
	return bytes
}

// render scans the segment rows for the file's byte ranges f.pieces[first:end], and yields each range encoded. The last range
// is held back until the scan ends, to detect surplus rows.
func (f *File) render(ctx context.Context, first, end int, yield func([]byte)) error {
	var rows []arrow.RecordBatch // of the next piece
	defer func() { release(rows) }()
	next := first
	missing := int64(f.rows[f.pieces[next].block])

	decoding := wire.Decoding{Recycle: true, Unexpanded: f.files.format != Arrow}
	for batch, err := range f.lake.Scan(wire.WithDecoding(ctx, decoding), f.query(ctx, first, end)) {
		if err == nil {
			err = f.checkColumns(batch, f.pieces[first].column)
		}
		if err != nil {
			return err
		}
		for from := int64(0); from < batch.NumRows(); {
			if missing == 0 {
				return f.damaged("the scan returned more rows than the segment layout predicts")
			}
			n := min(batch.NumRows()-from, missing)
			rows = append(rows, batch.NewSlice(from, from+n))
			from += n
			missing -= n
			if missing > 0 || next == end-1 {
				continue
			}
			if err := f.finish(next, rows, yield); err != nil {
				return err
			}
			rows = release(rows)
			next++
			missing = int64(f.rows[f.pieces[next].block])
		}
	}

	if missing > 0 {
		return f.damaged("the scan returned fewer rows than the segment layout predicts")
	}
	return f.finish(next, rows, yield)
}

func (f *File) query(ctx context.Context, first, end int) *expr.Query {
	q := &expr.Query{
		Table: f.part.Table, At: f.part.At(ctx), Segments: []string{f.part.Segment.ID}, Stored: f.part.Stored,
		Blocks: &expr.Blocks{First: f.pieces[first].block, End: f.pieces[end-1].block + 1},
	}
	if column := f.pieces[first].column; column != allColumns {
		q.Select = []expr.Item{{Expr: expr.Col(f.files.columns.Field(column).Name)}}
	}
	return q
}

// checkColumns verifies that a scan returned the table's column types.
func (f *File) checkColumns(batch arrow.RecordBatch, column int) error {
	want := f.files.columns.NumFields()
	if column != allColumns {
		want = 1
	}
	same := int(batch.NumCols()) == want
	for i := 0; same && i < want; i++ {
		same = arrow.TypeEqual(format.Expanded(batch.Column(i).DataType()), f.files.columns.Field(max(i, column)).Type)
	}
	if !same {
		return fault.Errorf(fault.Internal, "a scan of table %q returned unexpected columns: %s", f.part.Table, batch.Schema())
	}
	return nil
}

// finish encodes one block's scanned rows as the file's byte range f.pieces[i], and checks that the result has the predicted
// size.
func (f *File) finish(i int, rows []arrow.RecordBatch, yield func([]byte)) error {
	const slack = 64 // encoders write whole words
	size := f.pieces[i].size
	data, err := f.encode(f.cache.memory.Allocate(int(size) + slack)[:0], i, rows)
	if fault.IsCode(err, fault.Unsupported) {
		return err
	}
	if err != nil {
		return f.damaged("block %d: %v", f.pieces[i].block, err)
	}
	if int64(len(data)) != size {
		return f.damaged("block %d has %d bytes as %s, but its layout predicts %d", f.pieces[i].block, len(data), f.files.format, size)
	}
	yield(data)
	return nil
}

func release(rows []arrow.RecordBatch) (empty []arrow.RecordBatch) {
	for _, r := range rows {
		r.Release()
	}
	clear(rows)
	return rows[:0]
}

func (f *File) damaged(text string, args ...any) error {
	return fault.Errorf(fault.Corrupt, "segment %s of table %q: "+text, append([]any{f.part.Segment.ID, f.part.Table}, args...)...).WithHint("tarn segment verify")
}

// columnOf returns one column of several batches.
func columnOf(rows []arrow.RecordBatch, column int) []arrow.Array {
	parts := make([]arrow.Array, len(rows))
	for i, r := range rows {
		parts[i] = r.Column(column)
	}
	return parts
}

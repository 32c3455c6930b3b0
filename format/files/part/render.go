package part

import (
	"context"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/internal/contain"
	"github.com/tarnlake/tarn/internal/transport"
)

// renderFrom scans the segment to fill cache entry e with the file's byte range f.pieces[first]. The same scan renders
// the read-ahead.
func (f *File) renderFrom(ctx context.Context, first int, e *cacheEntry) {
	f.cache.workers <- struct{}{}
	defer func() { <-f.cache.workers }()
	f.fill(ctx, f.reserve(first, e))
}

// fill stores data or an error in all entries. A failed scan is repeated for each column, because damage in one column
// must not affect the readers of another.
func (f *File) fill(ctx context.Context, windows []pieceWindow) {
	err := recoverAsError(f.part, func() error { return f.render(ctx, windows) })
	for i, w := range windows {
		if err != nil && len(windows) > 1 && !fault.IsCode(err, fault.Unavailable) {
			f.fill(ctx, windows[i:i+1])
			continue
		}
		for _, e := range w.entries {
			if e != nil {
				f.cache.pieces.fill(e, nil, err)
			}
		}
	}
}

// recoverAsError turns a panic during rendering into an error, so that one segment with wrong size statistics does not
// crash the process.
func recoverAsError(p Part, work func() error) error {
	err := contain.Call("rendering a file", work)
	if contain.IsPanic(err) {
		return fault.Errorf(fault.Internal, "segment %s of table %q: %w", p.Segment.ID, p.Table, err)
	}
	return err
}

// render fills windows over the same blocks with one scan. The last block is held back until the scan ends, to detect
// surplus rows.
func (f *File) render(ctx context.Context, windows []pieceWindow) error {
	pieces := f.pieces[windows[0].first:][:len(windows[0].entries)]
	columns := f.columnsOf(windows)
	var rows []arrow.RecordBatch // collected for the next piece
	defer func() { release(rows) }()
	next := 0
	missing := int64(f.rows[pieces[next].block])

	q := f.query(ctx, pieces, columns)
	for batch, err := range f.lake.Scan(f.files.withDecoding(ctx), q) {
		if err != nil {
			return err
		}
		if err := f.checkColumns(batch, columns); err != nil {
			return err
		}

		for from := int64(0); from < batch.NumRows(); {
			if missing == 0 {
				return f.damageError("the scan returned more rows than the segment layout predicts")
			}
			n := min(batch.NumRows()-from, missing)
			rows = append(rows, batch.NewSlice(from, from+n))
			from += n
			missing -= n
			if missing > 0 || next == len(pieces)-1 {
				continue
			}
			if err := f.finish(windows, next, rows); err != nil {
				return err
			}
			rows = release(rows)
			next++
			missing = int64(f.rows[pieces[next].block])
		}
	}

	if missing > 0 {
		return f.damageError("the scan returned fewer rows than the segment layout predicts")
	}
	return f.finish(windows, next, rows)
}

// withDecoding returns a context whose scans return the rows in the form that the format encodes fastest.
func (f *Files) withDecoding(ctx context.Context) context.Context {
	return transport.WithDecoding(ctx, transport.Decoding{
		Recycle:     true,
		Unexpanded:  f.format != Arrow,
		WholeBlocks: f.format == Parquet,
	})
}

// columnsOf returns the columns that a scan must read to fill the windows.
func (f *File) columnsOf(windows []pieceWindow) (columns []arrow.Field) {
	for _, w := range windows {
		column := f.pieces[w.first].column
		if column == allColumns {
			return f.files.columns.Fields()
		}
		columns = append(columns, f.files.columns.Field(column))
	}
	return columns
}

func (f *File) query(ctx context.Context, pieces []filePiece, columns []arrow.Field) *expr.Query {
	q := &expr.Query{
		Table:         f.part.Table,
		At:            f.part.At(ctx),
		Segments:      []string{f.part.Segment.ID},
		Stored:        f.part.Stored,
		RestrictionID: &f.part.Restriction,
		Blocks:        &expr.Blocks{First: pieces[0].block, End: pieces[len(pieces)-1].block + 1},
	}
	if pieces[0].column != allColumns || f.part.Restriction != "" { // SELECT * needs the privilege on all columns
		for _, c := range columns {
			q.Select = append(q.Select, expr.Item{Expr: expr.Col(c.Name)})
		}
	}
	return q
}

// checkColumns verifies that a scan returned the table's column types.
func (f *File) checkColumns(batch arrow.RecordBatch, want []arrow.Field) error {
	hasType := func(a arrow.Array, c arrow.Field) bool { return arrow.TypeEqual(format.Expanded(a.DataType()), c.Type) }
	if !slices.EqualFunc(batch.Columns(), want, hasType) {
		return fault.Errorf(fault.Internal, "a scan of table %q returned unexpected columns: %s",
			f.part.Table, batch.Schema())
	}
	return nil
}

// finish fills entry i of each window from one block's rows.
func (f *File) finish(windows []pieceWindow, i int, rows []arrow.RecordBatch) error {
	for column, w := range windows {
		if w.entries[i] == nil {
			continue
		}
		data, err := f.encodePiece(w.first+i, rows, column)
		if err != nil {
			return err
		}
		f.cache.pieces.fill(w.entries[i], data, nil)
		w.entries[i] = nil
	}
	return nil
}

// encodePiece returns the file's byte range f.pieces[i], and checks that it has the predicted size.
func (f *File) encodePiece(i int, rows []arrow.RecordBatch, column int) ([]byte, error) {
	const slack = 64 // encoders write whole words
	size := f.pieces[i].size
	buffer := f.cache.memory.Allocate(int(size) + slack)
	data, err := f.encode(buffer[:0], i, rows, column)
	if fault.IsCode(err, fault.Unsupported) {
		return nil, err
	}
	if err != nil {
		return nil, f.damageError("block %d: %v", f.pieces[i].block, err)
	}
	if int64(len(data)) != size {
		return nil, f.damageError("block %d has %d bytes as %s, but its layout predicts %d",
			f.pieces[i].block, len(data), f.files.format, size)
	}
	return data, nil
}

func release(rows []arrow.RecordBatch) (empty []arrow.RecordBatch) {
	for _, r := range rows {
		r.Release()
	}
	clear(rows)
	return rows[:0]
}

func (f *File) damageError(text string, args ...any) error {
	all := append([]any{f.part.Segment.ID, f.part.Table}, args...)
	return fault.Errorf(fault.Corrupt, "segment %s of table %q: "+text, all...).WithHint("tarn segment verify")
}

// columnOf returns one column of several batches.
func columnOf(rows []arrow.RecordBatch, column int) []arrow.Array {
	parts := make([]arrow.Array, len(rows))
	for i, r := range rows {
		parts[i] = r.Column(column)
	}
	return parts
}

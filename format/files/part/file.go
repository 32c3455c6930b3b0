package part

import (
	"context"
	"io"
	"sort"
	"sync"

	"github.com/apache/arrow-go/v18/arrow"
)

// filePlan is a rendered file's offset table. It locates the header, the footer and each piece (a byte range that is
// rendered on demand):
//
//	head │ piece │ piece │ unused │ piece │ … │ unused │ footer
type filePlan struct {
	head   []byte
	pieces []filePiece // by column, then by block
	end    int64       // offset behind the last piece and the unused bytes that follow it
	footer []byte      // nil: the file has no unused bytes either

	byOffset []int // the indexes of pieces, in the order of the file
	hasGaps  bool  // ColumnGap follows each column

	// encode appends the bytes of a piece, given its rows. A piece of one column finds it at an index in these rows.
	encode func(dst []byte, piece int, rows []arrow.RecordBatch, column int) ([]byte, error)
}

// filePiece is a byte range of a file that is rendered and cached as a unit. It encodes one column of a block, or all
// the block's columns.
type filePiece struct {
	offset, size  int64
	block, column int
}

const allColumns = -1

func (p filePiece) end() int64 { return p.offset + p.size }

func newFilePlan(head []byte) *filePlan { return &filePlan{head: head, end: int64(len(head))} }

func (p *filePlan) add(block, column int, size int64) {
	p.byOffset = append(p.byOffset, len(p.pieces))
	p.pieces = append(p.pieces, filePiece{offset: p.end, size: size, block: block, column: column})
	p.end += size
}

// File is a segment presented as a file in one format. It is safe for concurrent use, and needs no Close.
type File struct {
	*sharedFile
	lake Lake
	part Part
}

// sharedFile is the state shared by all open handles of a file.
type sharedFile struct {
	*filePlan
	files *Files
	cache *Cache
	rows  []int // row count by block
	size  int64

	mu      sync.Mutex             // guards streams
	streams map[int]readAheadState // maps a column to its read-ahead state
}

// Size returns the size of the file in bytes.
func (f *File) Size() int64 { return f.size }

// footerAt returns the offset of the footer, which ends the file.
func (f *sharedFile) footerAt() int64 { return f.size - int64(len(f.footer)) }

// extent returns the end of the file region that contains an offset: the header, rendered byte range i, the footer, or
// unused padding.
func (f *sharedFile) extent(off int64) (end int64, i int, unused bool) {
	next := sort.Search(len(f.byOffset), func(k int) bool { return f.pieces[f.byOffset[k]].end() > off })
	switch {
	case off < int64(len(f.head)):
		return int64(len(f.head)), -1, false
	case off >= f.footerAt():
		return f.size, -1, false
	case next == len(f.byOffset):
		return f.footerAt(), -1, true
	}
	i = f.byOffset[next]
	if off < f.pieces[i].offset {
		return f.pieces[i].offset, -1, true
	}
	return f.pieces[i].end(), i, false
}

// SeekData returns the offset of the next data at or after an offset, or that of the next hole, like lseek(2). Unused
// bytes are a hole, and so is the end of the file. It returns false for an offset outside the file.
func (f *File) SeekData(off int64, hole bool) (int64, bool) {
	if off < 0 || off >= f.size {
		return 0, false
	}
	for off < f.size {
		end, _, unused := f.extent(off)
		if unused == hole {
			break
		}
		off = end
	}
	return off, true
}

// ReadAt fills b from an offset. It reads less only at the end of the file, and then returns io.EOF. For other errors,
// see Borrow.
func (f *File) ReadAt(ctx context.Context, b []byte, off int64) (n int, err error) {
	for n < len(b) {
		some, err := f.Borrow(ctx, off+int64(n), len(b)-n)
		if err != nil {
			return n, err
		}
		n += copy(b[n:], some.Bytes)
		some.Return()
	}
	return n, nil
}

// Loan is a read-only, zero-copy view of a byte range of a file.
type Loan struct {
	Bytes []byte

	piece *cacheEntry // nil: the bytes are not part of a piece
	pool  *cachePool
}

// Return releases the borrowed bytes, after which their memory may be reused. Call it exactly once, and promptly,
// because other readers may be waiting for memory.
func (l Loan) Return() {
	if l.piece != nil {
		l.pool.release(l.piece, int64(len(l.Bytes)))
	}
}

var zeros [256 << 10]byte

// Borrow returns a zero-copy view of 1 to most bytes at a non-negative file offset, or io.EOF at the end of the file.
// It passes on cluster errors, and fails with fault.Corrupt if the rows do not match the segment's size statistics. A
// caller must call Loan.Return before it borrows again.
func (f *File) Borrow(ctx context.Context, off int64, most int) (Loan, error) {
	if off >= f.size {
		return Loan{}, io.EOF
	}
	end, piece, unused := f.extent(off)
	n := min(end-off, int64(most))
	switch {
	case unused:
		return Loan{Bytes: zeros[:min(n, int64(len(zeros)))]}, nil
	case piece >= 0:
		return f.borrowPiece(ctx, piece, off-f.pieces[piece].offset, n)
	case off < int64(len(f.head)):
		return Loan{Bytes: f.head[off:][:n]}, nil
	}
	return Loan{Bytes: f.footer[off-f.footerAt():][:n]}, nil
}

// borrowPiece returns a zero-copy view of n bytes within the file's byte range f.pieces[i], which it renders on a cache
// miss.
func (f *File) borrowPiece(ctx context.Context, i int, from, n int64) (Loan, error) {
	p := &f.pieces[i]
	f.projection().add(p.column)
	render := func(ctx context.Context, e *cacheEntry) { f.renderFrom(ctx, i, e) }
	e, err := f.cache.get(ctx, f.cache.pieces, f.key(i), p.size, render)
	if err != nil {
		return Loan{}, err
	}

	readsMiddle := from <= p.size/2 && p.size/2 < from+n
	if readsMiddle && p.column == allColumns {
		f.renderAhead(i + 1)
	}
	return Loan{Bytes: e.value.([]byte)[from:][:n], piece: e, pool: f.cache.pieces}, nil
}

// renderAhead starts rendering the file's byte range f.pieces[i] in the background, as read-ahead.
func (f *File) renderAhead(i int) {
	if i == len(f.pieces) {
		return
	}
	if e := f.cache.pieces.takeNew(f.key(i), f.pieces[i].size); e != nil {
		go f.renderFrom(f.cache.work, i, e)
	}
}

func (f *File) key(piece int) pieceKey { return pieceKey{f.part.Key, f.files.format, piece} }

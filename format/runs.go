package format

import (
	"bytes"
	"cmp"
	"slices"
)

// A run is consecutive pages of one column that are adjacent in the file, so that a hard disk reads them after one
// seek. A Writer makes runs by holding encoded pages back. Whenever they exceed its buffer, it writes the longest run:
//
//	a buffer of 8, pages of 3 (a) and 1 (b):   a0 a1 a2 a3 a4 │ b0 b1 b2 b3 b4 b5 │ a5 a6 a7 │ …
//
// All runs so have about the same size in bytes, which is twice the buffer divided by the number of columns. Writing
// all columns whenever the buffer is full would halve that on average, and leave narrow columns with the shortest runs.

// largePageBytes is the size above which a page is a long run by itself, and is not worth the memory of a copy.
const largePageBytes = 16 << 20

// runBuffer holds the encoded pages that a Writer has not written yet.
type runBuffer struct {
	limit  int64 // bytes that may stay between blocks
	bytes  int64
	runs   []*pendingRun // in a deterministic order
	byMeta map[*columnMeta]*pendingRun
}

// pendingRun is the unwritten pages of one column.
type pendingRun struct {
	meta  *columnMeta
	pages []pendingPage
	bytes int64
}

// pendingPage is an encoded page, and the position of its entry in the column's meta.
type pendingPage struct {
	entry int
	bytes []byte
}

// SetBuffer lets the Writer hold back up to limit bytes of encoded pages, so that each column lies in long runs. With
// the default of 0, pages are written block by block. The limit may change between calls of Write, and applies from the
// end of the next block. It changes the order of the pages, but not their bytes.
func (w *Writer) SetBuffer(limit int64) { w.runs.limit = limit }

// Buffered returns the bytes of the encoded pages that the Writer holds back. Held does not include them.
func (w *Writer) Buffered() int64 { return w.runs.bytes }

// put writes the page of m's last entry, or copies it into the buffer. The entry gets its offset and checksum when the
// page is written.
func (b *runBuffer) put(out *segmentOutput, m *columnMeta, page []byte) {
	entry := len(m.pages) - 1
	if b.limit == 0 {
		m.pages[entry].fileSpan = out.put(page, pageAlign)
		return
	}

	run := b.byMeta[m]
	if run == nil {
		if b.byMeta == nil {
			b.byMeta = map[*columnMeta]*pendingRun{}
		}
		run = &pendingRun{meta: m}
		b.byMeta[m] = run
		b.runs = append(b.runs, run)
	}
	run.bytes += int64(len(page))
	b.bytes += int64(len(page))
	if len(page) > largePageBytes {
		run.pages = append(run.pages, pendingPage{entry, page})
		b.write(out, run)
		return
	}
	run.pages = append(run.pages, pendingPage{entry, bytes.Clone(page)})
}

// trim writes the longest runs until the buffer is within its limit. It changes the metas of any column, so no column
// may be encoded meanwhile.
func (b *runBuffer) trim(out *segmentOutput) {
	if b.bytes <= b.limit {
		return
	}
	longestFirst := slices.Clone(b.runs)
	slices.SortStableFunc(longestFirst, func(x, y *pendingRun) int { return cmp.Compare(y.bytes, x.bytes) })
	for _, run := range longestFirst {
		if b.bytes <= b.limit {
			return
		}
		b.write(out, run)
	}
}

// flush writes all runs, in the order of their columns.
func (b *runBuffer) flush(out *segmentOutput) {
	for _, run := range b.runs {
		b.write(out, run)
	}
}

func (b *runBuffer) write(out *segmentOutput, run *pendingRun) {
	for _, p := range run.pages {
		run.meta.pages[p.entry].fileSpan = out.put(p.bytes, pageAlign)
	}
	b.bytes -= run.bytes
	run.pages = nil
	run.bytes = 0
}

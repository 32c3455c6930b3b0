package index

import (
	"bytes"
	"fmt"

	"github.com/zeebo/xxh3"
)

// A large index is read in pages: a query needs only a few, and each has its own checksum.
//
//	0  4  bytes of the head    4  4  pages
//	8  2  version, 1          10  2  zero     12  4  bytes of fields
//	…     fields of the index
//	…     16 for each page: end u64 (from the end of the head), xxh3 u64
//	…  8  xxh3 of the head up to here
const (
	pagesVersion = 1
	pagesFixed   = 16
	pageEntry    = 16
	// firstRead is the size of the initial read, which covers the head of most sections.
	firstRead = 16 << 10
)

// ReadFunc reads n bytes at an offset of a serialized index, and verifies them with check. It may cache verified bytes
// and return them without checking again. If check is nil, the bytes are neither verified nor cached. Callers must not
// modify the result.
type ReadFunc func(off, n uint64, check func([]byte) error) ([]byte, error)

// pagesWriter builds a serialized index that consists of checksummed pages: append a page to b and call endPage, n
// times, then call finish.
type pagesWriter struct {
	b    []byte
	head int // size of the header in bytes
	n    int // number of finished pages
}

// newPagesWriter starts an index section of n pages with the given header fields. room is the expected total page size
// in bytes.
func newPagesWriter(fields []byte, n, room int) *pagesWriter {
	head := pagesFixed + len(fields) + pageEntry*n + 8
	b := make([]byte, 0, head+room)
	b = le.AppendUint32(b, uint32(head))
	b = le.AppendUint32(b, uint32(n))
	b = le.AppendUint16(b, pagesVersion)
	b = le.AppendUint16(b, 0)
	b = le.AppendUint32(b, uint32(len(fields)))
	return &pagesWriter{b: append(b, fields...)[:head], head: head}
}

// table returns the index header's page table, which has each page's end offset and checksum.
func (w *pagesWriter) table() []byte {
	return w.b[pagesFixed+le.Uint32(w.b[12:]) : w.head-8]
}

// endPage records the end offset and checksum of the index page that was just appended to w.b.
func (w *pagesWriter) endPage() {
	start := w.head
	table := w.table()
	if w.n > 0 {
		start += int(le.Uint64(table[pageEntry*(w.n-1):]))
	}
	le.PutUint64(table[pageEntry*w.n:], uint64(len(w.b)-w.head))
	le.PutUint64(table[pageEntry*w.n+8:], xxh3.Hash(w.b[start:]))
	w.n++
}

// finish writes the header checksum and returns the serialized index.
func (w *pagesWriter) finish() []byte {
	le.PutUint64(w.b[w.head-8:], xxh3.Hash(w.b[:w.head-8]))
	return w.b
}

// pagesOf returns an index section with the given header fields and pages.
func pagesOf(fields []byte, pages [][]byte) []byte {
	w := newPagesWriter(fields, len(pages), 0)
	for _, p := range pages {
		w.b = append(w.b, p...)
		w.endPage()
	}
	return w.finish()
}

// pagesReader reads a serialized index page by page, verifying each page's checksum. It is safe for concurrent use if
// its ReadFunc is.
type pagesReader struct {
	read  ReadFunc
	head  uint64 // size of the header in bytes
	n     int    // number of pages
	table []byte // end offset and checksum of each page
}

// openPages reads and verifies the header of a paged index section of size bytes, and returns a cursor over the header
// fields. For an unknown version, the reader is nil.
func openPages(read ReadFunc, size uint64) (*pagesReader, *byteCursor, error) {
	b, err := readHeader(read, size)
	if err != nil {
		return nil, nil, err
	}

	b = b[:headerSize(b)]
	c := byteCursor{b: b}
	p := &pagesReader{read: read, head: uint64(c.u32()), n: int(c.u32())}
	if version := c.u16(); version != pagesVersion {
		return nil, nil, nil
	}

	c.zero(2)
	fields := uint64(c.u32())
	wantHead := pagesFixed + fields + pageEntry*uint64(p.n) + 8
	if p.head != wantHead {
		c.fail("an index header of %d bytes does not match %d bytes of fields and %d pages", p.head, fields, p.n)
	}
	if c.err != nil {
		return nil, nil, c.err
	}

	b = bytes.Clone(b) // do not keep the rest of the read alive
	p.table = b[pagesFixed+fields : p.head-8]
	return p, &byteCursor{b: b[pagesFixed : pagesFixed+fields]}, p.check(size - p.head)
}

// readHeader returns a prefix of an index section that contains its verified header.
func readHeader(read ReadFunc, size uint64) ([]byte, error) {
	b, err := read(0, min(size, firstRead), nil)
	if err != nil {
		return nil, err
	}
	if head := headerSize(b); head > uint64(len(b)) && head <= size {
		b, err = read(0, head, nil)
		if err != nil {
			return nil, err
		}
	}
	if checkHeader(b) == nil {
		return b, nil
	}

	// A read with a check can fall back to another copy. The damage may be in the header's size, so only the whole
	// section is certain to contain that copy's header.
	return read(0, size, checkHeader)
}

// headerSize returns the unverified size of the header at the start of b, or 0 if b is too short.
func headerSize(b []byte) uint64 {
	if len(b) < 4 {
		return 0
	}
	return uint64(le.Uint32(b))
}

// checkHeader verifies the size and checksum of the header at the start of b.
func checkHeader(b []byte) error {
	head := headerSize(b)
	if head > uint64(len(b)) || head < pagesFixed+8 {
		return fmt.Errorf("an index header of %d bytes does not fit a section of %d bytes", head, len(b))
	}
	if xxh3.Hash(b[:head-8]) != le.Uint64(b[head-8:]) {
		return fmt.Errorf("index header checksum does not match")
	}
	return nil
}

// check verifies that an index's pages exactly fill the bytes after its header.
func (p *pagesReader) check(rest uint64) error {
	last := uint64(0)
	for i := range p.n {
		if p.end(i) < last {
			return fmt.Errorf("index page %d ends before it starts", i)
		}
		last = p.end(i)
	}
	if last != rest {
		return fmt.Errorf("index pages total %d bytes, but the section has %d bytes after its header", last, rest)
	}
	return nil
}

func (p *pagesReader) end(i int) uint64 { return le.Uint64(p.table[pageEntry*i:]) }

// page returns index page i after verifying its checksum.
func (p *pagesReader) page(i int) ([]byte, error) {
	from := uint64(0)
	if i > 0 {
		from = p.end(i - 1)
	}
	if from == p.end(i) {
		return nil, nil
	}
	return p.read(p.head+from, p.end(i)-from, func(b []byte) error {
		if xxh3.Hash(b) != le.Uint64(p.table[pageEntry*i+8:]) {
			return fmt.Errorf("checksum of index page %d does not match", i)
		}
		return nil
	})
}

// held returns the memory use of a paged index in bytes.
func (p *pagesReader) held() int { return int(p.head) + 256 }

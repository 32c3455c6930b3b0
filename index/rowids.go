package index

import (
	"fmt"
	"math/bits"
)

// Row ids are stored as roaring bitmaps in the portable format. The roaring
// library writes them; this file reads them in place, container by container,
// without a copy. A container has the rows of one block, so its key is the
// number of the block. Every container is verified before use.
//
// https://github.com/RoaringBitmap/RoaringFormatSpec
const (
	cookiePlain = 12346 // then the number of containers, u32
	cookieRuns  = 12347 // the high half is the number of containers minus 1

	arrayMost     = 4096 // a container with more values is a bitmap
	bitmapBytes   = BlockRows / 8
	withoutStarts = 4 // a bitmap with runs and fewer containers has no offset table
)

// roaringContainer is a roaring bitmap container, which holds one block's rows.
type roaringContainer struct {
	block int
	card  int    // cardinality: the number of rows
	runs  bool   // it is a run container
	data  []byte // without the leading number of runs
}

// containerWalk reads the containers of a serialized roaring bitmap in order.
type containerWalk struct {
	keys    []byte // block and cardinality of each container
	starts  []byte // offset of each container; nil if the bitmap has no such table
	rest    []byte // containers that are not read yet
	runBits []byte // a bit for each container, set if it has runs; may be nil
	size    int    // size of the whole bitmap in bytes
	n, i    int    // number of containers, and index of the next one
	last    int    // block of the previous container, or -1
}

func walkContainers(b []byte) (*containerWalk, error) {
	c := byteCursor{b: b}
	w := &containerWalk{size: len(b), last: -1}
	switch cookie := c.u32(); {
	case cookie == cookiePlain:
		n := c.u32()
		if n > BlockRows {
			c.fail("the roaring bitmap has too many containers: %d", n)
		}
		w.n = int(n)
	case cookie&0xffff == cookieRuns:
		w.n = int(cookie>>16) + 1
		w.runBits = c.bytes(uint64(w.n+7) / 8)
	default:
		c.fail("invalid roaring bitmap cookie %#x", cookie)
	}

	w.keys = c.bytes(4 * uint64(w.n))
	if w.runBits == nil || w.n >= withoutStarts {
		w.starts = c.bytes(4 * uint64(w.n))
	}

	w.rest = c.b
	return w, c.err
}

// next returns the next roaring bitmap container after verifying its size, but not its values. ok is false at the end,
// where no bytes may be left.
func (w *containerWalk) next() (rc roaringContainer, ok bool, err error) {
	if w.i == w.n {
		if len(w.rest) != 0 {
			return rc, false, fmt.Errorf("%d unexpected bytes after the last roaring bitmap container", len(w.rest))
		}
		return rc, false, nil
	}

	rc = roaringContainer{
		block: int(le.Uint16(w.keys[4*w.i:])),
		card:  int(le.Uint16(w.keys[4*w.i+2:])) + 1,
		runs:  w.runBits != nil && w.runBits[w.i/8]>>(w.i%8)&1 == 1,
	}
	if rc.block <= w.last {
		return rc, false, fmt.Errorf("roaring bitmap containers are out of order: block %d follows block %d",
			rc.block, w.last)
	}
	if w.starts != nil && int(le.Uint32(w.starts[4*w.i:])) != w.size-len(w.rest) {
		return rc, false, fmt.Errorf("the roaring bitmap container of block %d starts at the wrong offset", rc.block)
	}

	c := byteCursor{b: w.rest}
	rc.data = c.bytes(rc.bytes(&c))
	w.i++
	w.last = rc.block
	w.rest = c.b
	return rc, c.err == nil, c.err
}

// bytes returns a roaring bitmap container's data size. For a run container it first reads the run count.
func (rc roaringContainer) bytes(c *byteCursor) uint64 {
	switch {
	case rc.runs:
		return 4 * uint64(c.u16())
	case rc.card > arrayMost:
		return bitmapBytes
	}
	return 2 * uint64(rc.card)
}

// addTo adds a roaring bitmap container's rows to m and verifies their order and count.
func (rc roaringContainer) addTo(m *Mask) error {
	n := 0
	switch {
	case rc.runs:
		n = rc.addRuns(m)
	case rc.card > arrayMost:
		for i := range m {
			w := le.Uint64(rc.data[8*i:])
			n += bits.OnesCount64(w)
			m[i] |= w
		}
	default:
		n = rc.addArray(m)
	}
	if n != rc.card {
		return fmt.Errorf("the roaring bitmap container of block %d has %d valid rows, expected %d",
			rc.block, n, rc.card)
	}

	return nil
}

func (rc roaringContainer) addArray(m *Mask) (n int) {
	last := -1
	for i := 0; i < len(rc.data); i += 2 {
		row := int(le.Uint16(rc.data[i:]))
		if row > last {
			n++
		}
		m.set(row)
		last = row
	}
	return n
}

// addRuns adds a roaring run container's rows to m and returns their row count, or -1 if runs overlap, touch or exceed
// the block.
func (rc roaringContainer) addRuns(m *Mask) (n int) {
	end := -1 // end of the previous run
	for i := 0; i < len(rc.data); i += 4 {
		lo := int(le.Uint16(rc.data[i:]))
		hi := lo + int(le.Uint16(rc.data[i+2:])) + 1
		if lo <= end || hi > BlockRows {
			return -1
		}
		m.setRange(lo, hi)
		n += hi - lo
		end = hi
	}
	return n
}

// addRows adds one block's rows from a roaring bitmap to m and returns their count.
func addRows(b []byte, block int, m *Mask) (int, error) {
	_, n, err := addRowsAt(b, block, m)
	return n, err
}

// addRowsAt is like addRows, and also returns the number of rows in earlier blocks.
func addRowsAt(b []byte, block int, m *Mask) (before, n int, err error) {
	w, err := walkContainers(b)
	if err != nil {
		return 0, 0, err
	}
	for {
		rc, ok, err := w.next()
		switch {
		case err != nil || !ok || rc.block > block:
			return before, 0, err
		case rc.block == block:
			return before, rc.card, rc.addTo(m)
		}
		before += rc.card
	}
}

// checkRows verifies a whole roaring bitmap, whose row ids must be below rows, and returns its cardinality.
func checkRows(b []byte, rows int64) (card int64, err error) {
	w, err := walkContainers(b)
	if err != nil {
		return 0, err
	}

	for {
		rc, ok, err := w.next()
		if err != nil || !ok {
			return card, err
		}
		var m Mask
		if err := rc.addTo(&m); err != nil {
			return 0, err
		}
		left := rows - int64(rc.block)*BlockRows
		if left < BlockRows {
			before := m.Count()
			m.trim(int(max(left, 0)))
			if m.Count() != before {
				return 0, fmt.Errorf("row ids exceed the last row, %d", rows-1)
			}
		}
		card += int64(rc.card)
	}
}

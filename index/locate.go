package index

import (
	"fmt"
	"slices"
)

// Locator is a segment's lookup index, a hash index that maps a key to its rows. It returns every row with the key, and
// for about one key in a thousand also a row without it, so callers compare the values again. It is safe for concurrent
// use.
//
// The rows are sorted by the hashes of their keys. The first bits of a hash select the page, the next four the part of
// the page, and the next 16 are stored. A page has the 16 ends of its parts (u32), the stored bits of all rows (u16),
// and the packed row ids.
//
// Header fields: entries u64, rows u64, bits of a page u8, width of row ids u8, six zero.
type Locator struct {
	pages   *pagesReader
	entries uint64
	rows    uint64
	bits    uint // bits of the hash that select the page
	width   uint // bit width of a row id
}

const (
	locatorParts    = 16
	locatorPartBits = 4
	locatorKept     = 16
	locatorPageMost = 1024 // average rows per page
	locatorBitsMost = 24
	// MaxLookupRows is the largest number of rows for which a Locator is built.
	MaxLookupRows = 1 << 24
)

func topBits(hash uint64, n uint) uint64 { return hash >> (64 - n) } // returns 0 for n = 0

// partOf returns a hash's bucket within its lookup index page, and the 16 hash bits that are stored.
func partOf(hash uint64, pageBits uint) (part int, kept uint16) {
	rest := hash << pageBits
	return int(topBits(rest, locatorPartBits)), uint16(topBits(rest<<locatorPartBits, locatorKept))
}

// OpenLocator opens a serialized lookup index of size bytes, for a segment with the given row count. It returns nil for
// an unknown version.
func OpenLocator(read ReadFunc, size uint64, rows int64) (*Locator, error) {
	p, c, err := openPages(read, size)
	if p == nil || err != nil {
		return nil, err
	}

	l := &Locator{pages: p, entries: c.u64(), rows: c.u64(), bits: uint(c.u8()), width: c.width()}
	c.zero(6)
	if err := c.done(); err != nil {
		return nil, err
	}

	pagesMatch := l.bits <= locatorBitsMost && p.n == 1<<l.bits
	rowsMatch := l.rows == uint64(rows) && l.entries <= l.rows
	if !pagesMatch || !rowsMatch {
		return nil, fmt.Errorf("the lookup index has %d entries for %d rows in %d pages; the segment has %d rows",
			l.entries, l.rows, p.n, rows)
	}
	return l, nil
}

// Held returns the lookup index's memory use in bytes, excluding cached pages.
func (l *Locator) Held() int {
	if l == nil {
		return 0
	}
	return l.pages.held()
}

// Entries returns the number of indexed rows: all rows whose key is not null.
func (l *Locator) Entries() int64 { return int64(l.entries) }

// locatorPage is a decoded lookup index page.
type locatorPage struct {
	ends, kept []byte
	n          int
	rows       packedUints
}

func (l *Locator) page(i int) (p locatorPage, err error) {
	b, err := l.pages.page(i)
	if err != nil || len(b) == 0 {
		return p, err
	}

	c := byteCursor{b: b}
	p.ends = c.bytes(4 * locatorParts)
	if c.err == nil {
		p.n = p.end(locatorParts - 1)
	}
	if uint64(p.n) > l.entries {
		c.fail("a lookup index page has %d rows, but the whole index has only %d", p.n, l.entries)
	}

	p.kept = c.bytes(2 * uint64(p.n))
	p.rows = c.packed(p.n, l.width)
	last := 0
	for part := 0; part < locatorParts && c.err == nil; part++ {
		if p.end(part) < last || p.end(part) > p.n {
			c.fail("hash bucket %d of a lookup index page has an invalid end offset", part)
		}
		last = p.end(part)
	}
	if err := c.done(); err != nil {
		return p, fmt.Errorf("page %d: %w", i, err)
	}

	return p, nil
}

func (p locatorPage) end(part int) int { return int(le.Uint32(p.ends[4*part:])) }

// Append searches the lookup index and appends the rows whose key may have the given hash.
func (l *Locator) Append(rows []uint32, hash uint64) ([]uint32, error) {
	p, err := l.page(int(topBits(hash, l.bits)))
	if err != nil || p.n == 0 {
		return rows, err
	}

	part, want := partOf(hash, l.bits)
	from := 0
	if part > 0 {
		from = p.end(part - 1)
	}

	for i := from; i < p.end(part); i++ {
		if le.Uint16(p.kept[2*i:]) != want {
			continue
		}
		row := p.rows.at(i)
		if row >= l.rows {
			return rows, fmt.Errorf("indexed row %d is out of range for a segment of %d rows", row, l.rows)
		}
		rows = append(rows, uint32(row))
	}

	return rows, nil
}

// Check reads every lookup index page and verifies that no row occurs twice.
func (l *Locator) Check() error {
	seen := make([]uint64, l.rows/64+1)
	n := uint64(0)
	for i := range l.pages.n {
		p, err := l.page(i)
		if err != nil {
			return err
		}
		for k := range p.n {
			row := p.rows.at(k)
			if row >= l.rows || seen[row/64]>>(row%64)&1 == 1 {
				return fmt.Errorf("lookup index page %d: row %d occurs twice or does not exist", i, row)
			}
			seen[row/64] |= 1 << (row % 64)
			n++
		}
	}
	if n != l.entries {
		return fmt.Errorf("the lookup index lists %d rows, expected %d", n, l.entries)
	}

	return nil
}

// maxLookupKeys is the largest number of keys in one comparison (an IN list) for which the lookup index is used. With
// more keys a scan is faster.
const maxLookupKeys = 1024

// ProbeLookup evaluates an equality or IN comparison with a Bloom filter, which may be nil, and a lookup index. It
// returns nil if they cannot evaluate the comparison.
func ProbeLookup(leaf *Pred, filter *Bloom, locator *Locator) (Probe, error) {
	if (leaf.Op != Eq && leaf.Op != In) || len(leaf.Keys) > maxLookupKeys {
		return nil, nil
	}

	hashes := make([]uint64, len(leaf.Keys))
	for i, key := range leaf.Keys {
		hashes[i] = HashKey(key)
	}
	return ProbeHashes(hashes, filter, locator)
}

// ProbeHashes finds the rows that may have a key with one of the given results of HashKey. filter may be nil.
func ProbeHashes(hashes []uint64, filter *Bloom, locator *Locator) (Probe, error) {
	var rows []uint32
	for _, hash := range hashes {
		if filter != nil {
			mayHold, err := filter.MayHold(hash)
			if err != nil {
				return nil, err
			}
			if !mayHold {
				continue
			}
		}
		var err error
		rows, err = locator.Append(rows, hash)
		if err != nil {
			return nil, err
		}
	}

	slices.Sort(rows)
	return candidateRows(rows), nil
}

// candidateRows is an ascending list of the rows that may match a comparison, according to an index. No other row
// matches.
type candidateRows []uint32

func (s candidateRows) Block(block int, m *Mask) (Match, error) {
	first := uint64(block) * BlockRows
	at, _ := slices.BinarySearchFunc(s, first, func(row uint32, from uint64) int {
		if uint64(row) < from {
			return -1
		}
		return 1
	})

	found := NoRow
	for ; at < len(s) && uint64(s[at]) < first+BlockRows; at++ {
		if found == NoRow {
			*m = Mask{}
			found = Candidates
		}
		m.set(int(uint64(s[at]) - first))
	}

	return found, nil
}

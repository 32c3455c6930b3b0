package index

import (
	"bytes"
	"cmp"
	"fmt"
	"unicode"
)

// TextIndex is an inverted index: it maps a token to the rows of a string column that contain it. It is safe for concurrent
// use.
//
// Header fields: tokenizer u16 (1 is EachToken), its version u16, zero u32, rows u64, terms u64, width of row ids u8, length of
// the Unicode version u8, that version; then the first term of each page, as terms.
//
// A page: terms; a byte for the width of counts and one for that of ends; 2 bits for each term with the storage form of its
// rows (termPlace); the number of rows of each term, packed; the ends of their data, packed; data.
type TextIndex struct {
	pages  *pages
	firsts terms
	rows   int64
	terms  uint64
	width  uint
}

const (
	tokenizerID      = 1
	tokenizerVersion = 1
	textPageBytes    = 16 << 10 // target page size
	// MaxTokenBytes is the length of the longest token that is indexed.
	MaxTokenBytes = 128
)

// termPlace is the storage form of a term's posting list. The numbers are stored in files and never change.
type termPlace uint8

const (
	tooMany  termPlace = 0 // not stored, because the term is in many rows
	inList   termPlace = 1 // row ids, packed
	inBitmap termPlace = 2 // a roaring bitmap of row ids
)

// OpenTextIndex opens a serialized inverted index of size bytes, for a segment with the given row count. It returns nil if the
// index was built with another tokenizer or another version of Unicode.
func OpenTextIndex(read ReadFunc, size uint64, rows int64) (*TextIndex, error) {
	p, c, err := openPages(read, size)
	if p == nil || err != nil {
		return nil, err
	}

	tokenizer := c.u16()
	version := c.u16()
	c.zero(4)
	x := &TextIndex{pages: p, rows: int64(c.u64()), terms: c.u64(), width: c.width()}
	letters := string(c.bytes(uint64(c.u8())))
	if c.err == nil && (tokenizer != tokenizerID || version != tokenizerVersion || letters != unicode.Version) {
		return nil, nil
	}

	x.firsts = c.terms()
	if err := c.done(); err != nil {
		return nil, err
	}
	if x.rows != rows || x.firsts.n != p.n {
		return nil, fmt.Errorf("the text index has %d rows and %d page keys, expected %d and %d", x.rows, x.firsts.n, rows, p.n)
	}
	if x.width != widthOf(uint64(rows-1)) { // with a width of 0, a list could claim any number of rows
		return nil, fmt.Errorf("invalid row id width of %d bits for %d rows", x.width, rows)
	}

	return x, x.firsts.check()
}

// Held returns the index's memory use in bytes, excluding cached pages.
func (x *TextIndex) Held() int {
	if x == nil {
		return 0
	}
	return x.pages.held()
}

// Terms returns the number of distinct tokens.
func (x *TextIndex) Terms() int64 { return int64(x.terms) }

// textPage is a decoded page of an inverted index: its terms and their posting lists.
type textPage struct {
	terms        terms
	places       packedUints
	counts, ends packedUints
	data         []byte
}

func (x *TextIndex) page(i int) (p textPage, err error) {
	b, err := x.pages.page(i)
	if err != nil {
		return p, err
	}
	c := cursor{b: b}
	p.terms = c.terms()
	counts := c.width()
	ends := c.width()
	p.places = c.packed(p.terms.n, 2)
	p.counts = c.packed(p.terms.n, counts)
	p.ends = c.packed(p.terms.n, ends)
	p.data = c.b
	return p, c.err
}

// posting is a term's posting list: the rows that contain the term.
type posting struct {
	place termPlace
	count uint64
	data  []byte
}

func (x *TextIndex) posting(p textPage, i int) (t posting, err error) {
	from := uint64(0)
	to := p.ends.at(i)
	if i > 0 {
		from = p.ends.at(i - 1)
	}

	t = posting{place: termPlace(p.places.at(i)), count: p.counts.at(i)}
	switch {
	case to < from || to > uint64(len(p.data)):
		return t, fmt.Errorf("invalid posting list: bytes %d to %d of %d", from, to, len(p.data))
	case t.count == 0 || t.count > uint64(x.rows) || t.place > inBitmap:
		return t, fmt.Errorf("invalid posting list: %d of %d rows in storage form %d", t.count, x.rows, t.place)
	}

	t.data = p.data[from:to]
	if t.place == inList && len(t.data) != packedBytes(int(t.count), x.width) || t.place == tooMany && len(t.data) > 0 {
		return t, fmt.Errorf("invalid posting list: %d bytes for %d rows", len(t.data), t.count)
	}

	return t, nil
}

// list decodes a posting list and verifies that its rows ascend.
func (x *TextIndex) list(t posting) (someRows, error) {
	out := make(someRows, t.count)
	ids := packedUints{t.data, x.width}
	for i := range out {
		id := ids.at(i)
		if id >= uint64(x.rows) || i > 0 && uint32(id) <= out[i-1] {
			return nil, fmt.Errorf("invalid posting list: row %d is out of order, or not below %d", id, x.rows)
		}
		out[i] = uint32(id)
	}
	return out, nil
}

// Probe returns the rows that match a token search (HasToken), or nil if the inverted index cannot evaluate it.
func (x *TextIndex) Probe(leaf *Pred) (Probe, error) {
	if leaf.Op != HasToken || len(leaf.Keys[0]) > MaxTokenBytes {
		return nil, nil
	}

	t, err := x.find(leaf.Keys[0])
	if err != nil {
		return nil, fmt.Errorf("token %q: %w", leaf.Keys[0], err)
	}

	switch {
	case t.count == 0:
		return exactRows(nil), nil
	case t.place == inList:
		rows, err := x.list(t)
		return exactRows(rows), err
	case t.place == inBitmap:
		return bitmapRows(t.data), nil
	}

	return nil, nil
}

// find returns a token's posting list. The count is 0 if no row has it.
func (x *TextIndex) find(token []byte) (posting, error) {
	page, found, err := x.firsts.search(token)
	if !found {
		page--
	}
	if err != nil || page < 0 {
		return posting{}, err
	}

	p, err := x.page(page)
	if err != nil {
		return posting{}, err
	}

	i, found, err := p.terms.search(token)
	if err != nil || !found {
		return posting{}, err
	}

	return x.posting(p, i)
}

// exactRows is an ascending list of exactly the rows that match a comparison.
type exactRows someRows

func (e exactRows) Block(block int, m *Mask) (Match, error) {
	found, err := someRows(e).Block(block, m)
	if found == Candidates {
		found = Exact
	}
	return found, err
}

// bitmapRows is a roaring bitmap of exactly the rows that match a comparison.
type bitmapRows []byte

func (r bitmapRows) Block(block int, m *Mask) (Match, error) {
	*m = Mask{}
	n, err := addRows(r, block, m)
	if n == 0 {
		return NoRow, err
	}
	return Exact, err
}

// Check reads every page of the inverted index, and verifies the term order and each posting list's rows and count.
func (x *TextIndex) Check() error {
	var last []byte
	n := uint64(0)
	for i := range x.pages.n {
		p, err := x.page(i)
		if err == nil {
			err = p.terms.check()
		}
		if err != nil {
			return fmt.Errorf("page %d: %w", i, err)
		}
		if p.terms.n == 0 {
			return fmt.Errorf("text index page %d has no terms", i)
		}
		var bad error
		err = p.terms.each(func(k int, term []byte) {
			if bad == nil && n > 0 && bytes.Compare(last, term) >= 0 {
				bad = fmt.Errorf("text index page %d starts with a term that is out of order", i)
			}
			if bad == nil {
				bad = x.checkPosting(p, k)
			}
			last = append(last[:0], term...)
			n++
		})
		if err != nil || bad != nil {
			return fmt.Errorf("page %d: %w", i, cmp.Or(err, bad))
		}
	}
	if n != x.terms {
		return fmt.Errorf("the text index has %d terms, expected %d", n, x.terms)
	}

	return nil
}

func (x *TextIndex) checkPosting(p textPage, i int) error {
	t, err := x.posting(p, i)
	if err != nil {
		return err
	}
	switch t.place {
	case inList:
		_, err = x.list(t)
	case inBitmap:
		n := int64(0)
		n, err = checkRows(t.data, x.rows)
		if err == nil && uint64(n) != t.count {
			err = fmt.Errorf("a posting list has %d rows, expected %d", n, t.count)
		}
	}
	return err
}

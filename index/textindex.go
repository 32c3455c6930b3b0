package index

import (
	"bytes"
	"fmt"
	"unicode"
)

// TextIndex is an inverted index: it maps a token to the rows of a string column that contain it, with its frequency in
// each row. It also has the number of tokens of each row. It is safe for concurrent use.
//
// Header fields: tokenizer u16 (2 is EachToken), version u16, zero u32, rows u64, terms u64, width of row ids u8,
// length of the Unicode version u8, that version; then the first term of each term page, as terms.
//
// A term page: terms; a byte for the width of counts and one for the width of ends; a bit for each term, set if its
// rows are a bitmap; 5 bits for each term with the width of its frequencies; the number of rows of each term, packed;
// the ends of their data, packed; data. The data of a term: its frequencies minus 1, packed; then its rows, as packed
// row ids or as a roaring bitmap.
//
// One page for each block follows the term pages: see Lengths.
type TextIndex struct {
	pages  *pagesReader
	firsts termList // first term of each term page
	rows   int64
	terms  uint64 // number of distinct terms
	width  uint   // bit width of a row id
}

const (
	tokenizerID   = 2
	textVersion   = 2
	textPageBytes = 16 << 10 // target page size
	widthBits     = 5        // bits that store the width of a term's frequencies
	// MaxTokenBytes is the length of the longest token that is indexed.
	MaxTokenBytes = 128
)

// OpenTextIndex opens a serialized inverted index of size bytes, for a segment with the given row count. It returns nil
// if the index was built with another tokenizer, layout or version of Unicode.
func OpenTextIndex(read ReadFunc, size uint64, rows int64) (*TextIndex, error) {
	p, c, err := openPages(read, size)
	if p == nil || err != nil {
		return nil, err
	}

	tokenizer := c.u16()
	version := c.u16()
	c.zero(4)
	x := &TextIndex{pages: p, rows: int64(c.u64()), terms: c.u64(), width: c.width()}
	unicodeVersion := string(c.bytes(uint64(c.u8())))
	isSupported := tokenizer == tokenizerID && version == textVersion && unicodeVersion == unicode.Version
	if c.err == nil && !isSupported {
		return nil, nil
	}

	x.firsts = c.terms()
	if err := c.done(); err != nil {
		return nil, err
	}
	if x.rows != rows || x.firsts.n != p.n-x.blocks() {
		return nil, fmt.Errorf("the text index has %d rows and %d page keys, expected %d and %d",
			x.rows, x.firsts.n, rows, p.n-x.blocks())
	}
	if x.width != widthOf(uint64(rows-1)) { // with a width of 0, a list could claim any number of rows
		return nil, fmt.Errorf("invalid row id width of %d bits for %d rows", x.width, rows)
	}

	return x, x.firsts.check()
}

func (x *TextIndex) blocks() int { return int((x.rows + BlockRows - 1) / BlockRows) }

func (x *TextIndex) blockRows(block int) int {
	return int(min(x.rows-int64(block)*BlockRows, BlockRows))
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
	terms            termList
	isBitmap, widths packedUints
	counts, ends     packedUints
	data             []byte
}

func (x *TextIndex) page(i int) (p textPage, err error) {
	b, err := x.pages.page(i)
	if err != nil {
		return p, err
	}

	c := byteCursor{b: b}
	p.terms = c.terms()
	counts := c.width()
	ends := c.width()
	p.isBitmap = c.packed(p.terms.n, 1)
	p.widths = c.packed(p.terms.n, widthBits)
	p.counts = c.packed(p.terms.n, counts)
	p.ends = c.packed(p.terms.n, ends)
	p.data = c.b
	return p, c.err
}

// PostingList is a term's rows and frequencies in a segment, still encoded.
type PostingList struct {
	count    uint64
	repeats  packedUints // frequencies minus 1
	isBitmap bool
	data     []byte // the rows
}

func (x *TextIndex) posting(p textPage, i int) (t PostingList, err error) {
	from := uint64(0)
	to := p.ends.at(i)
	if i > 0 {
		from = p.ends.at(i - 1)
	}

	t = PostingList{isBitmap: p.isBitmap.at(i) == 1, count: p.counts.at(i)}
	switch {
	case to < from || to > uint64(len(p.data)):
		return t, fmt.Errorf("invalid posting list: bytes %d to %d of %d", from, to, len(p.data))
	case t.count == 0 || t.count > uint64(x.rows):
		return t, fmt.Errorf("invalid posting list: %d of %d rows", t.count, x.rows)
	}

	c := byteCursor{b: p.data[from:to]}
	t.repeats = c.packed(int(t.count), uint(p.widths.at(i)))
	t.data = c.b
	sizeMatches := t.isBitmap || len(t.data) == packedBytes(int(t.count), x.width)
	if c.err != nil || !sizeMatches {
		return t, fmt.Errorf("invalid posting list: %d bytes for %d rows", to-from, t.count)
	}

	return t, nil
}

// decodeRows decodes a posting list and verifies that its rows ascend.
func (x *TextIndex) decodeRows(t PostingList) (candidateRows, error) {
	out := make(candidateRows, t.count)
	ids := packedUints{t.data, x.width}
	for i := range out {
		id := ids.at(i)
		if id >= uint64(x.rows) || (i > 0 && uint32(id) <= out[i-1]) {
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
	case t.isBitmap:
		return bitmapRows(t.data), nil
	}

	rows, err := x.decodeRows(t)
	return exactRows(rows), err
}

// pageOf returns the term page that would contain a token, or -1 if the token precedes all terms.
func (x *TextIndex) pageOf(token []byte) (int, error) {
	page, found, err := x.firsts.search(token)
	if !found {
		page--
	}
	return page, err
}

// find returns a token's posting list. The count is 0 if no row has it.
func (x *TextIndex) find(token []byte) (PostingList, error) {
	page, err := x.pageOf(token)
	if err != nil || page < 0 {
		return PostingList{}, err
	}

	p, err := x.page(page)
	if err != nil {
		return PostingList{}, err
	}

	i, found, err := p.terms.search(token)
	if err != nil || !found {
		return PostingList{}, err
	}

	return x.posting(p, i)
}

// Find returns the posting lists of the terms that start with prefix and that accept selects. If accept is nil, the
// term must equal prefix.
func (x *TextIndex) Find(prefix []byte, accept func(term []byte) bool) (lists []PostingList, _ error) {
	if accept == nil {
		list, err := x.find(prefix)
		if list.count == 0 || err != nil {
			return nil, err
		}
		return []PostingList{list}, nil
	}

	first, err := x.pageOf(prefix)
	if err != nil {
		return nil, err
	}
	more := true
	for page := max(first, 0); page < x.firsts.n && more; page++ {
		lists, more, err = x.findInPage(lists, page, prefix, accept)
		if err != nil {
			return nil, err
		}
	}
	return lists, nil
}

// findInPage appends the results of Find in one page to lists. more reports whether the next page may have the prefix
// too.
func (x *TextIndex) findInPage(
	lists []PostingList, page int, prefix []byte, accept func([]byte) bool,
) (_ []PostingList, more bool, _ error) {
	p, err := x.page(page)
	if err != nil {
		return nil, false, err
	}
	first, _, err := p.terms.search(prefix)
	if err != nil {
		return nil, false, err
	}
	if first == p.terms.n {
		return lists, true, nil
	}

	// Front-coded terms can only be decoded from the start of their run.
	run := first / termRun
	w, err := p.terms.walk(run)
	if err != nil {
		return nil, false, err
	}
	for i := run * termRun; i < p.terms.n; i++ {
		if err := w.next(i%termRun == 0); err != nil {
			return nil, false, err
		}
		if i < first {
			continue
		}
		if !bytes.HasPrefix(w.term, prefix) {
			return lists, false, nil
		}
		if !accept(w.term) {
			continue
		}

		list, err := x.posting(p, i)
		if err != nil {
			return nil, false, err
		}
		lists = append(lists, list)
	}
	return lists, true, nil
}

// exactRows is an ascending list of exactly the rows that match a comparison.
type exactRows candidateRows

func (e exactRows) Block(block int, m *Mask) (Match, error) {
	found, err := candidateRows(e).Block(block, m)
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

// Check reads every page of the inverted index, and verifies the term order, each posting list's rows and count, and
// the lengths.
func (x *TextIndex) Check() error {
	var last []byte
	n := uint64(0)
	for i := range x.firsts.n {
		p, err := x.page(i)
		if err != nil {
			return fmt.Errorf("page %d: %w", i, err)
		}
		if err := p.terms.check(); err != nil {
			return fmt.Errorf("page %d: %w", i, err)
		}
		if p.terms.n == 0 {
			return fmt.Errorf("text index page %d has no terms", i)
		}

		w := termWalk{rest: p.terms.data}
		for k := range p.terms.n {
			if err := w.next(k%termRun == 0); err != nil {
				return fmt.Errorf("page %d: %w", i, err)
			}
			if n > 0 && bytes.Compare(last, w.term) >= 0 {
				return fmt.Errorf("page %d: text index page %d starts with a term that is out of order", i, i)
			}
			if err := x.checkPosting(p, k); err != nil {
				return fmt.Errorf("page %d: %w", i, err)
			}
			last = append(last[:0], w.term...)
			n++
		}
	}
	if n != x.terms {
		return fmt.Errorf("the text index has %d terms, expected %d", n, x.terms)
	}

	return x.checkLengths()
}

func (x *TextIndex) checkPosting(p textPage, i int) error {
	t, err := x.posting(p, i)
	if err != nil {
		return err
	}
	if !t.isBitmap {
		_, err = x.decodeRows(t)
		return err
	}

	n, err := checkRows(t.data, x.rows)
	if err != nil {
		return err
	}
	if uint64(n) != t.count {
		return fmt.Errorf("a posting list has %d rows, expected %d", n, t.count)
	}
	return nil
}

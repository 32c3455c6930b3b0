package codec

import (
	"fmt"
	"math"
	"sync"
	"unsafe"

	"github.com/tarnlake/tarn/format/kern"
)

// Text is a view of encoded byte strings that a scan can search without decoding them all. A dictionary keeps its
// codes, so a condition is evaluated once for each distinct value. Other text is searched in its stored form, and only
// requested rows are decoded. The view refers to the bytes of the page. It is safe for concurrent use.
type Text struct {
	n      int
	values Strings
	codes  *Ints    // nil unless dictionary-encoded
	plain  textView // nil if dictionary-encoded

	partial fieldsView // replaces plain in a view for lookups; see IsPartial

	shared  *SharedTexts // the column's shared dictionary, or nil
	numbers []uint32     // number in shared of each code; nil: codes are numbers
}

// textView is a view of byte strings without a dictionary. Methods cannot fail after the rows have been verified.
type textView interface {
	kern.Text
	// read returns the values of the given rows, or of all rows if rows is nil.
	read(rows []int32) Strings
	// heads sets dst, which has one element per row, to the Head of each value.
	heads(dst []int64)
}

// uncheckedText is a view of compressed text whose codes are checked for corruption only on request.
type uncheckedText interface {
	check() error
	checkRows(rows []int32) error
}

// Check verifies that all strings can be decoded. The first call takes about a tenth of the decoding time; later calls
// are free.
func (t *Text) Check() error {
	if u, ok := t.plain.(uncheckedText); ok {
		return u.check()
	}
	return nil
}

// CheckRows verifies that the given rows' strings can be decoded. Other rows must then not be read, and the view must
// not be searched.
func (t *Text) CheckRows(rows []int32) error {
	if t.IsPartial() {
		_, err := t.partial.decode(rows)
		return err
	}
	if u, ok := t.plain.(uncheckedText); ok {
		return u.checkRows(rows)
	}
	return nil
}

// Len returns the number of values.
func (t *Text) Len() int { return t.n }

// Codes returns the dictionary values and each row's code, an index into the values. ok is false if the text is not
// dictionary-encoded. A constant counts as a dictionary. Some values may occur in no row.
func (t *Text) Codes() (values Strings, codes *Ints, ok bool) {
	if t.numbers != nil {
		return t.shared.pick(t.numbers), t.codes, true
	}
	return t.values, t.codes, t.codes != nil
}

// Shared returns the column's shared dictionary, the shared code for each page-local code (nil if they are equal), and
// each row's code. The dictionary is nil if the page has a local dictionary.
func (t *Text) Shared() (dictionary *SharedTexts, numbers []uint32, codes *Ints) {
	return t.shared, t.numbers, t.codes
}

// Search returns the view as searchable text. ok is false if it is dictionary-encoded; search the values of Codes
// instead. Check must have succeeded.
func (t *Text) Search() (text kern.Text, ok bool) { return t.plain, t.plain != nil }

// Read returns the values of rows, or of all rows for nil. The rows must be distinct and verified. Other rows are not
// decoded if the encoding allows it. The values may share memory with the page, so callers must not change them. The
// text must not be dictionary-encoded.
func (t *Text) Read(rows []int32) Strings {
	if t.IsPartial() {
		return t.partial.read(rows)
	}
	if t.plain == nil {
		panic("BUG: codec: Read called on dictionary-encoded text")
	}
	return t.plain.read(rows)
}

// NextHasCodes reports whether the page's next strings are dictionary-encoded or constant, so that their view has
// codes.
func (d *Decoder) NextHasCodes() bool {
	next, err := d.peek()
	return err == nil && (next.enc == Constant || next.enc == Dictionary || next.enc == Shared)
}

// ViewStrings returns a searchable view of the page's next n byte strings. Before values are read, Check or CheckRows
// must succeed.
func (d *Decoder) ViewStrings(n int) (*Text, error) {
	next, err := d.peek()
	if err != nil {
		return nil, err
	}

	switch next.enc {
	case Constant:
		return d.viewConstantBytes(n)
	case Dictionary:
		return d.viewDictionaryStrings(n)
	case Shared:
		return d.viewSharedStrings(n)
	case Fields:
		return d.viewFields(n)
	}

	next, err = d.node(Bytes, n, 1)
	if err != nil {
		return nil, err
	}

	var v textView
	switch next.enc {
	case FSST:
		v, err = d.viewSymbols(next)
	case Raw:
		v, err = d.viewPlainStrings(next)
	default:
		err = next.invalidEncoding()
	}
	if err != nil {
		return nil, err
	}

	return &Text{n: n, plain: v}, nil
}

// viewSymbols returns a view of FSST text and charges it to the memory budget. The decoded text must also fit in the
// budget, but is not charged.
func (d *Decoder) viewSymbols(n pageNode) (textView, error) {
	if err := d.Spend(int64(unsafe.Sizeof(kern.Symbols{}))); err != nil {
		return nil, err
	}
	t, err := readSymbolText(d, n, func() (*textRows, error) { return viewRows(d, n.count, 2) })
	if err != nil {
		return nil, err
	}
	return t, d.checkBudget(int64(n.count+1)*4 + int64(t.size))
}

// viewPlainStrings returns a view of strings without dictionary or FSST encoding. It aliases the page, unless the bytes
// are compressed.
func (d *Decoder) viewPlainStrings(n pageNode) (textView, error) {
	if err := n.checkNoParam(); err != nil {
		return nil, err
	}
	rows, err := viewRows(d, n.count, 2)
	if err != nil {
		return nil, err
	}
	if err := d.checkBudget(int64(n.count+1) * 4); err != nil {
		return nil, err
	}
	data, err := d.viewBlob(rows.total(), 2)
	return plainText{rows, data}, err
}

// viewBlob returns the page's next n bytes of string data. They alias the page, unless they need zstd decompression.
func (d *Decoder) viewBlob(n, depth int) ([]byte, error) {
	blob, err := d.peek()
	if err != nil {
		return nil, err
	}
	if blob.enc != Raw {
		data, err := d.allocBytes(int64(n), func(n int) []byte { return make([]byte, n) })
		if err != nil {
			return nil, err
		}
		return data, getBlob(d, data, depth)
	}

	blob, err = d.node(Blob, n, depth)
	if err != nil {
		return nil, err
	}
	if err := blob.checkNoParam(); err != nil {
		return nil, err
	}

	return d.buffer(n)
}

// viewFields returns a view of strings in the Fields (text pattern) encoding. It charges the decoded size to the memory
// budget: an upper bound or, if that does not fit, the exact size.
func (d *Decoder) viewFields(n int) (*Text, error) {
	next, err := d.node(Bytes, n, 1)
	if err != nil {
		return nil, err
	}

	f, err := readFields(d, next)
	if err != nil {
		return nil, err
	}

	bytes := int64(f.maxLength()) * int64(n)
	if bytes > min(d.budget, math.MaxInt32) {
		bytes = f.size()
	}
	if bytes > math.MaxInt32 {
		return nil, fmt.Errorf("%d bytes of strings: %w", bytes, ErrTooLarge)
	}

	return &Text{n: n, plain: f}, d.Spend(bytes)
}

// plainText is a view of uncompressed text.
type plainText struct {
	rows *textRows // positions in data
	data []byte
}

// Rows returns the number of rows.
func (t plainText) Rows() int { return t.rows.n }

// Equal clears the mask bits of the rows that differ from s.
func (t plainText) Equal(m []kern.Mask, s []byte) { t.search(m, s, kern.Strings.Equal) }

// HasPrefix clears the mask bits of the rows that do not begin with s.
func (t plainText) HasPrefix(m []kern.Mask, s []byte) { t.search(m, s, kern.Strings.HasPrefix) }

// HasSuffix clears the mask bits of the rows that do not end with s.
func (t plainText) HasSuffix(m []kern.Mask, s []byte) { t.search(m, s, kern.Strings.HasSuffix) }

// Contains clears the mask bits of the rows that do not contain s. If at least half of the rows are selected, it
// searches all text at once, because that is faster.
func (t plainText) Contains(m []kern.Mask, s []byte) {
	if kern.CountMasks(m) < t.Rows()/2 {
		t.search(m, s, kern.Strings.Contains)
		return
	}
	scratch := takeScratch()
	defer scratch.release()
	kern.Strings{Offsets: t.rows.allIn(scratch), Data: t.data}.Contains(m, s)
}

// search applies the string filter keep, with search string s, to each vector that has a selected row in m.
func (t plainText) search(m []kern.Mask, s []byte, keep func(text kern.Strings, m []kern.Mask, s []byte)) {
	scratch := takeScratch()
	defer scratch.release()
	for k := range m {
		if m[k].Any() {
			keep(kern.Strings{Offsets: t.rows.vector(&scratch.offsets, k), Data: t.data}, m[k:k+1], s)
		}
	}
}

func (t plainText) read(rows []int32) Strings {
	if rows == nil {
		return Strings{Offsets: t.rows.allOffsets(make([]int32, t.rows.n+1)), Data: t.data}
	}

	scratch := takeScratch()
	defer scratch.release()
	spans := t.rows.spans(rows, scratch)
	out := Strings{Offsets: make([]int32, len(rows)+1)}
	size := 0
	for i, s := range spans {
		size += int(s.to - s.from)
		out.Offsets[i+1] = int32(size)
	}

	out.Data = make([]byte, size)
	for i, s := range spans {
		copy(out.Data[out.Offsets[i]:], t.data[s.from:s.to])
	}

	return out
}

// textScratch is reusable memory for decoded text.
type textScratch struct {
	offsets [kern.Vector + 1]int32 // offsets of one vector
	data    []byte
	spans   []rowSpan // positions of the rows being read
	all     []int32   // offsets of all rows
}

// maxScratch is the largest text decoding buffer that is retained for the next search, in bytes.
const maxScratch = 1 << 20

var textScratches = sync.Pool{New: func() any { return new(textScratch) }}

func takeScratch() *textScratch { return textScratches.Get().(*textScratch) }

func (s *textScratch) release() {
	if len(s.data)+8*cap(s.spans)+4*cap(s.all) <= maxScratch {
		textScratches.Put(s)
	}
}

// room returns a padded buffer for the decoded text of the given number of FSST codes.
func (s *textScratch) room(t *symbolText, codes int) []byte {
	return s.bytes(min(codes*maxSymbol, t.size) + 2*maxSymbol)
}

// bytes returns a reusable text buffer of at least n bytes.
func (s *textScratch) bytes(n int) []byte {
	if n > len(s.data) {
		s.data = make([]byte, max(n, 2*len(s.data)))
	}
	return s.data
}

// text decodes a row's FSST codes. The result is valid until the scratch buffer's next use.
func (s *textScratch) text(t *symbolText, codes []byte) []byte {
	dst := s.room(t, len(codes))
	return dst[:t.expand(dst, codes)]
}

func (d *Decoder) viewConstantBytes(n int) (*Text, error) {
	next, err := d.node(Bytes, n, 1)
	if err != nil {
		return nil, err
	}
	if err := next.checkNoParam(); err != nil {
		return nil, err
	}
	v, err := d.anyBuffer()
	if err != nil {
		return nil, err
	}
	return &Text{
		n:      n,
		values: Strings{Offsets: []int32{0, int32(len(v))}, Data: v},
		codes:  &Ints{n, constantView(0)},
	}, nil
}

func (d *Decoder) viewDictionaryStrings(n int) (*Text, error) {
	next, err := d.node(Bytes, n, 1)
	if err != nil {
		return nil, err
	}

	distinct, err := next.distinct()
	if err != nil {
		return nil, err
	}

	codes, err := viewCodes(d, n, distinct, 1)
	if err != nil {
		return nil, err
	}

	next, err = d.peek()
	if err == nil && next.enc == Shared {
		numbers, err := d.viewSharedValues(distinct)
		return &Text{n: n, shared: d.shared, numbers: numbers, codes: codes}, err
	}

	values, err := getDistinct(d, distinct, 2)
	return &Text{n: n, values: values, codes: codes}, err
}

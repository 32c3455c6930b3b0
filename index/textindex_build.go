package index

import (
	"bytes"
	"encoding/binary"
	"slices"
	"unicode"

	"github.com/RoaringBitmap/roaring/v2"
	"github.com/apache/arrow-go/v18/arrow/array"
)

// TextIndexBuilder builds a column's inverted index (TextIndex) from its blocks, which are added in order. The output
// is deterministic. It is not safe for concurrent use.
type TextIndexBuilder struct {
	dict    *keyDictionary
	terms   []pendingPostings // the postings of each code
	lengths [][]byte          // a page for each block
	rows    int64
	bytes   int // approximate memory use
}

// pendingPostings is a term's posting list under construction.
type pendingPostings struct {
	last   uint32 // the last row added
	deltas []byte // a uvarint for each occurrence: its row minus the previous row
}

const (
	termBytes = 100       // memory of a term without its rows, in bytes
	maxHeld   = 512 << 20 // bytes; a segment that needs more has no index
)

// NewTextIndexBuilder returns a builder for a string column's inverted index.
func NewTextIndexBuilder() *TextIndexBuilder { return &TextIndexBuilder{dict: newKeyDictionary()} }

// Add adds the tokens of the column's next block to the inverted index. It returns false if the column will have no
// index, because it would take too much memory; then further calls are useless.
func (x *TextIndexBuilder) Add(arr *array.String) bool {
	var scratch [64]byte
	lengths := make([]uint64, arr.Len())
	for i := range arr.Len() {
		if arr.IsValid(i) {
			row := uint32(x.rows) + uint32(i)
			EachToken(arr.Value(i), scratch[:0], func(token []byte) bool {
				x.add(token, row)
				lengths[i]++
				return true
			})
		}
		if x.bytes > maxHeld {
			return false
		}
	}

	x.rows += int64(arr.Len())
	page := NewLengths(lengths).page()
	x.lengths = append(x.lengths, page)
	x.bytes += cap(page)
	return true
}

func (x *TextIndexBuilder) add(token []byte, row uint32) {
	if len(token) > MaxTokenBytes {
		return
	}

	code := int(x.dict.keyCode(token))
	if code == len(x.terms) {
		x.terms = append(x.terms, pendingPostings{})
		x.bytes += termBytes + len(token)
	}

	t := &x.terms[code]
	before := cap(t.deltas)
	t.deltas = binary.AppendUvarint(t.deltas, uint64(row-t.last))
	x.bytes += cap(t.deltas) - before
	t.last = row
}

// Held returns the builder's approximate memory use between blocks, in bytes.
func (x *TextIndexBuilder) Held() int64 { return int64(x.bytes) }

// decode returns a term's rows, and its frequency in each row minus 1.
func (t *pendingPostings) decode() (rows []uint32, repeats []uint64) {
	row := uint32(0)
	for rest := t.deltas; len(rest) > 0; {
		d, n := binary.Uvarint(rest)
		rest = rest[n:]
		if d == 0 && rows != nil {
			repeats[len(repeats)-1]++
			continue
		}
		row += uint32(d)
		rows = append(rows, row)
		repeats = append(repeats, 0)
	}
	return rows, repeats
}

// Finish returns the serialized inverted index.
func (x *TextIndexBuilder) Finish() ([]byte, error) {
	if x.rows == 0 {
		return nil, nil
	}

	order := make([]int, len(x.terms))
	for i := range order {
		order[i] = i
	}

	slices.SortFunc(order, func(a, b int) int { return bytes.Compare(x.dict.keys[a], x.dict.keys[b]) })
	w := textWriter{width: widthOf(uint64(x.rows - 1))}
	for _, code := range order {
		if err := w.add(x.dict.keys[code], &x.terms[code]); err != nil {
			return nil, err
		}
	}
	w.closePage()

	fields := le.AppendUint16(nil, tokenizerID)
	fields = le.AppendUint16(fields, textVersion)
	fields = le.AppendUint32(fields, 0)
	fields = le.AppendUint64(fields, uint64(x.rows))
	fields = le.AppendUint64(fields, uint64(len(order)))
	fields = append(fields, byte(w.width), byte(len(unicode.Version)))
	fields = append(fields, unicode.Version...)
	return pagesOf(appendTerms(fields, w.firsts), append(w.pages, x.lengths...)), nil
}

// textWriter writes text index pages.
type textWriter struct {
	width  uint
	firsts [][]byte
	pages  [][]byte

	// State of the current page.
	keys                           [][]byte
	size                           int // bytes of keys
	isBitmap, widths, counts, ends []uint64
	data                           []byte
}

func (w *textWriter) add(key []byte, t *pendingPostings) error {
	rows, repeats := t.decode()
	width := widthOf(slices.Max(repeats))
	data, isBitmap, err := w.appendRows(appendPacked(nil, repeats, width), rows)
	if err != nil {
		return err
	}
	if len(data) >= textPageBytes { // a search for a rare term must not read the list of a common term
		w.closePage()
	}

	w.keys = append(w.keys, key)
	w.size += len(key)
	w.data = append(w.data, data...)
	w.isBitmap = append(w.isBitmap, isBitmap)
	w.widths = append(w.widths, uint64(width))
	w.counts = append(w.counts, uint64(len(rows)))
	w.ends = append(w.ends, uint64(len(w.data)))
	if w.size+len(w.data) >= textPageBytes {
		w.closePage()
	}

	return nil
}

// appendRows appends rows as packed row ids or as a roaring bitmap, whichever is smaller. isBitmap is 0 or 1.
func (w *textWriter) appendRows(data []byte, rows []uint32) (_ []byte, isBitmap uint64, _ error) {
	bitmap := roaring.BitmapOf(rows...)
	bitmap.RunOptimize()
	if int(bitmap.GetSerializedSizeInBytes()) < packedBytes(len(rows), w.width) {
		b, err := bitmap.ToBytes()
		return append(data, b...), 1, err
	}
	ids := make([]uint64, len(rows))
	for i, r := range rows {
		ids[i] = uint64(r)
	}
	return appendPacked(data, ids, w.width), 0, nil
}

func (w *textWriter) closePage() {
	if len(w.keys) == 0 {
		return
	}

	counts := widthOf(slices.Max(w.counts))
	ends := widthOf(uint64(len(w.data)))
	b := appendTerms(nil, w.keys)
	b = append(b, byte(counts), byte(ends))
	b = appendPacked(b, w.isBitmap, 1)
	b = appendPacked(b, w.widths, widthBits)
	b = appendPacked(b, w.counts, counts)
	b = appendPacked(b, w.ends, ends)
	w.firsts = append(w.firsts, w.keys[0])
	w.pages = append(w.pages, append(b, w.data...))
	*w = textWriter{width: w.width, firsts: w.firsts, pages: w.pages}
}

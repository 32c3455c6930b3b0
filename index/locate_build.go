package index

import (
	"cmp"
	"math/bits"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
)

// LookupBuilder builds the Bloom filter and the lookup index (Locator) of a column from its blocks, which are added in
// order. It is not safe for concurrent use.
//
// It stores the hash of each key that is not null as an entry, in the order of
// rows. Until the first null, the number of an entry is its row.
type LookupBuilder struct {
	hashes  [][]uint64 // chunks of chunkEntries, the last one shorter
	rowsOf  [][]uint32 // the row of each entry, in the same chunks; nil while these are equal
	entries int
	rows    uint64
}

// chunkEntries is the number of lookup index entries in one allocation. Chunks avoid copying when more entries are
// added.
const (
	chunkBits    = 16
	chunkEntries = 1 << chunkBits
)

// NewLookupBuilder returns a builder for a column's Bloom filter and lookup index. The column type must not be nested
// (see Bounded).
func NewLookupBuilder() *LookupBuilder { return new(LookupBuilder) }

// Held returns the builder's approximate memory use between blocks in bytes, including the allocations of Finish.
func (l *LookupBuilder) Held() int64 {
	const finish = 10 // bytes for each entry: its position, and its part of the section
	return chunkEntries * int64((8+finish)*len(l.hashes)+4*len(l.rowsOf))
}

// Add adds the column's next block to the lookup index. It returns false if the column will have no index, because the
// segment has more than MaxLookupRows rows; then further calls are useless.
func (l *LookupBuilder) Add(s *Scratch, arr arrow.Array) bool {
	if l.rows+uint64(arr.Len()) > MaxLookupRows {
		l.hashes = nil
		l.rowsOf = nil
		return false
	}

	valid := validity(arr)
	if valid.bits != nil && l.rowsOf == nil {
		l.numberRows()
	}

	words, isWords := appendWords(s.words[:0], arr)
	s.words = words
	if isWords && arr.DataType().ID() != arrow.BOOL {
		l.addWords(words, valid)
	} else {
		l.addKeys(s, arr, valid)
	}

	l.rows += uint64(arr.Len())
	return true
}

// addWords adds a block's numeric keys to the lookup index. It reuses the hash of equal adjacent keys.
func (l *LookupBuilder) addWords(words []uint64, valid rowBits) {
	if len(words) == 0 {
		return
	}
	last := words[0]
	hash := hashWord(words[0])
	for i, word := range words {
		if word != last {
			last = word
			hash = hashWord(word)
		}
		if valid.isSet(i) {
			l.add(hash, i)
		}
	}
}

func (l *LookupBuilder) addKeys(s *Scratch, arr arrow.Array, valid rowBits) {
	s.key = slices.Grow(s.key[:0], 16) // the longest key that needs scratch memory
	for i := range arr.Len() {
		if valid.isSet(i) {
			l.add(HashKey(keyAt(s.key, arr, i)), i)
		}
	}
}

// add adds a lookup index entry with the key hash of the current block's row i.
func (l *LookupBuilder) add(hash uint64, i int) {
	chunk := l.entries >> chunkBits
	if chunk == len(l.hashes) {
		l.hashes = append(l.hashes, make([]uint64, 0, chunkEntries))
	}
	l.hashes[chunk] = append(l.hashes[chunk], hash)
	if l.rowsOf != nil {
		if chunk == len(l.rowsOf) {
			l.rowsOf = append(l.rowsOf, make([]uint32, 0, chunkEntries))
		}
		l.rowsOf[chunk] = append(l.rowsOf[chunk], uint32(l.rows)+uint32(i))
	}
	l.entries++
}

// numberRows records the row number of each lookup index entry so far. After the first null, entry numbers no longer
// equal row numbers.
func (l *LookupBuilder) numberRows() {
	l.rowsOf = make([][]uint32, 0, len(l.hashes)+1)
	for entry := range l.entries {
		if entry&(chunkEntries-1) == 0 {
			l.rowsOf = append(l.rowsOf, make([]uint32, 0, chunkEntries))
		}
		chunk := &l.rowsOf[entry>>chunkBits]
		*chunk = append(*chunk, uint32(entry))
	}
}

func (l *LookupBuilder) hash(entry uint32) uint64 {
	return l.hashes[entry>>chunkBits][entry&(chunkEntries-1)]
}

func (l *LookupBuilder) row(entry uint32) uint32 {
	if l.rowsOf == nil {
		return entry
	}
	return l.rowsOf[entry>>chunkBits][entry&(chunkEntries-1)]
}

// Finish returns the serialized Bloom filter and lookup index. The builder must not be used afterwards.
func (l *LookupBuilder) Finish() (bloom, locator []byte) {
	if l.rows == 0 {
		return nil, nil
	}
	w := newLocatorWriter(l)
	w.writePages()
	filter := newBloomFilter(w.distinct)
	for i, chunk := range l.hashes {
		filter.add(chunk)
		l.hashes[i] = nil
	}
	return filter.section(), w.pages.finish()
}

// locatorWriter serializes a lookup index.
type locatorWriter struct {
	builder  *LookupBuilder
	pageBits uint
	width    uint // bit width of a row id
	pages    *pagesWriter
	distinct int // number of distinct hashes
	sorter   pageSorter
	rows     []uint64 // scratch
}

// locatorEntry is a lookup index entry with its key hash.
type locatorEntry struct {
	hash  uint64
	entry uint32
}

// pageBitsFor returns how many hash bits select the page in a lookup index with n entries.
func pageBitsFor(n int) (bits uint) {
	for n>>bits > locatorPageMost {
		bits++
	}
	return bits
}

func newLocatorWriter(l *LookupBuilder) *locatorWriter {
	w := &locatorWriter{builder: l, pageBits: pageBitsFor(l.entries), width: widthOf(l.rows - 1)}
	fields := le.AppendUint64(nil, uint64(l.entries))
	fields = le.AppendUint64(fields, l.rows)
	fields = append(fields, byte(w.pageBits), byte(w.width), 0, 0, 0, 0, 0, 0)

	const spare = 4*locatorParts + 1 // per page: the part ends, and a partial byte
	pageCount := 1 << w.pageBits
	entryBytes := packedBytes(l.entries, locatorKept+w.width)
	w.pages = newPagesWriter(fields, pageCount, entryBytes+spare*pageCount+packedSpare)
	return w
}

// writePages sorts the lookup index entries by page and writes each page.
func (w *locatorWriter) writePages() {
	order, starts := w.byPage()
	for i, start := range starts[:len(starts)-1] {
		entries := order[start:starts[i+1]]
		w.writePage(w.sorter.sort(w.builder, entries, w.pageBits))
		w.pages.endPage()
	}
}

// byPage returns the lookup index entries grouped by page, and the page boundaries.
func (w *locatorWriter) byPage() (order []uint32, starts []int) {
	starts = make([]int, 1<<w.pageBits+1)
	for _, chunk := range w.builder.hashes {
		for _, h := range chunk {
			starts[topBits(h, w.pageBits)+1]++
		}
	}

	for i := range len(starts) - 1 {
		starts[i+1] += starts[i]
	}

	order = make([]uint32, w.builder.entries)
	at := slices.Clone(starts)
	entry := uint32(0)
	for _, chunk := range w.builder.hashes {
		for _, h := range chunk {
			page := &at[topBits(h, w.pageBits)]
			order[*page] = entry
			*page++
			entry++
		}
	}

	return order, starts
}

func (w *locatorWriter) writePage(found []locatorEntry) {
	if len(found) == 0 {
		return
	}

	var ends [locatorParts]uint32
	start := len(w.pages.b)
	b := append(w.pages.b, make([]byte, 4*locatorParts)...)
	w.rows = w.rows[:0]
	for i, f := range found {
		part, kept := partOf(f.hash, w.pageBits)
		ends[part] = uint32(i + 1)
		b = le.AppendUint16(b, kept)
		w.rows = append(w.rows, uint64(w.builder.row(f.entry)))
		if i == 0 || f.hash != found[i-1].hash {
			w.distinct++
		}
	}

	last := uint32(0)
	for part, e := range ends { // a part without rows ends where it starts
		last = max(last, e)
		le.PutUint32(b[start+4*part:], last)
	}

	w.pages.b = appendPacked(b, w.rows, w.width)
}

// pageSorter sorts the entries of a lookup index page by hash and then by row. Hashes are evenly distributed, so the
// bits after the page number put nearly every entry in its final position.
type pageSorter struct {
	ends [1<<sortBits + 1]uint32
	out  []locatorEntry
}

const sortBits = 10

// sort returns one lookup index page's entries, sorted by hash and row. They are valid until the next call.
func (s *pageSorter) sort(l *LookupBuilder, entries []uint32, pageBits uint) []locatorEntry {
	s.out = slices.Grow(s.out[:0], 2*len(entries))[:2*len(entries)]
	in := s.out[len(entries):]
	out := s.out[:len(entries)]
	clear(s.ends[:])
	for i, e := range entries {
		in[i] = locatorEntry{l.hash(e), e}
		s.ends[topBits(in[i].hash<<pageBits, sortBits)+1]++
	}

	for i := range len(s.ends) - 1 {
		s.ends[i+1] += s.ends[i]
	}

	for _, x := range in { // ends[i] goes from the start of i to its end
		at := &s.ends[topBits(x.hash<<pageBits, sortBits)]
		out[*at] = x
		*at++
	}

	start := uint32(0)
	for _, end := range s.ends[:1<<sortBits] {
		if end-start > 1 {
			slices.SortFunc(out[start:end], compareLocatorEntries)
		}
		start = end
	}

	return out
}

func compareLocatorEntries(a, b locatorEntry) int {
	if a.hash != b.hash {
		return cmp.Compare(a.hash, b.hash)
	}
	return int(a.entry) - int(b.entry)
}

// hashWord is HashKey for a numeric key: xxh64 of its eight bytes.
func hashWord(word uint64) uint64 {
	const p1 uint64 = 11400714785074694791
	const p2 uint64 = 14029467366897019727
	const p3 uint64 = 1609587929392839161
	const p4 uint64 = 9650029242287828579
	const p5 uint64 = 2870177450012600261
	k := bits.RotateLeft64(bits.ReverseBytes64(word)*p2, 31) * p1
	h := bits.RotateLeft64((p5+8)^k, 27)*p1 + p4
	h = (h ^ h>>33) * p2
	h = (h ^ h>>29) * p3
	return h ^ h>>32
}

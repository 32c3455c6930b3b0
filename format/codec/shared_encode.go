package codec

import (
	"bytes"
	"encoding/binary"
	"math/bits"

	"github.com/tarnlake/tarn/format/kern"
	"github.com/tarnlake/tarn/internal/seeded"
)

// SharedBuilder builds the string dictionary that all pages of one column share. Each value has a number, in the order
// of first appearance. For each block it decides whether sharing is cheaper than a dictionary in the page. The output
// is deterministic. It is not safe for concurrent use.
type SharedBuilder struct {
	hashSlots
	keys         []stringKey // the key of each number, copied once a page uses it
	seen         []uint32    // maps a value's number to the last block that has it
	arena        []byte
	bytes        int    // total length of all keys
	room         int    // limit for the memory of texts and keys, in bytes
	block        uint32 // number of the current block, from 1
	sharedBlocks uint32 // blocks whose values are all shared
	pages        int    // number of pages with shared values
}

// Size limits of a column's shared dictionary.
const (
	// MaxShared is the maximum number of values in a shared dictionary.
	MaxShared = 1 << 16
	// MaxSharedBytes is the maximum total length of a shared dictionary's values.
	MaxSharedBytes = 4 << 20
	// keyBytes is the memory for a key without its text.
	keyBytes = 64
)

// lateRows is the number of trailing rows of a block that are used to estimate how many new values the next block will
// have.
const lateRows = 1 << 13

// NewSharedBuilder returns a builder for a column's shared dictionary, with a memory limit of about room bytes.
func NewSharedBuilder(room int) *SharedBuilder { return &SharedBuilder{room: room} }

// Held returns the builder's approximate memory use in bytes.
func (b *SharedBuilder) Held() int64 { return int64(b.bytes + len(b.keys)*keyBytes) }

// Complete reports whether a page uses the column's shared dictionary, and that dictionary contains every value of the
// column.
func (b *SharedBuilder) Complete() bool { return b.pages > 0 && b.sharedBlocks == b.block }

// Share lets the strings of the current page use the column's shared dictionary, which b builds. more means that this
// block is full, so further blocks will follow.
func (e *Encoder) Share(b *SharedBuilder, more bool) {
	e.shared = b
	e.hasMoreBlocks = more
	b.block++
}

// blockValues holds one block's string statistics, for choosing between a shared and a page-local dictionary.
type blockValues struct {
	rows     int
	firstNew int // numbers from here on are new
	distinct int
	text     int  // bytes of the distinct values
	fresh    int  // bytes of the new values
	late     int  // values that first came in the last rows of the block
	runs     int  // number of runs of equal values
	tooMany  bool // too many new values for any dictionary
}

// A dictionary is abandoned early if the first trialRows rows of a block add more than maxTrialValues values to it.
const (
	trialRows      = 1 << 13
	maxTrialValues = trialRows * 17 / 20
)

// maxDistinct returns the maximum number of distinct values for which a dictionary is useful, for the given row count.
func maxDistinct(rows int) int { return max(1, rows/3) }

// putShared writes s with shared dictionary codes, with a page-local dictionary, or as text, and reports whether it
// did. It does not handle blocks with a single value, or blocks that do not fit in the dictionary.
func (e *Encoder) putShared(b *SharedBuilder, c *pastChoice, s Strings) bool {
	t := &e.strings
	t.codes = resized(t.codes, s.rows())
	v, ok := b.assignCodes(s, t.codes)
	all := len(b.keys)
	if ok && v.sharePays(all, e.hasMoreBlocks) {
		codeBytes := v.sharedCodesSize(all) + v.freshCodesSize(all)
		if e.dictionaryPays(c, s, codeBytes, v.fresh) {
			b.commit(v)
			e.putNumbers(b, c, v)
			e.texts = Distinct{v.distinct, v.text}
			return true
		}
	}

	// The page does not use the shared dictionary, so its new values must not stay there.
	defer b.rollBack(v)
	if !v.tooMany && (!ok || v.distinct == 1) {
		return false
	}

	if ok && v.distinct <= maxDistinct(v.rows) {
		codeBytes := packedCodes(v.rows, v.distinct) + v.distinct
		if e.dictionaryPays(c, s, codeBytes, v.text) {
			b.buildLocal(t, v)
			e.putDictionaryStrings(c, v.rows)
			return true
		}
	}

	e.putText(c, s, e.root())
	return true
}

// assignCodes sets rows to each string's shared dictionary code, assigning codes to new values. It returns false if
// there are too many new values for a dictionary, or if all rows are null. Null rows must be empty.
func (b *SharedBuilder) assignCodes(s Strings, rows []uint32) (v blockValues, ok bool) {
	v = blockValues{rows: s.rows(), firstNew: len(b.keys)}
	first := 0
	for first < v.rows && s.null(first) {
		first++
	}
	if first == v.rows {
		b.sharedBlocks++
		return v, false
	}
	code, ok := b.codeOf(&v, 0, s.value(first)) // leading nulls get this code
	if !ok {
		return v, false
	}

	var recent recentStrings
	for i := range rows {
		x := s.Data[s.Offsets[i]:s.Offsets[i+1]]
		if len(x) > 0 || !s.null(i) {
			key := shortKeyOf(x)
			e := &recent[key.slot()]
			if e.key != key || (len(x) > 16 && !bytes.Equal(b.keys[e.code].value, x)) {
				e.key = key
				e.code, ok = b.codeOf(&v, i, x)
				if !ok {
					return v, false
				}
			}
			code = e.code
		}
		if i == trialRows && len(b.keys)-v.firstNew > maxTrialValues {
			v.tooMany = true
			return v, false
		}
		rows[i] = code
	}

	v.runs = kern.Runs(rows)
	return v, true
}

// codeOf returns the code of x, the value of a row, and counts x if the block did not have it yet. It returns false if
// there are too many values.
func (b *SharedBuilder) codeOf(v *blockValues, row int, x []byte) (code uint32, ok bool) {
	code, ok = b.add(x)
	if ok && b.seen[code] != b.block {
		b.seen[code] = b.block
		v.add(row, len(x), int(code) >= v.firstNew)
		v.tooMany = len(b.keys)-v.firstNew > maxDistinct(v.rows)
	}
	return code, ok && !v.tooMany
}

// recentStrings is a direct-mapped cache of the dictionary codes of a block.
type recentStrings [1 << 10]struct {
	key  shortKey
	code uint32
}

// shortKey has the first and the last eight bytes of a string, and so identifies a string of up to 16 bytes.
type shortKey struct {
	first, last uint64
	size        int // length + 1, so that no string has the zero key
}

// shortKeyOf does not branch on the length of x, which cannot be predicted. It reads into the capacity of x instead.
func shortKeyOf(x []byte) shortKey {
	n := len(x)
	if cap(x) < 8 {
		x = append(make([]byte, 0, 8), x...)
	}
	mask := uint64(1)<<(8*uint(n)) - 1
	end := max(n, 8)
	return shortKey{
		first: binary.LittleEndian.Uint64(x[:8]) & mask,
		last:  binary.LittleEndian.Uint64(x[end-8:end:end]) & mask,
		size:  n + 1,
	}
}

func (k shortKey) slot() uint64 {
	return (k.first ^ bits.RotateLeft64(k.last, 23) ^ uint64(k.size)) * 0x9e3779b97f4a7c15 >> 54
}

// add counts a distinct string that first occurs in row i of the block. fresh means that it is new to the shared
// dictionary too.
func (v *blockValues) add(i, size int, fresh bool) {
	v.distinct++
	v.text += size
	if fresh {
		v.fresh += size
	}
	if i >= v.rows-lateRows {
		v.late++
	}
}

// The estimates below count text at half its size, its approximate size after FSST.

// codesSize estimates the size of a block's dictionary codes, bit-packed or run-length encoded, for the given number of
// distinct values.
func (v *blockValues) codesSize(distinct int) int {
	return min(packedCodes(v.rows, distinct), packedCodes(v.runs, distinct)+v.runs)
}

// sharedCodesSize estimates the size of a block's dictionary codes for a shared dictionary of the given size: either
// shared codes directly, or local codes into a list of the block's shared codes.
func (v *blockValues) sharedCodesSize(all int) int {
	return min(v.codesSize(all), v.codesSize(v.distinct)+packedCodes(v.distinct, all))
}

// freshCodesSize returns the bytes that the codes of the block's new values add to the shared dictionary.
func (v *blockValues) freshCodesSize(all int) int { return packedCodes(all-v.firstNew, all) }

// sharePays reports whether the block is smaller with the shared dictionary than with a local dictionary. It discounts
// the cost of sharing, because later blocks can reuse the values.
func (v *blockValues) sharePays(all int, more bool) bool {
	if v.distinct == 1 && v.firstNew < all {
		return false // a single new value is stored as a constant
	}
	if v.firstNew == 0 && !more {
		return false // no other block would use the dictionary
	}

	own := v.text/2 + v.codesSize(v.distinct)
	shared := v.fresh/2 + v.freshCodesSize(all) + v.sharedCodesSize(all)
	if again := v.distinct - v.late*v.rows/lateRows; more && again > 0 {
		shared -= v.fresh / 2 * again / v.distinct
	}
	return shared <= own
}

// add returns a value's dictionary code, or false if the dictionary is full. A new value is copied only when commit is
// called.
func (b *SharedBuilder) add(x []byte) (uint32, bool) {
	hash := seeded.Bytes(x)
	if len(b.table) == 0 {
		b.rehash(1 << 6)
	}

	at, found := b.find(hash, x)
	if found {
		return b.table[at] - 1, true
	}
	byteLimit := min(MaxSharedBytes, b.room-(len(b.keys)+1)*keyBytes)
	if len(b.keys) == MaxShared || b.bytes+len(x) > byteLimit {
		return 0, false
	}

	b.keys = append(b.keys, stringKey{hash, x})
	b.seen = append(b.seen, 0)
	b.bytes += len(x)
	b.table[at] = uint32(len(b.keys))
	if 2*len(b.keys) > len(b.table) {
		b.rehash(2 * len(b.keys))
	}

	return uint32(len(b.keys) - 1), true
}

// find returns a string's slot in the shared dictionary's hash table, or the free slot for inserting it.
func (b *SharedBuilder) find(hash uint64, x []byte) (at uint64, found bool) {
	for at = hash >> b.shift; b.table[at] != 0; at = (at + 1) & uint64(len(b.table)-1) {
		if key := &b.keys[b.table[at]-1]; key.hash == hash && bytes.Equal(key.value, x) {
			return at, true
		}
	}
	return at, false
}

// rehash grows the shared dictionary's hash table to hold limit values.
func (b *SharedBuilder) rehash(limit int) {
	b.hashSlots.reset(limit)
	for i, key := range b.keys {
		at := key.hash >> b.shift
		for b.table[at] != 0 {
			at = (at + 1) & uint64(len(b.table)-1)
		}
		b.table[at] = uint32(i + 1)
	}
}

// commit commits a block's new strings to the shared dictionary, by copying them into the builder's own memory.
func (b *SharedBuilder) commit(v blockValues) {
	for i := range b.keys[v.firstNew:] {
		key := &b.keys[v.firstNew+i]
		if len(key.value) > cap(b.arena)-len(b.arena) {
			b.arena = make([]byte, 0, max(1<<12, len(key.value), min(2*cap(b.arena), 1<<20)))
		}
		at := len(b.arena)
		b.arena = append(b.arena, key.value...)
		key.value = b.arena[at:len(b.arena):len(b.arena)]
	}
	b.pages++
	b.sharedBlocks++
}

// rollBack rolls back a block's additions to the shared dictionary, in reverse order so that the hash table stays
// consistent.
func (b *SharedBuilder) rollBack(v blockValues) {
	for i := len(b.keys) - 1; i >= v.firstNew; i-- {
		at, _ := b.find(b.keys[i].hash, b.keys[i].value)
		b.table[at] = 0
		b.bytes -= len(b.keys[i].value)
	}
	clear(b.keys[v.firstNew:])
	b.keys = b.keys[:v.firstNew]
	b.seen = b.seen[:v.firstNew]
	if v.firstNew == 0 { // a column without shared values needs no memory
		b.keys = nil
		b.seen = nil
		b.hashSlots = hashSlots{}
	}
}

// buildLocal fills t with a page-local dictionary: the block's distinct values, and a local code for each row.
func (b *SharedBuilder) buildLocal(t *stringTable, v blockValues) {
	numbers, local := b.present(v)
	t.keys = t.keys[:0]
	t.stored = v.text
	for _, n := range numbers {
		t.keys = append(t.keys, b.keys[n])
	}
	for i, n := range t.codes {
		t.codes[i] = local[n]
	}
}

// present returns the shared dictionary codes that occur in a block, in ascending order, and a mapping from each code
// to its position in that list.
func (b *SharedBuilder) present(v blockValues) (numbers, local []uint32) {
	numbers = make([]uint32, 0, v.distinct)
	local = make([]uint32, len(b.keys))
	for n, block := range b.seen {
		if block == b.block {
			local[n] = uint32(len(numbers))
			numbers = append(numbers, uint32(n))
		}
	}
	return numbers, local
}

// putNumbers writes each row's shared dictionary code, either directly or through a list of the block's codes,
// whichever is smaller.
func (e *Encoder) putNumbers(b *SharedBuilder, c *pastChoice, v blockValues) {
	rows := e.strings.codes
	all := len(b.keys)
	direct := planCodes(e, choiceAt(&c.parts, 1), rows, nil, all, e.root())
	indirectBytes := packedCodes(v.rows, v.distinct) + packedCodes(v.distinct, all)
	if indirectBytes < packedCodes(v.rows, all) {
		numbers, local := b.present(v)
		codes := planCodes(e, choiceAt(&c.parts, 3), rows, local, v.distinct, e.root())
		list := planCodes(e, choiceAt(&c.parts, 4), numbers, nil, all, e.root().below(Patched))
		if codes.cost+list.cost+2*nodeSize < direct.cost {
			e.node(Dictionary, Bytes, v.rows, uint64(v.distinct))
			codes.write()
			e.node(Shared, Bytes, v.distinct, uint64(all))
			list.write()
			return
		}
	}

	e.node(Shared, Bytes, v.rows, uint64(all))
	direct.write()
}

// AppendShared appends a column's serialized shared dictionary, in the form that OpenSharedTexts reads, and returns the
// encodings used. It appends nothing if there are no shared values.
func (e *Encoder) AppendShared(dst []byte, b *SharedBuilder) ([]byte, Set) {
	if b.pages == 0 {
		return dst, 0
	}

	order, _ := ranks(len(b.keys), func(x, y uint32) int { return bytes.Compare(b.keys[x].value, b.keys[y].value) })
	values := Strings{Offsets: make([]int32, 1, len(order)+1), Data: make([]byte, 0, b.bytes)}
	for _, k := range order {
		values.Data = append(values.Data, b.keys[k].value...)
		values.Offsets = append(values.Offsets, int32(len(values.Data)))
	}

	dst = binary.LittleEndian.AppendUint32(dst, uint32(len(order)))
	dst = binary.LittleEndian.AppendUint32(dst, 0)
	planCodes(e, new(pastChoice), order, nil, len(order), e.root()).write()
	e.putValues(new(pastChoice), values, e.root())
	page, used := e.Page(nil)
	return append(dst, page...), used
}

package parquetfile

import (
	"bytes"
	"math/bits"

	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/seeded"
)

// stringDictionary assigns codes to strings in order of first occurrence. It is a hash table with linear probing,
// because a Go map is five times slower and every row passes through it.
type stringDictionary struct {
	texts [][]byte         // the text of each code, sharing the memory of the arrays
	bytes int              // total length of texts
	slots []dictionarySlot // at most a quarter is in use
	shift uint             // turns a hash into a slot index
}

// dictionarySlot is a hash table entry: a string's key and dictionary code. The key for a string below 8 bytes is the
// string itself with its length, so it needs no comparison. Other keys are hashes. Key 0 marks a free slot.
type dictionarySlot struct {
	key  uint64
	code uint32
}

// encodeTexts builds the Parquet dictionary for a string column chunk, and stores each value's dictionary code in
// codes. It returns false if there are more than distinct different values.
func encodeTexts(codes []uint32, parts []schema.Leaf, distinct int) (d *stringDictionary, ok bool) {
	width := uint(max(6, 2+bits.Len(uint(distinct))))
	d = &stringDictionary{
		texts: make([][]byte, 0, distinct),
		slots: make([]dictionarySlot, 1<<width),
		shift: 64 - width,
	}
	for _, part := range parts {
		encode := d.encode
		if _, hasCodes := part.Values.(*array.Dictionary); hasCodes {
			encode = d.recode
		}
		if part.Count() > 0 && !encode(codes[:part.Count()], part) {
			return nil, false
		}
		codes = codes[part.Count():]
	}
	return d, true
}

// recode sets the Parquet dictionary codes for input that is already dictionary-encoded. It looks up each distinct
// value once.
func (d *stringDictionary) recode(codes []uint32, l schema.Leaf) bool {
	a := l.Values.(*array.Dictionary)
	known := make([]uint32, a.Dictionary().Len()) // new code plus 1, indexed by the page's code
	stored := nonNullValues(codesOf(a), l)[:len(codes)]
	for i := translate(codes, stored, known); i < len(codes); i += translate(codes[i:], stored[i:], known) {
		code, ok := d.codeOf(schema.BytesAt(a.Dictionary(), int(stored[i])))
		if !ok {
			return false
		}
		known[stored[i]] = code + 1
	}
	return true
}

// translate sets codes up to the first stored code that is not known, and returns their number. It is not inlined, so
// that its variables stay in registers.
//
//go:noinline
func translate(codes []uint32, stored []uint16, known []uint32) int {
	for i, s := range stored[:len(codes)] {
		if known[s] == 0 {
			return i
		}
		codes[i] = known[s] - 1
	}
	return len(codes)
}

// encode sets the dictionary code for each value in a leaf column. The common case, a short string found at the first
// probe, needs no call.
func (d *stringDictionary) encode(codes []uint32, l schema.Leaf) (ok bool) {
	offsets, all := textsOf(l)
	slots := d.slots
	for i := range codes {
		row := l.Row(i)
		from := int(offsets[row])
		n := int(offsets[row+1]) - from
		if n < 8 && from+8 <= len(all) {
			key := shortKey(le.Uint64(all[from:]), n)
			if s := &slots[d.home(key)]; s.key == key {
				codes[i] = s.code
				continue
			}
		}
		codes[i], ok = d.codeOf(all[from : from+n])
		if !ok {
			return false
		}
	}
	return true
}

// shortKey returns the hash table key for a short string, held in the first n bytes of word.
func shortKey(word uint64, n int) uint64 {
	end := uint64(1) << (8 * uint(n) & 63)
	return word&(end-1) | end
}

func (d *stringDictionary) home(key uint64) uint64 { return seeded.Word(key) >> (d.shift & 63) }

// codeOf returns a string's dictionary code, and adds the string if it is new. It returns false if the dictionary is
// full.
func (d *stringDictionary) codeOf(text []byte) (code uint32, ok bool) {
	var key uint64
	if len(text) < 8 {
		var word [8]byte
		copy(word[:], text)
		key = shortKey(le.Uint64(word[:]), len(text))
	} else {
		key = seeded.Bytes(text) | 1<<63
	}

	for at := d.home(key); ; at++ {
		s := &d.slots[at&uint64(len(d.slots)-1)]
		if s.key == 0 {
			if len(d.texts) == cap(d.texts) {
				return 0, false
			}
			*s = dictionarySlot{key, uint32(len(d.texts))}
			d.texts = append(d.texts, text)
			d.bytes += len(text)
		}
		if s.key == key && (len(text) < 8 || bytes.Equal(d.texts[s.code], text)) {
			return s.code, true
		}
	}
}

package kern

import (
	"bytes"
	"encoding/binary"
	"math/bits"
	"unsafe"
)

// Text is a column of strings that can be searched in its stored form. Each
// search clears the bits of m for rows that do not match; rows whose bits are
// already clear may be skipped. m has MasksFor(Rows()) masks, without bits
// after the last row. A Text is safe for concurrent use.
type Text interface {
	Rows() int
	// Equal keeps the rows that equal s.
	Equal(m []Mask, s []byte)
	// HasPrefix keeps the rows that begin with s.
	HasPrefix(m []Mask, s []byte)
	// HasSuffix keeps the rows that end with s.
	HasSuffix(m []Mask, s []byte)
	// Contains keeps the rows that contain s.
	Contains(m []Mask, s []byte)
}

// Strings is a Text in Arrow's layout: row i is Data[Offsets[i]:Offsets[i+1]].
// The caller must have verified that Offsets ascend and stay within Data.
type Strings struct {
	Offsets []int32
	Data    []byte
}

// Rows returns the number of rows.
func (t Strings) Rows() int { return max(len(t.Offsets)-1, 0) }

// MasksFor returns how many 1,024-bit masks cover n rows.
func MasksFor(n int) int { return (n + Vector - 1) / Vector }

// Equal clears the mask bits of the rows that differ from s.
func (t Strings) Equal(m []Mask, s []byte) {
	t.keepLengths(m, len(s), len(s))
	t.keepMatchesAt(m, s, t.Offsets, 0)
}

// HasPrefix clears the mask bits of the rows that do not begin with s.
func (t Strings) HasPrefix(m []Mask, s []byte) {
	t.keepLengths(m, len(s), maxLength)
	t.keepMatchesAt(m, s, t.Offsets, 0)
}

// HasSuffix clears the mask bits of the rows that do not end with s.
func (t Strings) HasSuffix(m []Mask, s []byte) {
	t.keepLengths(m, len(s), maxLength)
	t.keepMatchesAt(m, s, t.Offsets[min(1, len(t.Offsets)):], len(s))
}

const maxLength = 1<<31 - 1

// keepLengths clears the mask bits of the strings whose length is outside [low, high].
func (t Strings) keepLengths(m []Mask, low, high int) {
	if low == 0 && high == maxLength {
		return
	}
	for k := range m {
		if m[k].Any() {
			var fits Mask
			t.markLengths(&fits, k*Vector, low, high)
			m[k].And(&fits)
		}
	}
}

// markLengths sets the mask bits of the strings with a length from low to high, in the vector that starts at row from.
func (t Strings) markLengths(m *Mask, from, low, high int) {
	offsets := t.Offsets[from:min(from+Vector+1, len(t.Offsets))]
	done := 0
	whole := (len(offsets) - 1) / 64
	if low <= maxLength && lengthsFast(m, offsets, whole, int32(low), int32(high)) {
		done = whole * 64
	}
	for i := done; i < len(offsets)-1; i++ {
		n := int(offsets[i+1] - offsets[i])
		m[i/64] |= bit(low <= n && n <= high) << (i % 64)
	}
}

// keepMatchesAt deselects each row i that does not contain s at byte offset from[i]-back. All rows must be long enough.
func (t Strings) keepMatchesAt(m []Mask, s []byte, from []int32, back int) {
	head := newSearchPattern(s)
	for k := range m {
		for j, w := range m[k] {
			if w == 0 {
				continue
			}
			at := from[k*Vector+j*64:]
			for left := w; left != 0; left &= left - 1 {
				b := bits.TrailingZeros64(left)
				w ^= (1 - bit(head.matchesAt(t.Data, int(at[b])-back))) << b
			}
			m[k][j] = w
		}
	}
}

// searchPattern is a search string whose first eight bytes are compared as one integer.
type searchPattern struct {
	word, mask uint64
	s          []byte
}

func newSearchPattern(s []byte) searchPattern {
	var first [8]byte
	n := copy(first[:], s)
	return searchPattern{binary.LittleEndian.Uint64(first[:]), 1<<(8*n) - 1, s}
}

// matchesAt reports whether the search string occurs at a position in data, which must be long enough.
func (h *searchPattern) matchesAt(data []byte, at int) bool {
	if at+8 > len(data) {
		return bytes.Equal(data[at:at+len(h.s)], h.s)
	}
	if binary.LittleEndian.Uint64(data[at:])&h.mask != h.word {
		return false
	}
	return len(h.s) <= 8 || bytes.Equal(data[at+8:at+len(h.s)], h.s[8:])
}

// Contains clears the mask bits of the rows that do not contain s.
func (t Strings) Contains(m []Mask, s []byte) {
	switch {
	case len(s) == 0 || t.Rows() == 0:
	case activeTier == scalar:
		t.containsScalar(m, s)
	default:
		t.containsFast(m, s)
	}
}

func (t Strings) containsScalar(m []Mask, s []byte) {
	for k := range m {
		for j, w := range m[k] {
			at := k*Vector + j*64
			for left := w; left != 0; left &= left - 1 {
				b := bits.TrailingZeros64(left)
				w ^= (1 - bit(bytes.Contains(t.Data[t.Offsets[at+b]:t.Offsets[at+b+1]], s))) << b
			}
			m[k][j] = w
		}
	}
}

// containsFast is the SIMD substring search, over the bytes of all rows at once. It finds the positions that have two
// rare bytes of s at the right distance, then compares the whole of s, and then finds the row.
func (t Strings) containsFast(m []Mask, s []byte) {
	f := substringFinder{text: t, keeper: Keeper{Masks: m}, pattern: newSearchPattern(s), end: int(t.Offsets[t.Rows()])}
	i, j := rareBytes(s)
	var hits [pairChunks]uint64
	at := int(t.Offsets[0])
	for at < f.end {
		chunks := min((f.end-max(i, j)-at)/64, pairChunks)
		if chunks <= 0 {
			break
		}
		p := unsafe.Pointer(&t.Data[at])
		pairFast(&hits, unsafe.Add(p, i), unsafe.Add(p, j), chunks, s[i], s[j])
		for k, w := range hits[:chunks] {
			for ; w != 0; w &= w - 1 {
				f.try(at + k*64 + bits.TrailingZeros64(w))
			}
		}
		at += chunks * 64
	}

	for ; at+len(s) <= f.end; at++ {
		if t.Data[at] == s[0] {
			f.try(at)
		}
	}

	f.keeper.Keep(t.Rows())
}

// pairChunks is the number of 64-byte chunks that the SIMD substring search (pairFast) compares in one call: enough to
// make the overhead of the call small, and few enough for the L1 cache.
const pairChunks = 64

// substringFinder verifies a substring search's candidate byte positions, which must ascend, and maps the matches to
// rows.
type substringFinder struct {
	text    Strings
	keeper  Keeper
	pattern searchPattern
	row     int // all positions before it are finished
	end     int
}

// try checks a candidate byte position of a substring search. A match that lies within one row keeps that row selected.
func (f *substringFinder) try(at int) {
	next := f.text.Offsets[1:]
	if f.row >= len(next) || at+len(f.pattern.s) > f.end {
		return // past the last row
	}
	if at < int(f.text.Offsets[f.row]) {
		return // in a row that is finished
	}
	if !f.pattern.matchesAt(f.text.Data, at) {
		return
	}

	for int(next[f.row]) <= at {
		f.row++
	}
	if at+len(f.pattern.s) > int(next[f.row]) {
		return // the match crosses the end of the row
	}
	f.keeper.Keep(f.row)
	f.row++
}

// Keeper filters masks: it clears the bits of all rows except the rows passed to Keep, which must ascend.
type Keeper struct {
	Masks []Mask
	next  int // row after the last one kept
}

// Keep leaves a row's mask bit unchanged, and clears the bits since the previous kept row. To finish, call it with the
// row count.
func (k *Keeper) Keep(row int) {
	first := k.next >> 6
	last := row >> 6
	from := ^uint64(0) << (k.next & 63)
	to := ^(^uint64(0) << (row & 63))
	empty := k.next == row
	k.next = row + 1
	switch {
	case empty:
		return
	case first == last:
		k.clear(first, from&to)
		return
	}

	k.clear(first, from)
	for w := first + 1; w < last; w++ {
		k.clear(w, ^uint64(0))
	}
	if to != 0 {
		k.clear(last, to)
	}
}

func (k *Keeper) clear(word int, bits uint64) { k.Masks[word/MaskWords][word%MaskWords] &^= bits }

// bytesByFrequency lists bytes in descending order of frequency in text.
const bytesByFrequency = " etaoinsrhldcumfpgwybvk,.0123456789-TSAIC"

// rareBytes returns the positions of two bytes of search string s that are probably rare in text, to prefilter a
// substring search.
func rareBytes(s []byte) (int, int) {
	i := 0
	j := len(s) - 1
	for k := range s {
		if rarity(s[k]) > rarity(s[i]) {
			i = k
		}
	}
	for k := range s {
		if k != i && (j == i || rarity(s[k]) > rarity(s[j])) {
			j = k
		}
	}
	return i, j
}

func rarity(c byte) int {
	for i := range len(bytesByFrequency) {
		if bytesByFrequency[i] == c {
			return i
		}
	}
	return len(bytesByFrequency)
}

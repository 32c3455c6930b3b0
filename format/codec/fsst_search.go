package codec

import (
	"bytes"
	"encoding/binary"

	"github.com/tarnlake/tarn/format/kern"
)

// FSST text is searched without decompressing all of it. A matching row must contain certain codes, whose symbols
// overlap the search text. Only these candidate rows are decoded and compared. A search's memory fits in the L1 cache
// and is reused.

// Rows returns the number of rows.
func (t *symbolText) Rows() int { return t.rows.n }

// Equal clears the mask bits of the rows that differ from s.
func (t *symbolText) Equal(m []kern.Mask, s []byte) {
	if len(s) == 0 {
		plainText{t.rows, t.codes}.Equal(m, nil)
		return
	}
	first := t.codesThat(func(symbol []byte) bool { return bytes.HasPrefix(s, symbol) })
	t.keepByEnd(m, s, &first, false /* last */, bytes.Equal)
}

// HasPrefix clears the mask bits of the rows that do not begin with s.
func (t *symbolText) HasPrefix(m []kern.Mask, s []byte) {
	first := t.codesThat(func(symbol []byte) bool {
		return bytes.HasPrefix(s, symbol) || bytes.HasPrefix(symbol, s)
	})
	t.keepByEnd(m, s, &first, false /* last */, bytes.HasPrefix)
}

// HasSuffix clears the mask bits of the rows that do not end with s.
func (t *symbolText) HasSuffix(m []kern.Mask, s []byte) {
	last := t.codesThat(func(symbol []byte) bool {
		return bytes.HasSuffix(s, symbol) || bytes.HasSuffix(symbol, s)
	})
	t.keepByEnd(m, s, &last, true /* last */, bytes.HasSuffix)
}

// codesThat returns the FSST codes whose symbols satisfy fit, plus the escape code.
func (t *symbolText) codesThat(fit func(symbol []byte) bool) (set byteSet) {
	set.add(escape)
	var symbol [maxSymbol]byte
	for code, n := range t.symbols.Lens {
		binary.LittleEndian.PutUint64(symbol[:], t.symbols.Bytes[code])
		if n > 0 && fit(symbol[:n]) {
			set.add(byte(code))
		}
	}
	return set
}

// keepByEnd clears the mask bits of the rows for which test(row, s) is false. It decodes only rows whose first FSST
// code (or last code, if last is set) is in ends. s may be empty only if every row matches.
func (t *symbolText) keepByEnd(m []kern.Mask, s []byte, ends *byteSet, last bool, test func(row, s []byte) bool) {
	if len(s) == 0 {
		return
	}

	scratch := takeScratch()
	defer scratch.release()
	t.eachRow(m, scratch, func(codes []byte) bool {
		switch n := len(codes); {
		case n == 0:
			return false
		case !last && !ends.has(codes[0]):
			return false
		case last && !ends.has(codes[n-1]) && (n == 1 || codes[n-2] != escape):
			return false
		}
		return test(scratch.text(t, codes), s)
	})
}

// eachRow clears the mask bits of the rows whose FSST codes do not pass the test.
func (t *symbolText) eachRow(m []kern.Mask, scratch *textScratch, test func(codes []byte) bool) {
	for k := range m {
		if m[k].Any() {
			offsets := t.rows.vector(&scratch.offsets, k)
			keepRows(&m[k], func(i int) bool { return test(t.codes[offsets[i]:offsets[i+1]]) })
		}
	}
}

// Contains clears the mask bits of the rows that do not contain s.
func (t *symbolText) Contains(m []kern.Mask, s []byte) {
	if len(s) == 0 {
		return
	}

	scratch := takeScratch()
	defer scratch.release()
	if wanted := kern.CountMasks(m); wanted < t.Rows()/16 {
		t.eachRow(m, scratch, func(codes []byte) bool { return bytes.Contains(scratch.text(t, codes), s) })
		return
	}

	set, rareByte, share := t.rarest(s)
	expectedHits := share * float64(len(t.codes))
	if expectedHits > float64(t.Rows()/4) { // too many rows to decode one by one
		t.eachVector(m, scratch, func(text kern.Strings, one []kern.Mask) { text.Contains(one, s) })
		return
	}

	keeper := kern.Keeper{Masks: m}
	rows := t.rows.finder(scratch)
	end := 0
	for at := range positionsInSet(t.codes, &set) {
		if at < end || (t.escapes > 0 && t.escapesOther(at, rareByte)) {
			continue
		}
		row, to := rows.find(at)
		end = to
		isSelected := m[row/kern.Vector][row%kern.Vector/64]>>(row%64)&1 == 1
		if isSelected && bytes.Contains(scratch.text(t, t.codes[rows.start():end]), s) {
			keeper.Keep(row)
		}
	}

	keeper.Keep(t.Rows())
}

// eachVector decompresses the FSST text of each vector that has a selected row in m, and passes its text and mask to
// search.
func (t *symbolText) eachVector(m []kern.Mask, scratch *textScratch, search func(text kern.Strings, one []kern.Mask)) {
	for k := range m {
		if !m[k].Any() {
			continue
		}
		offsets := t.rows.vector(&scratch.offsets, k)
		data := scratch.room(t, int(offsets[len(offsets)-1]-offsets[0]))
		t.decode(data, offsets)
		search(kern.Strings{Offsets: offsets, Data: data}, m[k:k+1])
	}
}

const (
	// window is the number of search text bytes that are examined for rare FSST codes.
	window = 32
	// sampleCodes is the sample size for estimating FSST code frequencies.
	sampleCodes = 1 << 12
)

// escapesOther reports whether the FSST code at position at is an escape for a literal byte other than b.
func (t *symbolText) escapesOther(at int, b byte) bool {
	return t.codes[at] == escape && b != escape && at+1 < len(t.codes) && t.codes[at+1] != b
}

// rarest picks the byte of search text s that the least frequent FSST codes can encode. It returns these codes
// and their approximate share of all codes. Every occurrence of s contains one of them.
func (t *symbolText) rarest(s []byte) (set byteSet, rareByte byte, share float64) {
	s = s[:min(len(s), window)]
	counts, literals, total := t.sampleCounts()
	var sets [window]byteSet
	var costs [window]int
	var padded [maxSymbol + window + maxSymbol]byte
	copy(padded[maxSymbol:], s)
	for code, n := range t.symbols.Lens {
		for at := 1 - int(n); n > 0 && at < len(s); at++ { // the symbol's place in s
			from := max(at, 0)
			to := min(at+int(n), len(s))

			// Compare the bytes in which the symbol overlaps s, by shifting out the others.
			diff := binary.LittleEndian.Uint64(padded[maxSymbol+at:]) ^ t.symbols.Bytes[code]
			bitsBefore := 8 * (from - at)
			bitsAfter := 64 - 8*(to-at)
			if diff<<bitsAfter>>bitsAfter>>bitsBefore != 0 {
				continue
			}
			for i := from; i < to; i++ {
				if !sets[i].has(byte(code)) {
					sets[i].add(byte(code))
					costs[i] += counts[code]
				}
			}
		}
	}

	best := 0
	for i, b := range s {
		if t.escapes > 0 {
			sets[i].add(escape)
			costs[i] += literals[b]
		}
		if costs[i] < costs[best] {
			best = i
		}
	}

	return sets[best], s[best], float64(costs[best]) / float64(max(1, total))
}

// sampleCounts counts FSST codes and escaped bytes in a sample of the compressed text, so that a search can look for
// rare codes.
func (t *symbolText) sampleCounts() (counts, literals [256]int, total int) {
	const pieces = 4
	piece := min(len(t.codes), sampleCodes) / pieces
	for i := range pieces {
		part := t.codes[i*(len(t.codes)-piece)/(pieces-1):][:piece]
		for k, c := range part {
			counts[c]++
			if c == escape && k+1 < piece {
				literals[part[k+1]]++
			}
		}
	}
	return counts, literals, piece * pieces
}

// read returns the text of the given rows, or of all rows for nil.
func (t *symbolText) read(rows []int32) Strings {
	if rows == nil {
		out := Strings{Offsets: t.rows.allOffsets(make([]int32, t.rows.n+1)), Data: make([]byte, t.size)}
		t.decode(out.Data, out.Offsets)
		return out
	}

	scratch := takeScratch()
	defer scratch.release()
	spans := t.rows.spans(rows, scratch)
	out := Strings{Offsets: make([]int32, len(rows)+1)}
	size := 0
	for i, s := range spans {
		size += t.sizeOf(t.codes[s.from:s.to])
		out.Offsets[i+1] = int32(size)
	}

	out.Data = make([]byte, size+maxSymbol)
	for i, s := range spans {
		t.expand(out.Data[out.Offsets[i]:], t.codes[s.from:s.to])
	}

	return out
}

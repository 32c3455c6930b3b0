package codec

import (
	"cmp"
	"encoding/binary"
	"math/bits"
	"slices"
)

// symbolFinder finds the longest FSST symbol at the start of a text. Symbols of three bytes and more are in a hash
// table by their first three bytes. If two symbols have the same hash slot, the one that saves more is used.
type symbolFinder struct {
	symbols []fsstSymbol // the symbol of each code
	long    [longSlots]longSymbol
	short   [1 << 16]uint16 // maps two bytes to a code; 1<<8 marks a two-byte symbol, 1<<9 no symbol
	single  [256]uint16     // maps the first byte to a code, or to 1<<9
}

type longSymbol struct {
	bytes, mask uint64
	len, code   uint8
}

const (
	longSlots = 2048
	twoBytes  = 1 << 8
	noSymbol  = 1 << 9
)

func longSlot(word uint64) uint64 {
	return (word & 0xffffff * 0x9e3779b97f4a7c15) >> (64 - 11)
}

// setSymbols fills the symbol lookup tables with the first 255 FSST symbols that do not collide in the hash table.
func (f *symbolFinder) setSymbols(symbols []fsstSymbol) {
	f.symbols = f.symbols[:0]
	clear(f.long[:])
	for b := range f.single {
		f.single[b] = noSymbol
	}

	for _, s := range symbols {
		code := len(f.symbols)
		if code == escape {
			break
		}
		switch s.len {
		case 1:
			if f.single[byte(s.bytes)] != noSymbol {
				continue
			}
			f.single[byte(s.bytes)] = uint16(code)
		case 2:
		default:
			slot := &f.long[longSlot(s.bytes)]
			if slot.len != 0 {
				continue
			}
			*slot = longSymbol{s.bytes, ^uint64(0) >> (64 - 8*s.len), s.len, uint8(code)}
		}
		f.symbols = append(f.symbols, s)
	}

	for second := range 256 {
		copy(f.short[second<<8:], f.single[:])
	}

	for code, s := range f.symbols {
		if s.len == 2 {
			f.short[s.bytes] = uint16(code) | twoBytes
		}
	}
}

// encode FSST-compresses the first n bytes of padded into dst, and returns the number of codes. padded needs eight
// bytes of padding, and dst room for 2n bytes.
func (f *symbolFinder) encode(dst, padded []byte, n int) (codes int) {
	for at := 0; at < n; {
		word := binary.LittleEndian.Uint64(padded[at:])
		if s := &f.long[longSlot(word)]; s.len != 0 && word&s.mask == s.bytes && int(s.len) <= n-at {
			dst[codes] = s.code
			codes++
			at += int(s.len)
			continue
		}
		code := f.short[uint16(word)]
		if n-at == 1 {
			code = f.single[byte(word)]
		}
		if code&noSymbol != 0 {
			dst[codes] = escape
			dst[codes+1] = byte(word)
			codes += 2
			at++
			continue
		}
		dst[codes] = byte(code)
		codes++
		at = at + 1 + int(code>>8)
	}

	return codes
}

// Training computes the FSST symbols in several generations. Each generation encodes a sample with the current table,
// and counts codes and pairs of adjacent codes. The next table has the symbols and joined pairs that save the most
// bytes.

const (
	generations = 5
	// trainingBytes is the approximate size of the sample.
	trainingBytes = 1 << 14
	trainingLimit = 1 << 7 // maximum bytes sampled from one string
	maxPairs      = 1 << 14
)

// fsstTrainer holds reusable memory for building FSST symbol tables.
type fsstTrainer struct {
	finder symbolFinder
	sample []byte     // strings one after another, and padding
	ends   []int32    // end offset of each string
	ones   [512]int32 // occurrences of each code in the sample
	pairs  pairCounts
	wanted symbolCandidates
	codes  []byte // scratch of encodeAll
}

// takeSample samples strings evenly from s for FSST training, truncating long strings.
func (t *fsstTrainer) takeSample(s Strings) {
	t.sample = t.sample[:0]
	t.ends = t.ends[:0]
	rows := s.rows()
	looks := min(rows, max(16, trainingBytes*rows/max(1, s.size())))
	for k := 0; k < looks && len(t.sample) < 2*trainingBytes; k++ {
		v := s.value(k * rows / looks)
		if len(v) > trainingLimit {
			from := k * 7919 % (len(v) - trainingLimit)
			v = v[from : from+trainingLimit]
		}
		t.sample = append(t.sample, v...)
		t.ends = append(t.ends, int32(len(t.sample)))
	}
	t.sample = append(t.sample, zeros[:maxSymbol]...)
}

// train builds the FSST symbol table from the sample.
func (t *fsstTrainer) train() {
	t.finder.setSymbols(nil)
	for range generations {
		t.count()
		t.propose()
		t.finder.setSymbols(append(t.wanted.best(2*escape), t.singleByteSymbols()...))
	}
}

// singleByteSymbols returns the training sample's bytes as one-byte FSST symbols, the most frequent first. They fill
// unused entries in the symbol table, because a byte without a symbol needs an escape.
func (t *fsstTrainer) singleByteSymbols() []fsstSymbol {
	var counts [256]int
	for _, b := range t.sample[:len(t.sample)-maxSymbol] {
		counts[b]++
	}
	var out []fsstSymbol
	for b, n := range counts {
		if n > 0 {
			out = append(out, fsstSymbol{uint64(b), 1})
		}
	}
	slices.SortStableFunc(out, func(a, b fsstSymbol) int { return counts[b.bytes] - counts[a.bytes] })
	return out
}

// compressedSize returns the training sample's size in bytes after compression with the current FSST symbol table.
func (t *fsstTrainer) compressedSize() int {
	n := 0
	start := 0
	var buf [2 * trainingLimit]byte
	for _, end := range t.ends {
		n += t.finder.encode(buf[:], t.sample[start:], int(end)-start)
		start = int(end)
	}
	return n
}

// ratio returns the training sample's FSST-compressed size divided by its original size, at most 1.
func (t *fsstTrainer) ratio() float64 {
	return min(1, float64(t.compressedSize())/float64(max(1, len(t.sample)-maxSymbol)))
}

// count compresses the training sample, and counts FSST codes and adjacent code pairs. Codes from 256 on are bytes
// without a symbol.
func (t *fsstTrainer) count() {
	clear(t.ones[:])
	t.pairs.reset()
	f := &t.finder
	start := 0
	for _, end := range t.ends {
		last := -1
		for at := start; at < int(end); {
			code, n := f.next(t.sample[at:], int(end)-at)
			t.ones[code]++
			if last >= 0 {
				t.pairs.add(uint32(last)<<9 | uint32(code))
			}
			last = code
			at += n
		}
		start = int(end)
	}
}

// next returns the FSST code at the beginning of a text of n bytes (256 and more: a byte without a symbol), and how
// many bytes it stands for.
func (f *symbolFinder) next(padded []byte, n int) (code, length int) {
	word := binary.LittleEndian.Uint64(padded)
	if s := &f.long[longSlot(word)]; s.len != 0 && word&s.mask == s.bytes && int(s.len) <= n {
		return int(s.code), int(s.len)
	}
	short := f.short[uint16(word)]
	if n == 1 {
		short = f.single[byte(word)]
	}
	if short&noSymbol != 0 {
		return 256 + int(byte(word)), 1
	}
	return int(short & 0xff), 1 + int(short>>8)
}

// symbolOf returns an FSST code's symbol. Codes from 256 on stand for single bytes without a symbol.
func (f *symbolFinder) symbolOf(code uint32) fsstSymbol {
	if code >= 256 {
		return fsstSymbol{uint64(code - 256), 1}
	}
	return f.symbols[code]
}

// propose adds the used codes and adjacent code pairs as candidate FSST symbols for the next training round.
func (t *fsstTrainer) propose() {
	t.wanted.reset()
	for code, n := range t.ones {
		if n == 0 {
			continue
		}
		s := t.finder.symbolOf(uint32(code))
		gain := int(n) * int(s.len)
		if s.len == 1 {
			gain *= 8 // otherwise too many bytes need an escape
		}
		t.wanted.add(s, gain)
	}

	for _, p := range t.pairs.used {
		a := t.finder.symbolOf(p.key >> 9)
		b := t.finder.symbolOf(p.key & 511)
		if p.n < 2 || a.len+b.len > maxSymbol {
			continue
		}
		joined := fsstSymbol{bytes: a.bytes | b.bytes<<(8*a.len), len: a.len + b.len}
		t.wanted.add(joined, int(p.n)*int(joined.len))
	}
}

// pairCounts counts pairs of adjacent FSST codes in an open-addressing hash table, to train the symbol table.
type pairCounts struct {
	slots [maxPairs]uint16 // place in used plus one
	used  []pairCount
}

type pairCount struct {
	key uint32
	n   int32
}

func (c *pairCounts) reset() {
	clear(c.slots[:])
	c.used = c.used[:0]
}

func (c *pairCounts) add(key uint32) {
	for at := key * 0x9e3779b1 >> (32 - 14); ; at = (at + 1) % maxPairs {
		switch k := c.slots[at]; {
		case k == 0 && len(c.used) >= maxPairs/4*3:
			return // there are enough candidates
		case k == 0:
			c.used = append(c.used, pairCount{key, 1})
			c.slots[at] = uint16(len(c.used))
			return
		case c.used[k-1].key == key:
			c.used[k-1].n++
			return
		}
	}
}

// symbolCandidates totals the bytes that each candidate FSST symbol would save, because several code pairs can produce
// the same symbol.
type symbolCandidates struct {
	slots [2 * maxPairs]uint16 // place in list plus one
	list  []symbolCandidate
}

type symbolCandidate struct {
	fsstSymbol
	gain int
}

func (c *symbolCandidates) reset() {
	clear(c.slots[:])
	c.list = c.list[:0]
}

func (c *symbolCandidates) add(s fsstSymbol, gain int) {
	h := (s.bytes ^ uint64(s.len)) * 0x9e3779b97f4a7c15
	for at := h >> (64 - 15); ; at = (at + 1) % (2 * maxPairs) {
		switch k := c.slots[at]; {
		case k == 0:
			c.list = append(c.list, symbolCandidate{s, gain})
			c.slots[at] = uint16(len(c.list))
			return
		case c.list[k-1].fsstSymbol == s:
			c.list[k-1].gain += gain
			return
		}
	}
}

// bestCandidates prefilters candidate FSST symbols before sorting: it keeps each candidate whose gain (bytes saved) has
// at least the bit length of the n-th best gain, and thus the best n.
func (c *symbolCandidates) bestCandidates(n int) []symbolCandidate {
	var sizes [65]int
	for _, s := range c.list {
		sizes[bits.Len(uint(s.gain))]++
	}
	least := 64
	for n -= sizes[least]; n > 0 && least > 0; n -= sizes[least] {
		least--
	}
	return slices.DeleteFunc(c.list, func(s symbolCandidate) bool { return bits.Len(uint(s.gain)) < least })
}

// best returns the n candidate FSST symbols that save the most bytes, best first.
func (c *symbolCandidates) best(n int) []fsstSymbol {
	c.list = c.bestCandidates(n)
	slices.SortFunc(c.list, func(a, b symbolCandidate) int {
		return cmp.Or(cmp.Compare(b.gain, a.gain), cmp.Compare(a.bytes, b.bytes), cmp.Compare(a.len, b.len))
	})
	out := make([]fsstSymbol, 0, n)
	for _, s := range c.list[:min(n, len(c.list))] {
		out = append(out, s.fsstSymbol)
	}
	return out
}

// encodeAll FSST-compresses all strings of s, and returns the codes and each string's code count. The codes are valid
// until the next call.
func (t *fsstTrainer) encodeAll(s Strings) (codes []byte, lengths []uint32) {
	lengths = make([]uint32, s.rows())
	total := 0
	for i := range lengths {
		from := int(s.Offsets[i])
		to := int(s.Offsets[i+1])
		text := s.Data[from:]
		if len(text) < to-from+maxSymbol { // near the end of the data
			text = make([]byte, to-from+maxSymbol)
			copy(text, s.Data[from:to])
		}
		if need := total + 2*(to-from); need > len(t.codes) {
			codes := make([]byte, max(need, len(t.codes)+len(t.codes)/4))
			copy(codes, t.codes[:total])
			t.codes = codes
		}
		n := t.finder.encode(t.codes[total:], text, to-from)
		lengths[i] = uint32(n)
		total += n
	}

	return t.codes[:total], lengths
}

package codec

import (
	"bytes"
	"fmt"
	"math"
	"slices"

	"github.com/tarnlake/tarn/format/kern"
)

// Strings are byte strings in Arrow's layout: value i is
// Data[Offsets[i]:Offsets[i+1]]. Offsets ascend and have one element more than
// there are values. Null reports whether a row is null; nil means that none is.
// Values of null rows are ignored.
type Strings struct {
	Offsets []int32
	Data    []byte
	Null    func(i int) bool
}

func (s Strings) rows() int          { return len(s.Offsets) - 1 }
func (s Strings) null(i int) bool    { return s.Null != nil && s.Null(i) }
func (s Strings) value(i int) []byte { return s.Data[s.Offsets[i]:s.Offsets[i+1]] }
func (s Strings) text() []byte       { return s.Data[s.Offsets[0]:s.Offsets[s.rows()]] }
func (s Strings) size() int          { return int(s.Offsets[s.rows()] - s.Offsets[0]) }

// withoutGarbage returns s with empty values for null rows.
func (s Strings) withoutGarbage() Strings {
	clean := true
	for i := 0; s.Null != nil && clean && i < s.rows(); i++ {
		clean = !s.null(i) || len(s.value(i)) == 0
	}
	if clean {
		return s
	}

	out := Strings{Offsets: make([]int32, 1, len(s.Offsets)), Data: make([]byte, 0, s.size()), Null: s.Null}
	for i := range s.rows() {
		if !s.null(i) {
			out.Data = append(out.Data, s.value(i)...)
		}
		out.Offsets = append(out.Offsets, int32(len(out.Data)))
	}
	return out
}

// PutStrings encodes byte strings into the current page. In a dictionary, a null row repeats the code of the row before
// it; otherwise it is empty.
func (e *Encoder) PutStrings(s Strings) error {
	e.texts = Distinct{}
	if s.rows() > MaxElements {
		return ErrTooLarge
	}
	if s.rows() == 0 {
		e.putConstantBytes(0, nil)
		return nil
	}

	top := len(e.nodes)
	e.putStrings(e.recall(), s.withoutGarbage(), e.root())
	switch Encoding(e.nodes[top]) {
	case Constant, Dictionary, Shared:
	default:
		e.texts = Distinct{} // may have been set by a part
	}
	return nil
}

// putStrings writes s with the previous block's encoding c if its cost is unchanged, and otherwise with the cheapest
// encoding.
func (e *Encoder) putStrings(c *pastChoice, s Strings, r planLimits) {
	if c.isWorthTrying() && e.putRemembered(c, s, r) {
		c.age++
		return
	}
	if b := e.shared; b != nil {
		e.shared = nil
		if e.putShared(b, c, s) {
			return
		}
	}
	if t := &e.strings; t.fill(s) {
		if len(t.keys) == 1 {
			e.putConstantBytes(s.rows(), t.keys[0].value)
			e.texts = Distinct{1, len(t.keys[0].value)}
			return
		}
		codeBytes := packedCodes(s.rows(), len(t.keys)) + len(t.keys)
		if e.dictionaryPays(c, s, codeBytes, t.stored) {
			e.putDictionaryStrings(c, s.rows())
			return
		}
	}

	e.putText(c, s, r)
}

// putRemembered writes s in the Fields (text pattern) or FSST encoding, if the column's previous block used it and the
// cost is unchanged. Other encodings need a pass over all values anyway.
func (e *Encoder) putRemembered(c *pastChoice, s Strings, r planLimits) bool {
	switch {
	case c.used.Has(Fields) && r.has(Fields):
		write, cost := planFields(e, c, s)
		if write == nil || !c.isCostStable(cost, s.rows(), fieldsDrift) {
			return false
		}
		write()
	case c.used.Has(FSST) && !c.used.Has(Dictionary) && s.size() >= minFSST:
		cost := e.symbolsCost(s, e.textRatio(c, s))
		if !c.isCostStable(cost, s.rows(), drift) {
			return false
		}
		e.putSymbols(c, s, r)
	default:
		return false
	}

	return true
}

// fill assigns dictionary codes to the strings of s. It returns false as soon as a dictionary would probably have more
// values than a third of the rows.
func (t *stringTable) fill(s Strings) bool {
	n := s.rows()
	t.reset(n, maxDistinct(n))
	code := uint32(0)
	var prev []byte
	if n > 0 && s.null(0) {
		code, prev = t.first(s)
	}

	for i := range n {
		if v := s.value(i); !s.null(i) && (prev == nil || !bytes.Equal(v, prev)) {
			var ok bool
			code, ok = t.add(v)
			if !ok {
				return false
			}
			prev = v
		}
		t.codes[i] = code
		if i == trialRows && len(t.keys) > maxTrialValues {
			return false
		}
	}

	return true
}

// first adds the first non-null value, or else the empty string, to the dictionary. Leading null rows use its code.
func (t *stringTable) first(s Strings) (uint32, []byte) {
	v := []byte{}
	for i := range s.rows() {
		if !s.null(i) {
			v = s.value(i)
			break
		}
	}
	code, _ := t.add(v)
	return code, v
}

// dictionaryPays reports whether dictionary encoding, with the given bytes of codes and values, is smaller than plain
// text. If further compression could change the result, it is estimated from a sample.
func (e *Encoder) dictionaryPays(c *pastChoice, s Strings, codes, stored int) bool {
	lengthBytes := s.rows() * 3 / 4
	uncompressed := codes + stored
	if uncompressed*4 <= lengthBytes+s.size() || uncompressed <= s.rows()+s.size()/8 {
		return true
	}

	ratio := e.textRatio(c, s)
	asDictionary := codes + int(float64(stored)*ratio)
	asText := lengthBytes + int(float64(s.size())*ratio)
	return asDictionary*costDictionary <= asText*costFSST
}

// textRatio estimates the compression ratio of s under the encoder's profile. In the default profile it leaves an FSST
// symbol table for s in e.trainer, reusing the table in c if that still compresses well.
func (e *Encoder) textRatio(c *pastChoice, s Strings) float64 {
	switch {
	case e.profile == Compact:
		return e.sampleRatio(s.text())
	case e.profile == Fast || s.size() == 0:
		return 1
	}
	if e.trainer == nil {
		e.trainer = new(fsstTrainer)
	}

	t := e.trainer
	t.takeSample(s)
	if c.symbols != nil && c.ratio < 0.9 {
		t.finder.setSymbols(c.symbols)
		ratio := t.ratio()
		isStable := math.Abs(ratio-c.ratio) <= drift*c.ratio
		if isStable && c.age < maxAge {
			return ratio
		}
	}

	t.train()
	c.ratio = t.ratio()
	c.symbols = slices.Clone(t.finder.symbols)
	return c.ratio
}

// sampleRatio estimates the size of b after zstd, relative to the original.
func (e *Encoder) sampleRatio(b []byte) float64 {
	const pieces = 4
	const piece = 8 << 10
	part := b
	if len(b) > pieces*piece {
		part = make([]byte, 0, pieces*piece)
		for i := range pieces {
			at := i * (len(b) - piece) / (pieces - 1)
			part = append(part, b[at:at+piece]...)
		}
	}
	if len(part) < minZstd {
		return 1
	}
	return min(1, float64(len(e.compress(part)))/float64(len(part)))
}

func (e *Encoder) putDictionaryStrings(c *pastChoice, rows int) {
	t := &e.strings
	order, rank := ranks(len(t.keys), func(a, b uint32) int { return bytes.Compare(t.keys[a].value, t.keys[b].value) })
	values := Strings{Offsets: make([]int32, 1, len(order)+1), Data: make([]byte, 0, t.stored)}
	for _, k := range order {
		values.Data = append(values.Data, t.keys[k].value...)
		values.Offsets = append(values.Offsets, int32(len(values.Data)))
	}

	e.node(Dictionary, Bytes, rows, uint64(len(order)))
	planCodes(e, choiceAt(&c.parts, 1), t.codes, rank, len(rank), e.root()).write()
	e.putValues(choiceAt(&c.parts, 0), values, e.root().below(Patched, FSST))
	e.texts = Distinct{len(t.keys), len(values.Data)}
}

// putText writes strings with many distinct values in the cheapest of three encodings: Fields (text pattern), FSST or
// Raw.
func (e *Encoder) putText(c *pastChoice, s Strings, r planLimits) {
	plain := (s.size()+s.rows()*3/4)*costRaw/100 + nodeSize
	if s.size() < minFSST || !r.has(FSST) {
		e.putPlainStrings(c, s, r)
		return
	}

	symbols := e.symbolsCost(s, e.textRatio(c, s))
	if r.has(Fields) {
		if write, cost := planFields(e, c, s); write != nil && cost < min(plain, symbols) {
			c.learn(e, cost, s.rows(), write)
			return
		}
	}
	if e.profile == Compact || symbols >= plain {
		e.putPlainStrings(c, s, r)
		return
	}

	c.learn(e, symbols, s.rows(), func() { e.putSymbols(c, s, r) })
}

// symbolsCost estimates the FSST-compressed size of s, weighted by decoding cost.
func (e *Encoder) symbolsCost(s Strings, ratio float64) int {
	const tableBytes = 1 << 10
	codeBytes := int(float64(s.size()) * ratio)
	lengthBytes := s.rows() * 3 / 4
	return (codeBytes+lengthBytes+tableBytes)*costFSST/100 + nodeSize
}

// putSymbols writes s FSST-compressed, with the symbol table that the encoder trained last.
func (e *Encoder) putSymbols(c *pastChoice, s Strings, r planLimits) {
	codes, lengths := e.trainer.encodeAll(s)
	e.node(FSST, Bytes, s.rows(), uint64(s.size()))
	e.buffer(appendSymbols(nil, e.trainer.finder.symbols))
	e.buffer(codes)
	if len(codes) > maxKeptCodes {
		e.trainer.codes = nil
	}
	e.putLengths(choiceAt(&c.parts, 2), lengths, r)
}

// maxKeptCodes is the size in bytes of the largest FSST output buffer that the encoder retains for the next page.
const maxKeptCodes = 8 << 20

func (e *Encoder) putLengths(c *pastChoice, lengths []uint32, r planLimits) {
	planKnown(e, c, lengths, unsigned, r.below(Runs, Sparse, Patched, Delta)).write()
}

// putPlainStrings writes strings without a dictionary or FSST: their lengths, then their concatenated bytes.
func (e *Encoder) putPlainStrings(c *pastChoice, s Strings, r planLimits) {
	e.node(Raw, Bytes, s.rows(), 0)
	lengths := make([]uint32, s.rows())
	for i := range lengths {
		lengths[i] = uint32(s.Offsets[i+1] - s.Offsets[i])
	}
	e.putLengths(choiceAt(&c.parts, 2), lengths, r)
	e.putBlob(s.text())
}

// putBlob writes b unchanged or, in the compact profile, as a zstd frame if
// that is a sixth smaller.
func (e *Encoder) putBlob(b []byte) {
	if e.shouldTryZstd(b) {
		if frame := e.compress(b); savesEnough(len(frame), len(b)) {
			e.node(Zstd, Blob, len(b), 0)
			e.buffer(frame)
			return
		}
	}
	e.node(Raw, Blob, len(b), 0)
	e.buffer(b)
}

// shouldTryZstd reports whether b may be worth compressing. A large input is judged by a sample.
func (e *Encoder) shouldTryZstd(b []byte) bool {
	const minSampled = 1 << 17
	if e.profile != Compact || len(b) < minZstd {
		return false
	}
	if len(b) < minSampled {
		return true
	}
	percent := int(e.sampleRatio(b) * 100)
	return savesEnough(percent, 100)
}

// GetStrings decodes the page's next len(offsets)-1 byte strings. It fills offsets, starting from 0, and a data buffer,
// which it gets from at most one call of alloc.
func (d *Decoder) GetStrings(offsets []int32, alloc func(int) []byte) error {
	return getStrings(d, offsets, alloc, 1)
}

func getStrings(d *Decoder, offsets []int32, alloc func(int) []byte, depth int) error {
	n, err := d.node(Bytes, len(offsets)-1, depth)
	if err != nil {
		return err
	}

	switch n.enc {
	case Constant:
		return getConstantBytes(d, n, offsets, alloc)
	case Raw:
		return getPlainStrings(d, n, offsets, alloc, depth)
	case Dictionary:
		return getDictionaryStrings(d, n, offsets, alloc, depth)
	case Shared:
		return getSharedStrings(d, n, offsets, alloc, depth)
	case FSST:
		return getFSST(d, n, offsets, alloc, depth)
	case Fields:
		return getFields(d, n, offsets, alloc)
	}

	return n.invalidEncoding()
}

// allocBytes allocates n bytes for decoded strings and charges them to the decoder's memory budget.
func (d *Decoder) allocBytes(n int64, alloc func(int) []byte) ([]byte, error) {
	if n > math.MaxInt32 {
		return nil, fmt.Errorf("%d bytes of strings: %w", n, ErrTooLarge)
	}
	if err := d.Spend(n); err != nil || n == 0 {
		return nil, err
	}
	return alloc(int(n)), nil
}

func getPlainStrings(d *Decoder, n pageNode, offsets []int32, alloc func(int) []byte, depth int) error {
	if err := n.checkNoParam(); err != nil {
		return err
	}
	total, err := getOffsets(d, offsets, depth+1)
	if err != nil {
		return err
	}
	data, err := d.allocBytes(total, alloc)
	if err != nil {
		return err
	}
	return getBlob(d, data, depth+1)
}

// getOffsets decodes string or list lengths and converts them to Arrow offsets. It returns the total length.
func getOffsets(d *Decoder, offsets []int32, depth int) (int64, error) {
	lengths := wordsOf[uint32](bytesOfOffsets(offsets[1:]))
	if err := getInts(d, lengths, depth); err != nil {
		return 0, err
	}
	total := uint64(0)
	for i, n := range lengths {
		total += uint64(n)
		lengths[i] = uint32(total)
	}
	if total > math.MaxInt32 {
		return 0, fmt.Errorf("value lengths total %d: %w", total, ErrTooLarge)
	}
	offsets[0] = 0
	return int64(total), nil
}

func getBlob(d *Decoder, dst []byte, depth int) error {
	n, err := d.node(Blob, len(dst), depth)
	if err != nil {
		return err
	}
	switch n.enc {
	case Raw:
		if err := n.checkNoParam(); err != nil {
			return err
		}
		return getRaw(d, dst)
	case Zstd:
		return getZstd(d, n, dst)
	}
	return n.invalidEncoding()
}

func getDictionaryStrings(d *Decoder, n pageNode, offsets []int32, alloc func(int) []byte, depth int) error {
	distinct, err := n.distinct()
	if err != nil {
		return err
	}
	values := func() (Strings, error) { return getDistinct(d, distinct, depth+1) }
	return lookupStrings(d, offsets, alloc, distinct, depth+1, values)
}

// lookupStrings decodes dictionary-encoded strings: it reads the codes, which must be below distinct, then the
// dictionary, and copies each row's value.
func lookupStrings(
	d *Decoder, offsets []int32, alloc func(int) []byte, distinct, depth int, values func() (Strings, error),
) error {
	switch {
	case distinct <= 1<<8:
		return lookupCodes[uint8](d, offsets, alloc, distinct, depth, values)
	case distinct <= 1<<16:
		return lookupCodes[uint16](d, offsets, alloc, distinct, depth, values)
	}
	return lookupCodes[uint32](d, offsets, alloc, distinct, depth, values)
}

func lookupCodes[C kern.Uint](
	d *Decoder, offsets []int32, alloc func(int) []byte, distinct, depth int, valuesOf func() (Strings, error),
) error {
	codes, err := getCodes[C](d, len(offsets)-1, distinct, depth)
	if err != nil {
		return err
	}
	values, err := valuesOf()
	if err != nil {
		return err
	}
	data, err := d.allocBytes(sizeOfCodes(codes, values), alloc)
	if err != nil {
		return err
	}
	gather(data, offsets, codes, values)
	return nil
}

// getValues decodes the given number of strings, such as a dictionary's values, into newly allocated memory.
func getValues(d *Decoder, distinct, depth int) (Strings, error) {
	if err := d.Spend(int64(distinct) * 4); err != nil {
		return Strings{}, err
	}
	values := Strings{Offsets: make([]int32, distinct+1)}
	alloc := func(n int) []byte {
		values.Data = make([]byte, n, n+gatherPadding)
		return values.Data
	}
	err := getStrings(d, values.Offsets, alloc, depth)
	return values, err
}

// GetOffsets reads len(offsets)-1 list lengths, which were encoded as unsigned 32-bit integers, and converts them to
// Arrow offsets from 0. It returns the total length, which is at most 2^31-1.
func (d *Decoder) GetOffsets(offsets []int32) (int, error) {
	total, err := getOffsets(d, offsets, 1)
	return int(total), err
}

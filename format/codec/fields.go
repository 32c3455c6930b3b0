package codec

import (
	"fmt"
	"math"
	"math/bits"
	"slices"

	"github.com/tarnlake/tarn/format/kern"
)

// Fields: text with a common pattern, such as ids, versions, invoice numbers, dates and labels. "order-0815/3" has the
// parts "order", "-", "0815", "/" and "3": the longest runs of digits, of lower-case letters and of other bytes. If all
// values have the same kinds of parts in the same order, each part is encoded as a separate column. The parameter is
// the number of parts. One buffer: the kinds of the parts (u8 each); then the columns of the parts, in order: Word64
// for digits and letters, Bytes for the rest. Like the halves of a wide value, the parts count their depth from one
// again. A part cannot use Fields itself.

// partKind is the storage form of a text pattern's component in the Fields encoding: text, number or letters. Files
// contain these numbers.
type partKind uint8

const (
	partText    partKind = 0  // unchanged
	partNumber  partKind = 1  // digits without leading zeroes, as a number
	partLetters partKind = 2  // counted like the columns of a spreadsheet: a is 1, z is 26, aa is 27
	partPadded  partKind = 16 // plus n: n digits, as a number
)

const (
	maxParts = 16
	// maxPartValues bounds the memory for parts while writing.
	maxPartValues = 1 << 24
	maxNumber     = 18 // digits
	maxLetters    = 12
	// maxRendered is the maximum text length of a 64-bit number.
	maxRendered = 20
)

// partBuilder is one component of a text pattern, such as the number in "order-0815", for all rows.
type partBuilder struct {
	class   partKind // partText, partNumber or partLetters
	numbers []uint64
	text    Strings
	zeroes  bool   // a number has leading zeros
	widths  [2]int // shortest and longest length in bytes
}

// classOf returns the character class of byte c: digit, lower-case letter or other.
func classOf(c byte) partKind {
	switch {
	case c >= '0' && c <= '9':
		return partNumber
	case c >= 'a' && c <= 'z':
		return partLetters
	}
	return partText
}

// classRunLength returns the number of leading bytes of v that are in a character class.
func classRunLength(v []byte, class partKind) int {
	for i, c := range v {
		if classOf(c) != class {
			return i
		}
	}
	return len(v)
}

// patternOf splits v into runs of digits, letters and other bytes, and returns an empty column with the given capacity
// for each run. It returns nil if there are too many runs, or no digits or letters.
func patternOf(v []byte, rows int) (parts []partBuilder) {
	numbers := false
	for len(v) > 0 {
		if len(parts) == maxParts || len(parts)*rows > maxPartValues {
			return nil
		}
		p := partBuilder{class: classOf(v[0]), widths: [2]int{math.MaxInt, 0}}
		if p.class == partText {
			p.text.Offsets = make([]int32, 1, rows+1)
		} else {
			p.numbers = make([]uint64, rows)
			numbers = true
		}
		parts = append(parts, p)
		v = v[classRunLength(v, p.class):]
	}
	if !numbers {
		return nil
	}

	return parts
}

// splitFields divides all strings into columns along the first string's pattern of digit, letter and other runs, for
// the Fields encoding. It returns nil if a string has another pattern. A null row repeats the previous row.
func splitFields(s Strings) []partBuilder {
	var v []byte
	first := 0
	for first < s.rows() && s.null(first) {
		first++
	}
	if first < s.rows() {
		v = s.value(first)
	}

	parts := patternOf(v, s.rows())
	for i := 0; i < s.rows() && parts != nil; i++ {
		if !s.null(i) {
			v = s.value(i)
		}
		rest := v
		for k := range parts {
			n := parts[k].parseRow(rest, i)
			if n == 0 {
				return nil
			}
			rest = rest[n:]
		}
		if len(rest) > 0 {
			return nil
		}
	}

	return parts
}

// parseRow parses the start of v as row i's value for one component of a text pattern, and returns the bytes consumed.
// It returns 0 if the character class differs or the component is too long.
func (p *partBuilder) parseRow(v []byte, i int) (n int) {
	x := uint64(0)
	switch p.class {
	case partText:
		n = classRunLength(v, partText)
		p.text.Data = append(p.text.Data, v[:n]...)
		p.text.Offsets = append(p.text.Offsets, int32(len(p.text.Data)))
		return n
	case partNumber:
		for n < len(v) && v[n]-'0' < 10 {
			x = x*10 + uint64(v[n]-'0')
			n++
		}
		if n > maxNumber {
			return 0
		}
		p.zeroes = p.zeroes || (n > 1 && v[0] == '0')
	case partLetters:
		for n < len(v) && v[n]-'a' < 26 {
			x = x*26 + uint64(v[n]-'a'+1)
			n++
		}
		if n > maxLetters {
			return 0
		}
	}

	p.numbers[i] = x
	p.widths = [2]int{min(p.widths[0], n), max(p.widths[1], n)}
	return n
}

// kind returns the storage form of a text pattern's component, or false if its numbers have inconsistent zero padding.
func (p *partBuilder) kind() (partKind, bool) {
	switch {
	case p.class != partNumber || !p.zeroes:
		return p.class, true
	case p.widths[0] == p.widths[1]:
		return partPadded + partKind(p.widths[0]), true
	}
	return 0, false
}

// planFields returns a function that writes s in the Fields encoding (one column per component of a common text
// pattern), and its cost; nil if the strings have no common pattern.
func planFields(e *Encoder, c *pastChoice, s Strings) (write func(), cost int) {
	parts := splitFields(s)
	if parts == nil {
		return nil, 0
	}

	kinds := make([]uint8, len(parts))
	writers := make([]func(), len(parts))
	for i := range parts {
		p := &parts[i]
		kind, ok := p.kind()
		if !ok {
			return nil, 0
		}
		kinds[i] = uint8(kind)
		if p.class == partText {
			cost += textGuess(p.text)
			writers[i] = func() { e.putStrings(choiceAt(&c.parts, i), p.text, e.root().without(Fields)) }
			continue
		}
		plan := planRoot(e, choiceAt(&c.parts, i), p.numbers, unsigned)
		cost += plan.cost
		writers[i] = plan.write
	}

	write = func() {
		e.node(Fields, Bytes, s.rows(), uint64(len(parts)))
		e.buffer(kinds)
		for _, w := range writers {
			w()
		}
	}
	return write, cost * costFields / 100
}

// textGuess estimates the encoded size of a text pattern's separator column: a constant if all rows are equal,
// otherwise a dictionary.
func textGuess(s Strings) int {
	for i := range s.rows() {
		if string(s.value(i)) != string(s.value(0)) {
			return s.rows()/4 + s.size()/8
		}
	}
	return nodeSize
}

func getFields(d *Decoder, n pageNode, offsets []int32, alloc func(int) []byte) error {
	f, err := readFields(d, n)
	if err != nil {
		return err
	}
	dst, err := d.allocBytes(f.ends(offsets), alloc)
	if err != nil {
		return err
	}
	f.write(dst, offsets)
	return nil
}

// fieldsText is a string column in the Fields encoding, which stores each component of a pattern like "order-0815" as a
// separate column. It has been verified: no component is empty, and adjacent components have different character
// classes.
type fieldsText struct {
	rows  int
	parts []partColumn
}

// partColumn holds one decoded component of a text pattern, such as the number in "order-0815", for all rows.
type partColumn struct {
	kind    partKind
	numbers []uint64 // the capacity is a whole number of vectors
	text    Strings
	top     uint64 // the largest number
}

func readFields(d *Decoder, n pageNode) (*fieldsText, error) {
	f := &fieldsText{rows: n.count}
	err := d.eachPart(n, func(kind partKind) error {
		f.parts = append(f.parts, partColumn{kind: kind})
		return f.parts[len(f.parts)-1].get(d, n.count)
	})
	return f, err
}

// eachPart verifies the kinds of a Fields node's parts, and calls read for each part's column.
func (d *Decoder) eachPart(n pageNode, read func(partKind) error) error {
	if d.inFields || n.param == 0 || n.param > maxParts {
		return fmt.Errorf("invalid fields node: %d parts, or nested in another fields node", n.param)
	}

	d.inFields = true
	defer func() { d.inFields = false }()
	kinds, err := d.buffer(int(n.param))
	if err != nil {
		return err
	}

	for i, b := range kinds {
		kind := partKind(b)
		isPadded := kind > partPadded && kind <= partPadded+maxNumber
		if kind > partLetters && !isPadded {
			return fmt.Errorf("unknown kind of text pattern part: %d", kind)
		}
		if i > 0 && kind.class() == partKind(kinds[i-1]).class() {
			return fmt.Errorf("text pattern parts %d and %d have the same character class", i-1, i)
		}
		if err := read(kind); err != nil {
			return err
		}
	}
	return nil
}

// get decodes and validates one component column of a text pattern, for n rows.
func (c *partColumn) get(d *Decoder, n int) (err error) {
	if c.kind == partText {
		c.text, err = getValues(d, n, 1)
		if err != nil {
			return err
		}
		return c.checkText()
	}

	whole := vectors(n) * kern.Vector
	if err := d.Spend(int64(whole) * 8); err != nil {
		return err
	}

	c.numbers = make([]uint64, n, whole)
	if err := getInts(d, c.numbers, 1); err != nil {
		return err
	}

	return c.checkNumbers()
}

// checkNumbers sets top, and rejects numbers that the part's kind cannot render.
func (c *partColumn) checkNumbers() error {
	c.top = kern.Max(c.numbers)
	if c.kind > partPadded && c.top >= tens[c.kind-partPadded] {
		return fmt.Errorf("number %d in a text pattern does not fit %d digits", c.top, c.kind-partPadded)
	}
	if c.kind == partLetters && slices.Contains(c.numbers, 0) {
		return fmt.Errorf("a letter part of a text pattern is empty")
	}
	return nil
}

// checkText rejects a text pattern's separator that is empty or contains digits or lower-case letters.
func (c *partColumn) checkText() error {
	for i := range c.text.rows() {
		if c.text.Offsets[i] == c.text.Offsets[i+1] {
			return fmt.Errorf("a literal part of a text pattern is empty")
		}
	}
	for at := range positionsInSet(c.text.Data, &digitsAndLetters) {
		return fmt.Errorf("invalid byte %d in a literal part of a text pattern", c.text.Data[at])
	}
	return nil
}

// digitsAndLetters lists the bytes that a text pattern's separators cannot contain.
var digitsAndLetters = func() (set byteSet) {
	for b := range 256 {
		if classOf(byte(b)) != partText {
			set.add(byte(b))
		}
	}
	return set
}()

// class returns the character class of a text pattern's component: digits, lower-case letters or other bytes.
func (k partKind) class() partKind {
	if k > partPadded {
		return partNumber
	}
	return k
}

// maxLength returns an upper bound on the length of any string in a Fields-encoded column, in bytes.
func (f *fieldsText) maxLength() (bytes int) {
	for i := range f.parts {
		if p := &f.parts[i]; p.kind == partText {
			bytes += longest(p.text)
		} else {
			bytes += p.width(p.top)
		}
	}
	return bytes
}

// longest returns the length of the longest string in s.
func longest(s Strings) (n int) {
	for i := range s.rows() {
		n = max(n, int(s.Offsets[i+1]-s.Offsets[i]))
	}
	return n
}

// upTo[n] is the largest number that n letters can represent, counted like spreadsheet columns (a is 1, aa is 27).
var upTo = func() (t [14]uint64) {
	for n := range len(t) - 1 {
		t[n+1] = (t[n] + 1) * 26
	}
	return t
}()

// tens are 10^0 to 10^19.
var tens = func() (t [20]uint64) {
	t[0] = 1
	for i := range len(t) - 1 {
		t[i+1] = t[i] * 10
	}
	return t
}()

// width returns the length in bytes of number x when it is rendered as this text pattern component's digits or letters.
func (c *partColumn) width(x uint64) int {
	switch c.kind {
	case partNumber:
		return digitsOf(x)
	case partLetters:
		n := 0
		for n < len(upTo) && x > upTo[n] {
			n++
		}
		return n
	}
	return int(c.kind - partPadded)
}

func digitsOf(x uint64) int {
	n := bits.Len64(x|1) * 1233 >> 12 // the number of digits or slightly less
	if n < len(tens) && x >= tens[n] {
		n++
	}
	return max(n, 1)
}

// partWriter renders one component of a Fields-encoded string column as text, row by row.
type partWriter struct {
	*partColumn
	last     uint64 // the last number rendered
	rendered [maxRendered]byte
	length   int
	hit      bool // search result for the last number
}

func (f *fieldsText) writers() []partWriter {
	out := make([]partWriter, len(f.parts))
	for i := range out {
		out[i].partColumn = &f.parts[i]
	}
	return out
}

// writeRow rebuilds one row's string in dst from its text pattern components, and returns its length.
func writeRow(dst []byte, writers []partWriter, row int) (at int) {
	for k := range writers {
		at += writers[k].write(dst[at:], row)
	}
	return at
}

// write renders row i's text pattern component at the start of dst and returns its length.
func (w *partWriter) write(dst []byte, i int) int {
	if w.kind == partText {
		return copy(dst, w.text.value(i))
	}
	if x := w.numbers[i]; x != w.last || w.length == 0 {
		w.render(x)
	}
	if len(dst) >= len(w.rendered) { // the next part overwrites surplus bytes
		*(*[maxRendered]byte)(dst) = w.rendered
		return w.length
	}
	return copy(dst, w.rendered[:w.length])
}

// render converts number x to a text pattern's digits or letters and caches the result, because equal numbers often
// follow each other.
func (w *partWriter) render(x uint64) {
	w.last = x
	w.length = w.width(x)
	w.renderBefore(w.rendered[:], w.length, x)
}

package aggregate

import (
	"math"
	"math/rand/v2"
	"slices"

	"github.com/tarnlake/tarn/daemon/query/eval"
)

// packedLayout describes how GROUP BY keys are packed into words, which are mixed-radix integers; see keyPacker. It is
// immutable.
type packedLayout struct {
	digits []packedDigit
	width  int // words per row
	nth    int // sequence number among the query's layouts
}

// packedDigit is one GROUP BY key's digit in a packed key, from 0 to size-1.
type packedDigit struct {
	size   uint64 // or wholeWord
	ranged bool   // the digit is an offset in an integer range, not a value number
	low    int64  // the integer with digit 1

	word int
	unit uint64 // place value in the word
}

const (
	maxPacked = 1 << 62 // the largest number of combinations in a word

	// wholeWord is the size of an integer range that exceeds maxPacked. Its digits wrap around, so they can represent
	// all integers except low-1, whose digit stands for null.
	wholeWord = maxPacked + 1

	maxNumbers = 1 << 31 // of a query-wide dictionary
)

// newPackedLayout assigns the digits to words. If they need several, value numbers get their largest size, so that a
// growing dictionary does not change the layout again.
func newPackedLayout(digits []packedDigit, nth int) *packedLayout {
	if placeDigits(digits) > 1 {
		for i, d := range digits {
			if !d.ranged {
				digits[i].size = maxNumbers
			}
		}
	}
	return &packedLayout{digits: digits, width: placeDigits(digits), nth: nth}
}

// placeDigits puts each digit into the first word with room for it, and returns the number of words. Earlier keys are
// more significant.
func placeDigits(digits []packedDigit) int {
	var used []uint64 // by word: its combinations so far
	for i := range slices.Backward(digits) {
		d := &digits[i]
		d.word = slices.IndexFunc(used, func(n uint64) bool { return n <= maxPacked/d.size })
		if d.word < 0 {
			d.word = len(used)
			used = append(used, 1)
		}
		d.unit = used[d.word]
		used[d.word] *= d.size
	}
	return len(used)
}

// isCompatible reports whether two layouts pack keys alike: they differ only in the sizes of their most significant
// digits.
func (l *packedLayout) isCompatible(o *packedLayout) bool {
	return l == o ||
		slices.EqualFunc(l.digits, o.digits, func(a, b packedDigit) bool {
			return a.low == b.low && a.word == b.word && a.unit == b.unit
		})
}

// coverRange extends the digit's integer range to include k's values. An existing range is doubled, because the next
// block often continues in the same direction.
func (d *packedDigit) coverRange(k *rowKey) {
	if d.size < wholeWord && k.lo <= k.hi { // otherwise k has only nulls
		d.extend(k.lo, k.hi)
	}
	for d.collidesWithNull(k) {
		d.low = rand.Int64() // so that a client cannot force another layout
	}
}

// collidesWithNull reports whether k has the integer that a digit of size wholeWord cannot represent.
func (d *packedDigit) collidesWithNull(k *rowKey) bool {
	return d.size == wholeWord && k.contains(d.low-1)
}

func (d *packedDigit) extend(lo, hi int64) {
	if d.size > 1 {
		old := int64(d.size) - 2
		if lo < d.low && d.low-old < d.low {
			lo = min(lo, d.low-old)
		}
		if hi > d.low+old && d.low+2*old > d.low {
			hi = max(hi, d.low+2*old)
		}
		lo = min(lo, d.low)
		hi = max(hi, d.low+old)
	}

	d.low = lo
	d.size = uint64(hi) - uint64(lo) + 2
	if uint64(hi)-uint64(lo) > maxPacked-2 {
		d.low = math.MinInt64 + 1
		d.size = wholeWord
	}
}

// coverNumbers grows the digit to hold count distinct values.
func (d *packedDigit) coverNumbers(count int) {
	switch {
	case uint64(count) <= d.size:
	case d.size == 1:
		d.size = uint64(count)
	default:
		d.size = 2 * uint64(count)
	}
}

// pack returns the words of n rows, row by row, in the memory of dst if that is large enough.
func (l *packedLayout) pack(dst []int64, keys []rowKey, n int) []int64 {
	packed := eval.Cleared(dst, n*l.width)
	for i := 0; i < len(keys) && n > 0; i++ {
		l.digits[i].add(packed[l.digits[i].word:], l.width, &keys[i])
	}
	return packed
}

// add adds each row's digit to words[row*width].
func (d *packedDigit) add(words []int64, width int, k *rowKey) {
	k.addTo(words, width, int64(d.unit), d.low-1)
}

// gather returns some rows of packed, in the memory of dst if that is large enough.
func (l *packedLayout) gather(dst, packed []int64, rows []int32) []int64 {
	width := l.width
	dst = eval.Resized(dst, len(rows)*width)
	for w := range width {
		for i, row := range rows {
			dst[i*width+w] = packed[int(row)*width+w]
		}
	}
	return dst
}

// unpack returns GROUP BY key i of the given rows of packed, or of all rows for nil.
func (l *packedLayout) unpack(i int, packed []int64, rows []int32) rowKey {
	d := l.digits[i]
	n := len(rows)
	if rows == nil {
		n = len(packed) / l.width
	}

	digits := make([]int64, n)
	for j := range digits {
		row := j
		if rows != nil {
			row = int(rows[j])
		}
		digit := uint64(packed[row*l.width+d.word])
		if d.unit > 1 {
			digit /= d.unit
		}
		if digit >= d.size && d.size != wholeWord {
			digit %= d.size
		}
		digits[j] = int64(digit)
	}
	return d.keyOf(digits)
}

// keyOf decodes one GROUP BY key from its digits, reusing their memory.
func (d *packedDigit) keyOf(digits []int64) rowKey {
	if !d.ranged {
		return rowKey{codes: eval.Convert(digits, func(n int64) int32 { return int32(n) })}
	}

	k := rowKey{ints: digits}
	if slices.Contains(digits, 0) {
		k.valid = eval.Fill(len(digits), func(i int) bool { return digits[i] != 0 })
	}
	for i := range digits {
		digits[i] += d.low - 1
	}
	k.lo, k.hi = rangeOfValid(k.ints, k.valid)
	return k
}

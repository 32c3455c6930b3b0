package codec

import (
	"errors"
	"fmt"
)

// Encoding identifies a method of storing values. Files contain these numbers: never change or reuse a number, and stay
// below MaxEncodings.
type Encoding uint8

// The encodings of format 1.0.
const (
	Raw        Encoding = 1 // the values in Arrow's layout
	Constant   Encoding = 2 // one value for all rows
	Packed     Encoding = 3 // frame of reference: base and bit-packed difference, per vector
	Dictionary Encoding = 4 // distinct values, sorted, and a code for each row
	Runs       Encoding = 5 // run values and run lengths
	Zstd       Encoding = 6 // a zstd frame of the raw bytes
	Narrow     Encoding = 7 // 128-bit values that fit 64 bits
	Split      Encoding = 8 // 128-bit values as low and high halves
)

// The encodings that format 1.1 adds.
const (
	Patched Encoding = 9  // like Packed, with exceptions
	Delta   Encoding = 10 // sums of differences, per vector
	Scaled  Encoding = 11 // multiples of a common divisor
	Sparse  Encoding = 12 // one common value, and exceptions
	ALP     Encoding = 13 // floats as integers times a power of ten, per vector
	Decimal Encoding = 14 // floats as digits and places, per value
	FSST    Encoding = 15 // text compressed with a table of 255 symbols
	Fields  Encoding = 16 // text with a common pattern, one column for each part
)

// Encodings of dictionaries.
const (
	Shared   Encoding = 17 // references into the dictionary of the whole column
	Prefixed Encoding = 18 // front-coded sorted text: shared prefix length and suffix
)

// Framed is the encoding of a whole page of large binary values, which package format writes and reads itself.
const Framed Encoding = 19

// MaxEncodings limits encoding numbers, because sets of them are 48-bit masks.
const MaxEncodings = 48

var encodingNames = [...]string{
	Raw:        "raw",
	Constant:   "constant",
	Packed:     "packed",
	Dictionary: "dictionary",
	Runs:       "runs",
	Zstd:       "zstd",
	Narrow:     "narrow",
	Split:      "split",
	Patched:    "patched",
	Delta:      "delta",
	Scaled:     "scaled",
	Sparse:     "sparse",
	ALP:        "alp",
	Decimal:    "decimal",
	FSST:       "fsst",
	Fields:     "fields",
	Shared:     "shared",
	Prefixed:   "prefixed",
	Framed:     "framed",
}

// String returns the name of the encoding, or its number if unknown.
func (e Encoding) String() string {
	if int(e) < len(encodingNames) && encodingNames[e] != "" {
		return encodingNames[e]
	}
	return fmt.Sprintf("encoding %d", uint8(e))
}

// Set is a set of encodings: bit n stands for encoding n.
type Set uint64

// Known is the set of encodings that this package can read.
const Known = Set(1<<Raw | 1<<Constant | 1<<Packed | 1<<Dictionary | 1<<Runs | 1<<Zstd | 1<<Narrow | 1<<Split |
	1<<Patched | 1<<Delta | 1<<Scaled | 1<<Sparse | 1<<ALP | 1<<Decimal | 1<<FSST | 1<<Fields | 1<<Shared | 1<<Prefixed)

// Has reports whether e is in the set.
func (s Set) Has(e Encoding) bool { return s>>e&1 == 1 }

// List returns the encodings in ascending order.
func (s Set) List() []Encoding {
	var out []Encoding
	for e := Encoding(0); e < MaxEncodings; e++ {
		if s.Has(e) {
			out = append(out, e)
		}
	}
	return out
}

// Shape is the physical value type of an encoding node, such as bits, 32-bit words or byte strings. Files contain these
// numbers.
type Shape uint8

// The physical value types of format 1.0.
const (
	Bits   Shape = 1 // one bit per value: booleans, validity
	Word8  Shape = 2 // integers, times and floats of 8, 16, 32 and 64 bits
	Word16 Shape = 3
	Word32 Shape = 4
	Word64 Shape = 5
	Wide   Shape = 6 // 128-bit integers
	Bytes  Shape = 7 // byte strings of any length
	Blob   Shape = 8 // count bytes without inner structure
)

var shapeNames = [...]string{
	Bits:   "bits",
	Word8:  "word8",
	Word16: "word16",
	Word32: "word32",
	Word64: "word64",
	Wide:   "wide",
	Bytes:  "bytes",
	Blob:   "blob",
}

// String returns the name of the physical value type, or its number if unknown.
func (s Shape) String() string {
	if int(s) < len(shapeNames) && shapeNames[s] != "" {
		return shapeNames[s]
	}
	return fmt.Sprintf("shape %d", uint8(s))
}

// Limits that bound a decoder's memory, and therefore an encoder's output.
const (
	// MaxDepth is the maximum nesting depth of nodes, including the root. The count restarts for the halves of a wide
	// value.
	MaxDepth = 3
	// MaxElements limits the count of a node. There can be many more list
	// elements than rows, and a constant node can claim any number of values
	// without taking space.
	MaxElements = 1 << 27
	// MaxPageValues limits the size of all values decoded from one page, in
	// Arrow's layout and including scratch memory, in bytes.
	MaxPageValues = 3 << 30
)

// ErrTooLarge means that values do not fit in one page: more than MaxElements, or more than MaxPageValues bytes.
var ErrTooLarge = errors.New("too large for one page")

const (
	headerSize = 16
	nodeSize   = 16
)

// alignUp rounds the offset of a page buffer of n bytes up to its alignment. Large buffers start on a cache line; for
// small buffers that would waste space.
func alignUp(offset, n int) int {
	align := 8
	if n >= 256 {
		align = 64
	}
	return (offset + align - 1) &^ (align - 1)
}

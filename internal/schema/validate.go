package schema

import (
	"encoding/binary"
	"fmt"
	"slices"
	"unicode/utf8"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
)

// Validate finds errors in an array from outside: buffers that are too short, offsets and
// indices out of range, a wrong null count, and strings that are not UTF-8. Arrow's own
// check reports most of them and panics on some.
func Validate(a arrow.Array) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("the Arrow buffers are inconsistent: %v", p)
		}
	}()
	if texts, ok := a.(*array.String); ok && validTexts(texts) {
		return nil
	}
	if err := array.ValidateFull(WithNullBuffers(a)); err != nil {
		return err
	}
	if d, ok := a.(*array.Dictionary); ok {
		return Validate(d.Dictionary())
	}
	return nil
}

// validTexts reports whether texts is valid UTF-8 with valid offsets. It checks all bytes
// at once and then only the start of each text, which is much faster than Arrow's own
// check.
func validTexts(texts *array.String) bool {
	d := texts.Data()
	bytes := array.NewData(arrow.BinaryTypes.Binary, d.Len(), d.Buffers(), nil, d.NullN(), d.Offset())
	defer bytes.Release()
	values := array.NewBinaryData(bytes)
	defer values.Release()
	if array.ValidateFull(values) != nil {
		return false
	}

	if d.Len() == 0 {
		return true
	}

	offsets := values.ValueOffsets()
	data := values.ValueBytes() // from the first of offsets on
	if isASCII(data) {
		return true
	}
	for _, at := range offsets {
		at -= offsets[0]
		if int(at) < len(data) && !utf8.RuneStart(data[at]) {
			return false
		}
	}

	return utf8.Valid(data)
}

// isASCII tests 32 bytes at once.
func isASCII(b []byte) bool {
	le := binary.LittleEndian
	for ; len(b) >= 32; b = b[32:] {
		if (le.Uint64(b)|le.Uint64(b[8:])|le.Uint64(b[16:])|le.Uint64(b[24:]))&(0x80*everyByte) != 0 {
			return false
		}
	}
	return !slices.ContainsFunc(b, func(c byte) bool { return c >= utf8.RuneSelf })
}

package schema

import (
	"fmt"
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
	for _, at := range offsets {
		at -= offsets[0]
		if int(at) < len(data) && !utf8.RuneStart(data[at]) {
			return false
		}
	}

	return utf8.Valid(data)
}

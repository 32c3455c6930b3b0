package source

import (
	"fmt"
	"unsafe"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
)

// cellAppender parses a text cell and appends the value to an Arrow builder. It always appends exactly one value, which
// is null after an error. The error does not name the line or column.
type cellAppender func(text []byte) error

// newTextAppender returns a function that parses text as the builder's type and appends the value. Nested types are
// parsed as JSON. s may be nil.
func newTextAppender(b array.Builder, s *columnSpelling) cellAppender {
	switch t := b.Type(); {
	case isNestedType(t):
		return jsonTextAppender(b, s)
	case arrow.IsInteger(t.ID()):
		return s.noting(s.appender(b))
	}
	return s.appender(b)
}

const (
	notUTF8      = "is not valid UTF-8"
	encodingHint = "--encoding windows-1252, or the file's actual encoding"
)

// stringView returns b as a string without a copy. It is valid until b changes.
func stringView(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }

// quoted returns text in quotes for a message, cut to a readable length.
func quoted(text []byte) string {
	if len(text) > 60 {
		return fmt.Sprintf("%q…", text[:60])
	}
	return fmt.Sprintf("%q", text)
}

package convert

import (
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/schema"
)

// Fit applies a column's declared type to values of its stored type, as an assignment in PostgreSQL does:
//
//	'abcd'   as varchar(3)    an error with the state fault.StringTooLong
//	'ab   '  as varchar(3)    'ab '
//	'ab   '  as char(3)       'ab'
//
// It returns a itself if no value changes.
func Fit(mem memory.Allocator, a arrow.Array, to schema.DeclaredType) (arrow.Array, error) {
	if !to.Restricts() {
		return a, nil
	}

	isTrimmed := false
	for _, leaf := range schema.Leaves(a, true) {
		texts, ok := leaf.Values.(*array.String)
		for i := 0; ok && i < leaf.Count(); i++ {
			text := texts.Value(leaf.Row(i))
			kept, fits := fitText(text, to)
			if !fits {
				return nil, fault.Errorf(fault.BadInput, "value too long for type %s", to).
					WithState(fault.StringTooLong)
			}
			isTrimmed = isTrimmed || len(kept) < len(text)
		}
	}
	if !isTrimmed {
		return a, nil
	}

	b := array.NewBuilder(mem, a.DataType())
	defer b.Release()
	for row := range a.Len() {
		appendFitted(b, a, row, to)
	}
	return b.NewArray(), nil
}

// fitText returns a text as the type stores it. fits is false if that removes more than spaces.
func fitText(text string, to schema.DeclaredType) (kept string, fits bool) {
	if to.Name == schema.DeclaredChar {
		text = strings.TrimRight(text, " ")
	}
	if to.Length == 0 || len(text) <= to.Length {
		return text, true
	}
	characters := 0
	for offset := range text {
		if characters == to.Length {
			return text[:offset], strings.TrimRight(text[offset:], " ") == ""
		}
		characters++
	}
	return text, true
}

// appendFitted appends a text, or a list of any depth, whose values fit.
func appendFitted(b array.Builder, a arrow.Array, row int, to schema.DeclaredType) {
	if a.IsNull(row) {
		b.AppendNull()
		return
	}
	switch a := a.(type) {
	case *array.String:
		kept, _ := fitText(a.Value(row), to)
		b.(*array.StringBuilder).Append(kept)
	case *array.List:
		lists := b.(*array.ListBuilder)
		lists.Append(true)
		for i, end := a.ValueOffsets(row); i < end; i++ {
			appendFitted(lists.ValueBuilder(), a.ListValues(), int(i), to)
		}
	}
}

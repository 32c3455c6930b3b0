package sql

import (
	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// elementBytes is the overhead of each value inside a list, map or struct. In Arrow, a null may need no memory at all.
const elementBytes = 32

// CheckParameterSize limits the total size of a statement's parameters. Each use counts, because both engines copy the
// value into the plan.
func CheckParameterSize(s syntax.Statement, values wire.Parameters) error {
	left := int64(wire.MaxParameterBytes)
	for n := range s.ParameterUses() {
		if n > len(values) {
			continue
		}

		left -= schema.PlainBytes(values[n-1], left) + elementBytes*countElements(values[n-1])
		if left < 0 {
			return fault.Errorf(fault.LimitExceeded,
				"the parameters exceed %d MiB at $%d; each use counts, and %d bytes for each list element",
				wire.MaxParameterBytes>>20, n, elementBytes).
				WithHint("use a large parameter only once, or load the values into a table")
		}
	}
	return nil
}

// countElements returns the number of values inside the lists, maps and structs of a, at any depth.
func countElements(a arrow.Array) (count int64) {
	var children []arrow.Array
	switch a := a.(type) {
	case *array.Struct:
		for i := range a.NumField() {
			children = append(children, a.Field(i))
		}
	case array.ListLike:
		if a.Len() > 0 {
			start, _ := a.ValueOffsets(0)
			_, end := a.ValueOffsets(a.Len() - 1)
			children = append(children, array.NewSlice(a.ListValues(), start, end))
		}
	}

	for _, child := range children {
		count += int64(child.Len()) + countElements(child)
	}
	return count
}

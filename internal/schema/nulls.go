package schema

import (
	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
)

// WithNullBuffers adds the empty buffers that array.ValidateFull expects in arrays of type null, but that Arrow's
// reader omits.
func WithNullBuffers(a arrow.Array) arrow.Array {
	if !holdsNull(a.DataType()) {
		return a
	}
	return array.MakeFromData(nullBuffers(a.Data()))
}

func holdsNull(t arrow.DataType) bool {
	return holds(t, func(t arrow.DataType) bool { return t.ID() == arrow.NULL })
}

func nullBuffers(d arrow.ArrayData) arrow.ArrayData {
	if !holdsNull(d.DataType()) {
		return d
	}
	if d.DataType().ID() == arrow.NULL {
		return array.NewData(d.DataType(), d.Len(), []*memory.Buffer{nil}, nil, d.Len(), d.Offset())
	}
	children := make([]arrow.ArrayData, len(d.Children()))
	for i, c := range d.Children() {
		children[i] = nullBuffers(c)
	}
	return array.NewData(d.DataType(), d.Len(), d.Buffers(), children, d.NullN(), d.Offset())
}

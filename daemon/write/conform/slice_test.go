package conform

import (
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
)

// TestDetach expects a copy of columns only if their message is much larger than they are.
func TestDetach(t *testing.T) {
	for _, test := range []struct {
		message int64
		copied  bool
	}{{0, false}, {10_000, false}, {1 << 20, true}} {
		buffer := make([]int64, 1000)
		data := array.NewData(arrow.PrimitiveTypes.Int64, len(buffer),
			[]*memory.Buffer{nil, memory.NewBufferBytes(arrow.Int64Traits.CastToBytes(buffer))}, nil, 0, 0)
		cols := []arrow.Array{array.NewInt64Data(data)}
		if err := Detach(cols, test.message); err != nil {
			t.Fatal(err)
		}
		buffer[7] = 1
		if changed := cols[0].(*array.Int64).Value(7) == 1; cols[0].Len() != len(buffer) || changed == test.copied {
			t.Errorf("a message of %d bytes: %d rows, copied %t; want %d, %t",
				test.message, cols[0].Len(), !changed, len(buffer), test.copied)
		}
	}
}

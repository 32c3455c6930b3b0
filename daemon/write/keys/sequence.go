package keys

import (
	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/index"
)

// Sequence is a value of a sequence column: a validity byte, then the 8-byte key of index.AppendKey. The zero value is
// NULL, which sorts before all other values.
type Sequence [9]byte

// Less reports whether s sorts before other. Both values must have the same column type.
func (s Sequence) Less(other Sequence) bool { return string(s[:]) < string(other[:]) }

// Sequences returns a copy of the values in an integer or time column; see index.IsOrdinal.
func Sequences(col arrow.Array) []Sequence {
	values := make([]Sequence, col.Len())
	for i := range values {
		if col.IsValid(i) {
			values[i][0] = 1
			values[i] = Sequence(index.AppendKey(values[i][:1], col, i))
		}
	}
	return values
}

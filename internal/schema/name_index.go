package schema

import (
	"runtime"
	"sync"
	"weak"

	"github.com/tarnlake/tarn/api/ident"
)

// minIndexedFields is the number of fields from which a lookup in nameIndexes is faster than a search.
const minIndexedFields = 128

// nameIndexes has the positions of fields by folded name, so that a loop over the names of a wide table takes linear
// time. The key is a weak pointer to the first field, and an entry ends with its fields. The index is not a part of
// Schema, because schemas are compared, hashed and copied as plain values.
var nameIndexes sync.Map // map[string]int32 by weak.Pointer[Field]

// indexedPosition returns the position of the only field with a name, ignoring case. After -1 the caller must search,
// because the fields may be few, ambiguous, or changed since they were indexed.
func indexedPosition(fields []Field, name string) int {
	if len(fields) < minIndexedFields {
		return -1
	}
	positions := nameIndexOf(fields)
	i, ok := positions[ident.Fold(name)]
	if !ok || len(positions) != len(fields) || int(i) >= len(fields) || !ident.Equal(fields[i].Name, name) {
		return -1
	}
	return int(i)
}

func nameIndexOf(fields []Field) map[string]int32 {
	key := weak.Make(&fields[0])
	if known, ok := nameIndexes.Load(key); ok {
		return known.(map[string]int32)
	}

	positions := make(map[string]int32, len(fields))
	for i := range fields {
		positions[ident.Fold(fields[i].Name)] = int32(i)
	}
	nameIndexes.Store(key, positions)
	runtime.AddCleanup(&fields[0], nameIndexes.Delete, any(key))
	return positions
}

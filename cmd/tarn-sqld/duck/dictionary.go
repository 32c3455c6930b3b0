package duck

import (
	"unsafe"

	"github.com/apache/arrow-go/v18/arrow/array"
	duckdb "github.com/duckdb/duckdb-go-bindings"
)

// dictionary has the distinct strings of a batch's column in DuckDB's memory, followed by a null. The zero value has
// none yet.
type dictionary struct{ values duckdb.Vector }

// write makes v a selection of the dictionary, for the rows [from, to) of a column. v keeps the strings alive.
func (d *dictionary) write(v duckdb.Vector, column *array.Dictionary, from, to int) {
	null := column.Dictionary().Len()
	if d.values.Ptr == nil {
		logical := duckdb.VectorGetColumnType(v)
		defer duckdb.DestroyLogicalType(&logical)
		d.values = duckdb.CreateVector(logical, duckdb.IdxT(null+1))
		writeStrings(d.values, column.Dictionary(), 0, null)
		vectorOf[duckString](d.values, null+1)[null] = duckString{}
		duckdb.VectorEnsureValidityWritable(d.values)
		validityOf(d.values, null+1).setNull(null)
	}

	selection := duckdb.CreateSelectionVector(duckdb.IdxT(to - from))
	defer duckdb.DestroySelectionVector(&selection)
	entries := unsafe.Slice((*uint32)(unsafe.Pointer(duckdb.SelectionVectorGetDataPtr(selection))), to-from)
	for i, code := range fixed[uint16](column, from, to) {
		entries[i] = uint32(code)
	}
	for i := 0; i < len(entries) && column.NullN() > 0; i++ {
		if column.IsNull(from + i) {
			entries[i] = uint32(null)
		}
	}

	duckdb.VectorReferenceVector(v, d.values)
	duckdb.SliceVector(v, selection, duckdb.IdxT(len(entries)))
}

func (d *dictionary) reset() { duckdb.DestroyVector(&d.values) }

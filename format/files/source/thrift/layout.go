package thrift

import "github.com/apache/thrift/lib/go/thrift"

// arrow-go ignores the element type in the header of a list that it knows. So a list that claims to have one string
// could end early for arrow-go, which would then read the rest of that string as a second, unchecked schema. The check
// therefore reads these lists by their types in parquet.thrift too. Compare them after each upgrade of arrow-go.

// structLayout has the fields of a Thrift struct that are lists or contain lists, by id.
type structLayout map[int16]fieldLayout

// fieldLayout describes a list or a struct. The zero value is a field without known lists.
type fieldLayout struct {
	element thrift.TType // the type code of a list's elements; 0: not a list
	fields  structLayout // of the struct, or of the list's elements
}

var (
	fileLayout = structLayout{
		4: {element: thrift.STRUCT, fields: rowGroupLayout}, // row_groups
		5: {element: thrift.STRUCT},                         // key_value_metadata
		7: {element: thrift.STRUCT},                         // column_orders
	}
	rowGroupLayout = structLayout{
		1: {element: thrift.STRUCT, fields: chunkLayout}, // columns
		4: {element: thrift.STRUCT},                      // sorting_columns
	}
	chunkLayout = structLayout{
		3: {fields: columnLayout},                               // meta_data
		8: {fields: structLayout{2: {fields: columnKeyLayout}}}, // crypto_metadata
	}
	columnKeyLayout = structLayout{
		1: {element: thrift.STRING}, // path_in_schema
	}
	columnLayout = structLayout{
		2:  {element: thrift.I32},                                                      // encodings
		3:  {element: thrift.STRING},                                                   // path_in_schema
		8:  {element: thrift.STRUCT},                                                   // key_value_metadata
		13: {element: thrift.STRUCT},                                                   // encoding_stats
		16: {fields: structLayout{2: {element: thrift.I64}, 3: {element: thrift.I64}}}, // size_statistics
		17: {fields: structLayout{2: {element: thrift.I32}}},                           // geospatial_statistics
	}
)

// skipField skips the same bytes that arrow-go reads for a value.
func (t *compactReader) skipField(kind thrift.TType, layout fieldLayout) {
	isList := layout.element != 0
	switch {
	case kind == thrift.LIST && isList:
		for n := t.list(); n > 0 && t.err == nil; n-- {
			t.skipField(layout.element, fieldLayout{fields: layout.fields})
		}
	case kind == thrift.STRUCT && !isList && layout.fields != nil:
		for id, inner := range t.fields() {
			t.skipField(inner, layout.fields[id])
		}
	default:
		t.skip(kind)
	}
}

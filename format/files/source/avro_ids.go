package source

import (
	"fmt"
	"math"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/schema"
	"github.com/twmb/avro"
)

// An Avro file of Iceberg is decoded like any other. Its arrays then get the names and types that the annotations of
// its schema imply, which have the same layout. Source: the Iceberg Table Spec, appendix A.

func avroFieldID(f *avro.SchemaField) int32 {
	if id, ok := f.Props["field-id"].(int64); ok && 0 <= id && id <= math.MaxInt32 {
		return int32(id)
	}
	return -1
}

// withoutSkipped returns a file's record without the columns that Options.FieldNames skips.
func (s *Source) withoutSkipped(root avro.SchemaNode, opts Options) (*avro.SchemaNode, error) {
	all := root.Fields
	root.Fields = nil
	for _, f := range all {
		id, err := s.columnID(f.Name, avroFieldID(&f), opts)
		if err != nil {
			return nil, err
		}
		if opts.FieldNames[id] != "" {
			f.Props = map[string]any{"field-id": int64(id)}
			root.Fields = append(root.Fields, f)
		}
	}
	return &root, nil
}

// icebergType returns Iceberg's type for a schema node, given its plain type.
func icebergType(n *avro.SchemaNode, plain arrow.DataType) arrow.DataType {
	switch plain := plain.(type) {
	case *arrow.TimestampType:
		if fmt.Sprint(n.Props["adjust-to-utc"]) != "true" { // it is false by default, and Java also reads a string
			return &arrow.TimestampType{Unit: plain.Unit}
		}
	case *arrow.FixedSizeBinaryType:
		if n.LogicalType == "uuid" && plain.ByteWidth == 16 {
			return schema.UUID
		}
	case *arrow.ListType:
		pair := n.Items.Fields
		isMap := n.LogicalType == "map" && len(pair) == 2
		if isMap && pair[0].Type.Type != "union" && pair[0].Type.Type != "null" {
			entry := plain.Elem().(*arrow.StructType)
			return arrow.MapOf(entry.Field(0).Type, entry.Field(1).Type)
		}
	}
	return plain
}

// relabelBatch gives a batch a schema with the same layout.
func relabelBatch(batch arrow.RecordBatch, to *arrow.Schema) arrow.RecordBatch {
	columns := make([]arrow.Array, batch.NumCols())
	for i, a := range batch.Columns() {
		columns[i] = array.MakeFromData(relabelNested(a.Data(), to.Field(i).Type))
	}
	return array.NewRecordBatch(to, columns, batch.NumRows())
}

func relabelNested(d arrow.ArrayData, to arrow.DataType) arrow.ArrayData {
	var children []arrow.ArrayData
	for i, child := range d.Children() {
		children = append(children, relabelNested(child, to.(arrow.NestedType).Fields()[i].Type))
	}
	return array.NewData(to, d.Len(), d.Buffers(), children, d.NullN(), d.Offset())
}

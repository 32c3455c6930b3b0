package transcode

import (
	"fmt"
	"math"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/twmb/avro"
)

// Iceberg annotates the schemas of its Avro files. Source: the Iceberg Table Spec, appendix A.

// AvroFieldID returns the Iceberg id of a field, or -1.
func AvroFieldID(f *avro.SchemaField) int32 {
	if id, ok := f.Props["field-id"].(int64); ok && 0 <= id && id <= math.MaxInt32 {
		return int32(id)
	}
	return -1
}

// icebergName returns Iceberg's name for a field, or plain if the schema is not Iceberg's.
func (c *avroCompiler) icebergName(f *avro.SchemaField, plain string) string {
	if c.IcebergName == nil {
		return plain
	}
	return c.IcebergName(f.Name, AvroFieldID(f))
}

func icebergScalarType(n *avro.SchemaNode, plain arrow.DataType) arrow.DataType {
	switch plain := plain.(type) {
	case *arrow.TimestampType:
		if fmt.Sprint(n.Props["adjust-to-utc"]) != "true" { // it is false by default, and Java also reads a string
			return &arrow.TimestampType{Unit: plain.Unit}
		}
	case *arrow.FixedSizeBinaryType:
		if n.LogicalType == "uuid" && plain.ByteWidth == 16 {
			return schema.UUID
		}
	}
	return plain
}

// isIcebergMap reports whether an array has the entries of a map, whose keys need not be strings.
func isIcebergMap(array *avro.SchemaNode) bool {
	pair := array.Items.Fields
	isAnnotated := array.LogicalType == "map" && !isAvroVariableDecimal(array.Items)
	return isAnnotated && len(pair) == 2 && pair[0].Type.Type != "union" && pair[0].Type.Type != "null"
}

func (c *avroCompiler) icebergMap(entry *avro.SchemaNode, namespace string) (avroType, error) {
	// The entry is compiled like any record, because it defines names.
	if _, err := c.compile(entry, namespace, nil); err != nil {
		return avroType{}, err
	}
	pair := c.fields[entry]
	object := avroObject(Shape{}, []string{"key", "value"}, pair)
	return avroCollection(MapShape(pair[0].Shape, pair[1].Shape), "[]", &object), nil
}

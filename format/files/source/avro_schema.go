package source

import (
	"fmt"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/schema"
	"github.com/twmb/avro"
)

// rawLogical lists the Avro logical types that are decoded as their underlying integers or bytes. These convert to
// Arrow exactly, unlike time.Time and big.Rat.
var rawLogical = []string{
	"date", "time-millis", "time-micros", "timestamp-millis", "timestamp-micros", "timestamp-nanos",
	"local-timestamp-millis", "local-timestamp-micros", "local-timestamp-nanos", "decimal", "uuid", "duration",
}

// RawAvroTypes returns the options with which logical types are decoded as their integers or bytes.
func RawAvroTypes() (opts []avro.SchemaOpt) {
	for _, name := range rawLogical {
		opts = append(opts, avro.CustomType{LogicalType: name})
	}
	return opts
}

// avroLogical maps Avro's logical types based on int and long to Arrow types.
var avroLogical = map[string]arrow.DataType{
	"fixed duration":              arrow.FixedWidthTypes.MonthDayNanoInterval,
	"int date":                    arrow.FixedWidthTypes.Date32,
	"int time-millis":             arrow.FixedWidthTypes.Time32ms,
	"long time-micros":            arrow.FixedWidthTypes.Time64us,
	"long timestamp-millis":       &arrow.TimestampType{Unit: arrow.Millisecond, TimeZone: "UTC"},
	"long timestamp-micros":       &arrow.TimestampType{Unit: arrow.Microsecond, TimeZone: "UTC"},
	"long timestamp-nanos":        &arrow.TimestampType{Unit: arrow.Nanosecond, TimeZone: "UTC"},
	"long local-timestamp-millis": &arrow.TimestampType{Unit: arrow.Millisecond},
	"long local-timestamp-micros": &arrow.TimestampType{Unit: arrow.Microsecond},
	"long local-timestamp-nanos":  &arrow.TimestampType{Unit: arrow.Nanosecond},
}

var avroPlain = map[string]arrow.DataType{
	"null":    arrow.BinaryTypes.String,
	"boolean": arrow.FixedWidthTypes.Boolean,
	"int":     arrow.PrimitiveTypes.Int32,
	"long":    arrow.PrimitiveTypes.Int64,
	"float":   arrow.PrimitiveTypes.Float32,
	"double":  arrow.PrimitiveTypes.Float64,
	"string":  arrow.BinaryTypes.String,
	"bytes":   arrow.BinaryTypes.Binary,
	"enum":    arrow.BinaryTypes.String,
}

// avroTypes turns Avro schemas into Arrow types.
type avroTypes struct {
	named map[string]*avro.SchemaNode
	open  []string   // enclosing named types, to detect recursive types
	names fieldNames // not nil: Iceberg's annotations apply

	// A named type is expanded at each reference, so the size of the schema limits neither the number of nodes nor
	// their depth.
	nodes, maxNodes int
}

// maxAvroNodes limits the nodes of an expanded schema.
const maxAvroNodes = 1 << 18

func newAvroTypes(root *avro.SchemaNode, memory Reservation) *avroTypes {
	t := &avroTypes{named: map[string]*avro.SchemaNode{}, maxNodes: memory.limit(maxAvroNodes, perAvroNode)}
	t.collect(root)
	return t
}

func (t *avroTypes) collect(n *avro.SchemaNode) {
	if n.Name != "" {
		t.named[fullName(n)] = n
	}
	for i := range n.Fields {
		t.collect(&n.Fields[i].Type)
	}
	for i := range n.Branches {
		t.collect(&n.Branches[i])
	}
	for _, inner := range []*avro.SchemaNode{n.Items, n.Values} {
		if inner != nil {
			t.collect(inner)
		}
	}
}

func fullName(n *avro.SchemaNode) string {
	if n.Namespace == "" {
		return n.Name
	}
	return n.Namespace + "." + n.Name
}

// columnType returns the canonical type for an Avro schema node.
func (t *avroTypes) columnType(n *avro.SchemaNode) (arrow.DataType, error) {
	plain, err := t.arrowType(n)
	if err != nil {
		return nil, err
	}
	return schema.Canonical(plain)
}

// arrowType returns the Arrow type for an Avro schema node.
func (t *avroTypes) arrowType(n *avro.SchemaNode) (arrow.DataType, error) {
	t.nodes++
	if t.nodes > t.maxNodes || len(t.open) > schema.MaxDepth+1 {
		return nil, fmt.Errorf("the expanded Avro schema has more than %d types or %d levels",
			t.maxNodes, schema.MaxDepth)
	}
	if def, ok := t.named[n.Type]; ok && n.Name == "" {
		n = def
	}
	if n.Name != "" {
		if slices.Contains(t.open, fullName(n)) {
			return nil, fmt.Errorf("Avro type %s contains itself", n.Name)
		}
		t.open = append(t.open, fullName(n))
		defer func() { t.open = t.open[:len(t.open)-1] }()
	}

	switch n.Type {
	case "array":
		elem, err := t.arrowType(n.Items)
		if err != nil {
			return nil, err
		}
		return t.annotated(n, arrow.ListOf(elem)), nil
	case "map":
		item, err := t.arrowType(n.Values)
		if err != nil {
			return nil, err
		}
		return arrow.MapOf(arrow.BinaryTypes.String, item), nil
	case "record", "error":
		return t.structType(n)
	case "union":
		return t.union(n)
	}
	scalar, err := AvroScalarType(n)
	if err != nil {
		return nil, err
	}
	return t.annotated(n, scalar), nil
}

func (t *avroTypes) annotated(n *avro.SchemaNode, plain arrow.DataType) arrow.DataType {
	if t.names == nil {
		return plain
	}
	return icebergType(n, plain)
}

// AvroScalarType returns the column type for an Avro primitive, enum or fixed, with its logical type.
func AvroScalarType(n *avro.SchemaNode) (arrow.DataType, error) {
	if logical, ok := avroLogical[n.Type+" "+n.LogicalType]; ok {
		return logical, nil
	}
	if n.LogicalType == "decimal" && (n.Type == "bytes" || n.Type == "fixed") {
		if n.Precision > 38 {
			return nil, fmt.Errorf("DECIMAL(%d,%d) has more than 38 digits", n.Precision, n.Scale)
		}
		return &arrow.Decimal128Type{Precision: int32(n.Precision), Scale: int32(n.Scale)}, nil
	}
	if n.Type == "fixed" {
		return &arrow.FixedSizeBinaryType{ByteWidth: n.Size}, nil
	}
	if plain, ok := avroPlain[n.Type]; ok {
		return plain, nil
	}
	return nil, fmt.Errorf("Avro type %s is not known", n.Type)
}

func (t *avroTypes) structType(n *avro.SchemaNode) (arrow.DataType, error) {
	fields := make([]arrow.Field, len(n.Fields))
	for i := range n.Fields {
		f := &n.Fields[i]
		ft, err := t.arrowType(&f.Type)
		if err != nil {
			return nil, fmt.Errorf("field %q: %w", f.Name, err)
		}
		fields[i] = arrow.Field{Name: t.names.nameOf(f.Name, avroFieldID(f)), Type: ft, Nullable: true}
	}
	return arrow.StructOf(fields...), nil
}

// union returns the Arrow type for an Avro union, which may have only null and one other type.
func (t *avroTypes) union(n *avro.SchemaNode) (arrow.DataType, error) {
	var others []*avro.SchemaNode
	var names []string
	for i := range n.Branches {
		if b := &n.Branches[i]; b.Type != "null" {
			others = append(others, b)
			names = append(names, b.Type)
		}
	}
	switch len(others) {
	case 0:
		return arrow.BinaryTypes.String, nil
	case 1:
		return t.arrowType(others[0])
	}
	return nil, fmt.Errorf("an Avro union of %s cannot be a column", joinWords(names))
}

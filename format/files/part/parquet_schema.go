package part

import (
	"fmt"
	"math"
	"strconv"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/schema"
)

// Physical types of Parquet. Source of all numbers in this package: parquet.thrift of Apache Parquet 2.11.
const (
	typeBoolean   = 0
	typeInt32     = 1
	typeInt64     = 2
	typeFloat     = 4
	typeDouble    = 5
	typeByteArray = 6
	typeFixed     = 7
)

const (
	required = 0
	optional = 1
	repeated = 2
)

// element is one SchemaElement of a Parquet footer.
type element struct {
	name       string
	physical   int32 // -1: a group
	width      int   // of typeFixed
	repetition int32
	children   int
	converted  int32 // ConvertedType; -1: none
	scale      int32 // of decimals
	precision  int32
	id         int32            // of the field; 0: none
	logical    func(c *compact) // writes the LogicalType; nil: none
}

// leaf is a primitive (leaf) column of a Parquet schema, with its path and its maximum definition and repetition
// levels.
type leaf struct {
	element
	path           []string
	maxDef, maxRep int
}

// parquetSchema is the schema of a file: its elements in preorder, without the root, and each column's leaves.
type parquetSchema struct {
	elements []element
	leaves   [][]leaf
}

// newParquetSchema converts an Arrow schema, which must come from sink.ParquetSchema, to a Parquet schema.
func newParquetSchema(s *arrow.Schema) (*parquetSchema, error) {
	out := &parquetSchema{leaves: make([][]leaf, s.NumFields())}
	for i, f := range s.Fields() {
		b := schemaBuilder{out: out}
		if err := b.column(f, leaf{}); err != nil {
			return nil, fmt.Errorf("column %q: %w", f.Name, err)
		}
		out.leaves[i] = b.leaves
	}
	return out, nil
}

// number assigns field ids to the Parquet schema elements. Repeated groups get none, because they are only Parquet's
// encoding of lists and maps.
func (s *parquetSchema) number(ids []int32) {
	for i := range s.elements {
		if s.elements[i].repetition != repeated {
			s.elements[i].id = ids[0]
			ids = ids[1:]
		}
	}
}

type schemaBuilder struct {
	out    *parquetSchema
	leaves []leaf
}

// column adds a field to the Parquet schema, below the parent group at.
func (b *schemaBuilder) column(f arrow.Field, at leaf) error {
	repetition := int32(required)
	if f.Nullable {
		repetition = optional
	}
	id, _ := f.Metadata.GetValue(schema.FieldIDKey)
	e := element{name: f.Name, repetition: repetition, physical: -1, converted: -1}
	if n, err := strconv.ParseInt(id, 10, 32); err == nil {
		e.id = int32(n)
	}
	switch t := f.Type.(type) {
	case *arrow.StructType:
		e.children = t.NumFields()
		at = b.group(e, at)
		for _, child := range t.Fields() {
			child.Nullable = true
			if err := b.column(child, at); err != nil {
				return err
			}
		}
		return nil
	case *arrow.MapType:
		e.converted = 1
		e.logical = func(c *compact) { c.structure(2, func() {}) }
		e.children = 1
		at = b.group(
			element{name: "key_value", repetition: repeated, physical: -1, converted: -1, children: 2}, b.group(e, at),
		)
		if err := b.column(arrow.Field{Name: "key", Type: t.KeyType()}, at); err != nil {
			return err
		}
		return b.column(arrow.Field{Name: "value", Type: t.ItemType(), Nullable: true}, at)
	case *arrow.ListType:
		e.converted = 3
		e.logical = func(c *compact) { c.structure(3, func() {}) }
		e.children = 1
		at = b.group(
			element{name: "list", repetition: repeated, physical: -1, converted: -1, children: 1}, b.group(e, at),
		)
		return b.column(arrow.Field{Name: "element", Type: t.Elem(), Nullable: true}, at)
	}
	if err := e.setType(f.Type); err != nil {
		return err
	}
	l := b.group(e, at)
	l.element = e
	b.leaves = append(b.leaves, l)
	return nil
}

// group adds a group element to the Parquet schema, and returns the path and levels that its children inherit.
func (b *schemaBuilder) group(e element, at leaf) leaf {
	b.out.elements = append(b.out.elements, e)
	at.path = append(at.path[:len(at.path):len(at.path)], e.name)
	if e.repetition != required {
		at.maxDef++
	}
	if e.repetition == repeated {
		at.maxRep++
	}
	return at
}

// setType sets a leaf element's physical and logical Parquet types.
func (e *element) setType(t arrow.DataType) error {
	switch t := t.(type) {
	case *arrow.BooleanType:
		e.physical = typeBoolean
	case *arrow.Int8Type, *arrow.Int16Type, *arrow.Int32Type, *arrow.Uint8Type, *arrow.Uint16Type, *arrow.Uint32Type:
		e.physical = typeInt32
		e.integer(t.(arrow.FixedWidthDataType).BitWidth(), arrow.IsSignedInteger(t.ID()))
	case *arrow.Int64Type, *arrow.Uint64Type:
		e.physical = typeInt64
		e.integer(64, t.ID() == arrow.INT64)
	case *arrow.DurationType:
		e.physical = typeInt64
	case *arrow.Float16Type:
		e.physical = typeFixed
		e.width = 2
		e.logical = func(c *compact) { c.structure(15, func() {}) }
	case *arrow.Float32Type:
		e.physical = typeFloat
	case *arrow.Float64Type:
		e.physical = typeDouble
	case *arrow.StringType:
		e.physical = typeByteArray
		e.converted = 0
		e.logical = func(c *compact) { c.structure(1, func() {}) }
	case *arrow.BinaryType:
		e.physical = typeByteArray
	case *arrow.FixedSizeBinaryType:
		e.physical = typeFixed
		e.width = t.ByteWidth
	case *arrow.Decimal128Type:
		e.decimal(t)
	case *arrow.Date32Type:
		e.physical = typeInt32
		e.converted = 6
		e.logical = func(c *compact) { c.structure(6, func() {}) }
	case *arrow.Time32Type:
		e.physical = typeInt32
		e.time(7, arrow.Millisecond, false)
	case *arrow.Time64Type:
		e.physical = typeInt64
		e.time(7, t.Unit, false)
	case *arrow.TimestampType:
		e.physical = typeInt64
		e.time(8, t.Unit, t.TimeZone != "")
	case arrow.ExtensionType:
		e.extension(t)
	default:
		return fmt.Errorf("Parquet has no type for %s", t)
	}
	return nil
}

// extension sets the Parquet type for a JSON or UUID column.
func (e *element) extension(t arrow.DataType) {
	if schema.IsJSON(t) {
		e.physical = typeByteArray
		e.converted = 19
		e.logical = func(c *compact) { c.structure(12, func() {}) }
		return
	}
	e.physical = typeFixed
	e.width = 16
	e.logical = func(c *compact) { c.structure(14, func() {}) }
}

func (e *element) integer(bits int, signed bool) {
	first := int32(11) // UINT_8, …, UINT_64, INT_8, …
	if signed {
		first = 15
	}
	e.converted = first + int32(map[int]int{8: 0, 16: 1, 32: 2, 64: 3}[bits])
	e.logical = func(c *compact) {
		c.structure(10, func() {
			c.field(1, compactByte)
			c.b = append(c.b, byte(bits))
			c.bool(2, signed)
		})
	}
}

// decimal sets the Parquet type for a decimal column. Up to 9 digits use INT32 and up to 18 INT64, which readers decode
// fastest.
func (e *element) decimal(t *arrow.Decimal128Type) {
	switch {
	case t.Precision <= 9:
		e.physical = typeInt32
	case t.Precision <= 18:
		e.physical = typeInt64
	default:
		e.physical = typeFixed
		e.width = DecimalWidth(t.Precision)
	}
	e.converted = 5
	e.scale = t.Scale
	e.precision = t.Precision
	e.logical = func(c *compact) {
		c.structure(5, func() {
			c.i32(1, t.Scale)
			c.i32(2, t.Precision)
		})
	}
}

// DecimalWidth returns the byte width needed for a decimal with the given precision.
func DecimalWidth(digits int32) int {
	bits := float64(digits)*3.321928094887363 + 1 // log2(10)
	return int(math.Ceil(bits / 8))
}

// time annotates a Parquet schema element as a time (logical type 7) or a timestamp (8) with the given unit.
func (e *element) time(logical int16, unit arrow.TimeUnit, utc bool) {
	id := map[arrow.TimeUnit]int16{arrow.Millisecond: 1, arrow.Microsecond: 2, arrow.Nanosecond: 3}[unit]
	if utc && unit != arrow.Nanosecond {
		// TIME_MILLIS 7, TIME_MICROS 8, TIMESTAMP_MILLIS 9, TIMESTAMP_MICROS 10
		e.converted = int32(2*logical-7) + int32(id) - 1
	}
	e.logical = func(c *compact) {
		c.structure(logical, func() {
			c.bool(1, utc)
			c.structure(2, func() { c.structure(id, func() {}) })
		})
	}
}

func (e *element) write(c *compact) {
	if e.physical >= 0 {
		c.i32(1, e.physical)
	}
	if e.physical == typeFixed {
		c.i32(2, int32(e.width))
	}
	c.i32(3, e.repetition)
	c.bytes(4, []byte(e.name))
	if e.physical < 0 {
		c.i32(5, int32(e.children))
	}
	if e.converted >= 0 {
		c.i32(6, e.converted)
	}
	if e.converted == 5 {
		c.i32(7, e.scale)
		c.i32(8, e.precision)
	}
	if e.id != 0 {
		c.i32(9, e.id)
	}
	if e.logical != nil {
		c.structure(10, func() { e.logical(c) })
	}
}

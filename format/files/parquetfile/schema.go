package parquetfile

import (
	"fmt"
	"math"
	"strconv"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/schema"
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

// Repetition types of Parquet.
const (
	required = 0
	optional = 1
	repeated = 2
)

// Converted types of Parquet, for readers that do not know logical types.
const (
	convertedUTF8    = 0
	convertedMap     = 1
	convertedList    = 3
	convertedDecimal = 5
	convertedDate    = 6
	convertedUint8   = 11 // UINT_16, UINT_32 and UINT_64 follow
	convertedInt8    = 15 // INT_16, INT_32 and INT_64 follow
	convertedJSON    = 19
)

// Field ids in Parquet's union LogicalType.
const (
	logicalString    = 1
	logicalMap       = 2
	logicalList      = 3
	logicalDecimal   = 5
	logicalDate      = 6
	logicalTime      = 7
	logicalTimestamp = 8
	logicalInteger   = 10
	logicalJSON      = 12
	logicalUUID      = 14
	logicalFloat16   = 15
)

// logicalType returns the writer of a LogicalType without parameters.
func logicalType(id int16) func(*thriftWriter) {
	return func(c *thriftWriter) { c.structure(id, func() {}) }
}

// schemaElement is one SchemaElement of a Parquet footer.
type schemaElement struct {
	name       string
	physical   int32 // -1: a group
	width      int   // in bytes; only for typeFixed
	repetition int32
	children   int
	converted  int32 // ConvertedType; -1: none
	scale      int32 // only for decimals, like precision
	precision  int32
	id         int32                 // the field id; 0: none
	logical    func(c *thriftWriter) // writes the LogicalType; nil: none
}

// leafColumn is a primitive (leaf) column of a Parquet schema, with its path and its maximum definition and repetition
// levels.
type leafColumn struct {
	schemaElement
	path           []string
	maxDef, maxRep int
}

// Schema is the schema of a file. It is immutable.
type Schema struct {
	columns  *arrow.Schema
	file     []arrow.Field   // the same columns with Parquet's types
	elements []schemaElement // in preorder, without the root
	leaves   [][]leafColumn  // by column
}

// NewSchema converts columns with canonical types. ids, if not nil, has the field ids of all columns and their nested
// fields, in preorder. It fails with fault.Unsupported for a type that Parquet cannot store.
func NewSchema(columns *arrow.Schema, ids []int32) (*Schema, error) {
	s := &Schema{columns: columns}
	for _, f := range columns.Fields() {
		if err := s.add(f); err != nil {
			return nil, fault.Errorf(fault.Unsupported, "column %q: %w", f.Name, err)
		}
	}
	if ids != nil {
		s.number(ids)
	}
	return s, nil
}

func (s *Schema) add(f arrow.Field) (err error) {
	f.Type, err = parquetType(f.Type)
	if err != nil {
		return err
	}
	b := schemaBuilder{out: s}
	if err := b.column(f, leafColumn{}); err != nil {
		return err
	}
	s.file = append(s.file, f)
	s.leaves = append(s.leaves, b.leaves)
	return nil
}

// number assigns field ids to the Parquet schema elements. Repeated groups get none, because they are only Parquet's
// encoding of lists and maps.
func (s *Schema) number(ids []int32) {
	for i := range s.elements {
		if s.elements[i].repetition != repeated {
			s.elements[i].id = ids[0]
			ids = ids[1:]
		}
	}
}

type schemaBuilder struct {
	out    *Schema
	leaves []leafColumn
}

// column adds a field to the Parquet schema, below the parent group at.
func (b *schemaBuilder) column(f arrow.Field, at leafColumn) error {
	repetition := int32(required)
	if f.Nullable {
		repetition = optional
	}
	id, _ := f.Metadata.GetValue(schema.FieldIDKey)
	e := schemaElement{name: f.Name, repetition: repetition, physical: -1, converted: -1}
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
		e.converted = convertedMap
		e.logical = logicalType(logicalMap)
		e.children = 1
		at = b.group(e, at)
		at = b.group(repeatedGroup("key_value", 2), at)
		if err := b.column(arrow.Field{Name: "key", Type: t.KeyType()}, at); err != nil {
			return err
		}
		return b.column(arrow.Field{Name: "value", Type: t.ItemType(), Nullable: true}, at)
	case *arrow.ListType:
		e.converted = convertedList
		e.logical = logicalType(logicalList)
		e.children = 1
		at = b.group(e, at)
		at = b.group(repeatedGroup("list", 1), at)
		return b.column(arrow.Field{Name: "element", Type: t.Elem(), Nullable: true}, at)
	}

	if err := e.setType(f.Type); err != nil {
		return err
	}
	l := b.group(e, at)
	l.schemaElement = e
	b.leaves = append(b.leaves, l)
	return nil
}

// repeatedGroup returns the middle level of a list or a map.
func repeatedGroup(name string, children int) schemaElement {
	return schemaElement{name: name, repetition: repeated, physical: -1, converted: -1, children: children}
}

// group adds a group element to the Parquet schema, and returns the path and levels that its children inherit.
func (b *schemaBuilder) group(e schemaElement, at leafColumn) leafColumn {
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
func (e *schemaElement) setType(t arrow.DataType) error {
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
		e.logical = logicalType(logicalFloat16)
	case *arrow.Float32Type:
		e.physical = typeFloat
	case *arrow.Float64Type:
		e.physical = typeDouble
	case *arrow.StringType:
		e.physical = typeByteArray
		e.converted = convertedUTF8
		e.logical = logicalType(logicalString)
	case *arrow.BinaryType:
		e.physical = typeByteArray
	case *arrow.FixedSizeBinaryType:
		e.physical = typeFixed
		e.width = t.ByteWidth
	case *arrow.Decimal128Type:
		e.decimal(t)
	case *arrow.Date32Type:
		e.physical = typeInt32
		e.converted = convertedDate
		e.logical = logicalType(logicalDate)
	case *arrow.Time32Type:
		e.physical = typeInt32
		e.time(logicalTime, arrow.Millisecond, false)
	case *arrow.Time64Type:
		e.physical = typeInt64
		e.time(logicalTime, t.Unit, false)
	case *arrow.TimestampType:
		e.physical = typeInt64
		e.time(logicalTimestamp, t.Unit, t.TimeZone != "")
	case arrow.ExtensionType:
		e.extension(t)
	default:
		return fmt.Errorf("Parquet has no type for %s", t)
	}
	return nil
}

// extension sets the Parquet type for a JSON or UUID column.
func (e *schemaElement) extension(t arrow.DataType) {
	if schema.IsJSON(t) {
		e.physical = typeByteArray
		e.converted = convertedJSON
		e.logical = logicalType(logicalJSON)
		return
	}
	e.physical = typeFixed
	e.width = 16
	e.logical = logicalType(logicalUUID)
}

func (e *schemaElement) integer(bits int, signed bool) {
	first := int32(convertedUint8)
	if signed {
		first = convertedInt8
	}
	e.converted = first + int32(map[int]int{8: 0, 16: 1, 32: 2, 64: 3}[bits])
	e.logical = func(c *thriftWriter) {
		c.structure(logicalInteger, func() {
			c.field(1, compactByte)
			c.b = append(c.b, byte(bits))
			c.bool(2, signed)
		})
	}
}

// decimal sets the Parquet type for a decimal column. Up to 9 digits use INT32 and up to 18 INT64, which readers decode
// fastest.
func (e *schemaElement) decimal(t *arrow.Decimal128Type) {
	switch {
	case t.Precision <= 9:
		e.physical = typeInt32
	case t.Precision <= 18:
		e.physical = typeInt64
	default:
		e.physical = typeFixed
		e.width = DecimalWidth(t.Precision)
	}
	e.converted = convertedDecimal
	e.scale = t.Scale
	e.precision = t.Precision
	e.logical = func(c *thriftWriter) {
		c.structure(logicalDecimal, func() {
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

// time annotates a Parquet schema element as logicalTime or logicalTimestamp, with the given unit.
func (e *schemaElement) time(logical int16, unit arrow.TimeUnit, utc bool) {
	id := map[arrow.TimeUnit]int16{arrow.Millisecond: 1, arrow.Microsecond: 2, arrow.Nanosecond: 3}[unit]
	if utc && unit != arrow.Nanosecond {
		// TIME_MILLIS 7, TIME_MICROS 8, TIMESTAMP_MILLIS 9, TIMESTAMP_MICROS 10
		e.converted = int32(2*logical-7) + int32(id) - 1
	}
	e.logical = func(c *thriftWriter) {
		c.structure(logical, func() {
			c.bool(1, utc)
			c.structure(2, func() { c.structure(id, func() {}) })
		})
	}
}

func (e *schemaElement) write(c *thriftWriter) {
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
	if e.converted == convertedDecimal {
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

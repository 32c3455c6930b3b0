package source

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/decimal128"
	"github.com/apache/arrow-go/v18/arrow/flight"
	"github.com/apache/arrow-go/v18/parquet"
	"github.com/apache/arrow-go/v18/parquet/file"
	"github.com/apache/arrow-go/v18/parquet/metadata"
	"github.com/apache/arrow-go/v18/parquet/pqarrow"
	pqschema "github.com/apache/arrow-go/v18/parquet/schema"
	"github.com/tarnlake/tarn/internal/schema"
)

// arrow-go rejects some columns, or reads them as the wrong type. So their types are changed before it reads the
// schema, and the values are converted afterwards. For example, an INT96 is read as 12 bytes, which are then converted
// to a timestamp.

// typeCorrection is a workaround for a Parquet column that arrow-go misreads: the column's actual type, and the cast
// from the type that arrow-go returns.
type typeCorrection struct {
	t     arrow.DataType
	cast  arrayCaster // nil: arrow-go is right
	toMap bool        // t and cast follow from the list that arrow-go reads

	leaves []arrow.DataType // for each leaf column: JSON or INTERVAL, which arrow-go reads as their storage, or nil
}

// correctTypes patches the Parquet column types that arrow-go misreads, and returns each column's conversion to its
// actual type.
func correctTypes(pf *file.Reader, reserved Reservation) ([]typeCorrection, error) {
	meta := pf.MetaData()
	root := meta.Schema.Root()
	fields := make(pqschema.FieldList, root.NumFields())
	corrections := make([]typeCorrection, len(fields))
	for i := range fields {
		n, err := standardNode(root.Field(i))
		if err != nil {
			return nil, err
		}
		fields[i], corrections[i], err = correctionOf(n)
		if err != nil {
			return nil, err
		}
		corrections[i].leaves = annotatedLeaves(root.Field(i))
	}

	changed, err := pqschema.NewGroupNode(root.Name(), root.RepetitionType(), fields, root.FieldID())
	if err != nil {
		return nil, err
	}
	meta.Schema = pqschema.NewSchema(changed)
	return corrections, correctDurations(meta.KeyValueMetadata(), corrections, reserved)
}

// decodeArrowSchema verifies and decodes the Arrow schema in a footer. It must run before pqarrow, which decodes the
// same text without any limit.
func decodeArrowSchema(text string, reserved Reservation) (*arrow.Schema, error) {
	stream, err := base64.RawStdEncoding.DecodeString(strings.TrimRight(text, "="))
	if err != nil {
		return nil, err
	}
	messages := &ipcMessages{r: bufio.NewReader(bytes.NewReader(stream)), mem: reserved.budget(), memory: reserved}
	if _, err := messages.Message(); err != nil {
		return nil, noEOF(err)
	}
	return flight.DeserializeSchema(stream, mem)
}

// correctDurations makes arrow-go read durations as integers, which is their type in Parquet. Only the Arrow
// schema that pandas and others add to a file shows that they are durations.
func correctDurations(meta metadata.KeyValueMetadata, corrections []typeCorrection, reserved Reservation) error {
	stored := meta.FindValue("ARROW:schema")
	if stored == nil {
		return nil
	}
	origin, err := decodeArrowSchema(*stored, reserved)
	if err != nil {
		return fmt.Errorf("the Arrow schema in the footer: %w", err)
	}
	if origin.NumFields() != len(corrections) {
		return nil
	}

	fields := origin.Fields()
	found := false
	for i, f := range fields {
		if f.Type.ID() == arrow.DURATION {
			fields[i].Type = arrow.PrimitiveTypes.Int64
			corrections[i] = typeCorrection{t: f.Type, cast: newArrayCaster(arrow.PrimitiveTypes.Int64, f.Type)}
			found = true
		}
	}
	if found {
		*stored = base64.StdEncoding.EncodeToString(flight.SerializeSchema(arrow.NewSchema(fields, nil), mem))
	}
	return nil
}

// correctedSchema returns the schema that arrow-go reports for a Parquet file, with the misread column types corrected.
func correctedSchema(s *arrow.Schema, corrections []typeCorrection) *arrow.Schema {
	fields := s.Fields()
	for i, r := range corrections {
		if r.cast != nil {
			fields[i].Type = r.t
		}
	}
	return arrow.NewSchema(fields, nil)
}

// correctionOf returns a top-level column as arrow-go should read it, and the conversion to its actual type.
func correctionOf(n pqschema.Node) (pqschema.Node, typeCorrection, error) {
	if g, ok := n.(*pqschema.GroupNode); ok && hasOptionalKeys(g) {
		list, err := pqschema.NewGroupNodeLogical(
			g.Name(), g.RepetitionType(), pqschema.FieldList{g.Field(0)}, pqschema.NewListLogicalType(), g.FieldID(),
		)
		return list, typeCorrection{toMap: true}, err
	}

	p, ok := n.(*pqschema.PrimitiveNode)
	if !ok || n.RepetitionType() == parquet.Repetitions.Repeated {
		return n, typeCorrection{}, nil
	}
	if clock, ok := p.LogicalType().(pqschema.TimeLogicalType); ok {
		return n, clockCorrection(clock.TimeUnit()), nil
	}
	if p.PhysicalType() == parquet.Types.Int96 {
		bytes, err := pqschema.NewPrimitiveNode(
			n.Name(), n.RepetitionType(), parquet.Types.FixedLenByteArray, n.FieldID(), int32(parquet.Int96SizeBytes),
		)
		return bytes, int96Correction(arrow.Nanosecond), err
	}
	d, isDecimal := p.LogicalType().(pqschema.DecimalLogicalType)
	if isDecimal && p.PhysicalType() == parquet.Types.ByteArray && d.Precision() <= 38 {
		t := &arrow.Decimal128Type{Precision: d.Precision(), Scale: d.Scale()}
		bytes, err := pqschema.NewPrimitiveNode(n.Name(), n.RepetitionType(), parquet.Types.ByteArray, n.FieldID(), -1)
		return bytes, typeCorrection{t: t, cast: bytesDecimal(t)}, err
	}
	return n, typeCorrection{}, nil
}

// hasOptionalKeys reports whether g is a map with optional keys. Some programs write such maps, although
// Parquet does not allow them.
func hasOptionalKeys(g *pqschema.GroupNode) bool {
	if _, ok := g.LogicalType().(pqschema.MapLogicalType); !ok || g.NumFields() != 1 {
		return false
	}
	pair, ok := g.Field(0).(*pqschema.GroupNode)
	return ok && pair.NumFields() == 2 && pair.Field(0).RepetitionType() == parquet.Repetitions.Optional
}

// correctNested adds the conversions for nested columns, which depend on the types that arrow-go has chosen.
func correctNested(s *arrow.Schema, corrections []typeCorrection) {
	for i, f := range s.Fields() {
		switch {
		case corrections[i].toMap:
			pair := f.Type.(arrow.ListLikeType).Elem().(*arrow.StructType)
			t := arrow.MapOf(pair.Field(0).Type, pair.Field(1).Type)
			corrections[i] = typeCorrection{t: t, cast: listToMap(t)}
		case holdsVariant(f.Type):
			t := withoutVariants(f.Type)
			corrections[i] = typeCorrection{t: t, cast: newArrayCaster(f.Type, t)}
		case slices.ContainsFunc(corrections[i].leaves, func(t arrow.DataType) bool { return t != nil }):
			corrections[i] = leafCorrection(f.Type, corrections[i].leaves)
		}
	}
}

// annotatedLeaves returns typeCorrection.leaves for a column.
func annotatedLeaves(n pqschema.Node) (leaves []arrow.DataType) {
	if g, ok := n.(*pqschema.GroupNode); ok {
		for i := range g.NumFields() {
			leaves = append(leaves, annotatedLeaves(g.Field(i))...)
		}
		return leaves
	}
	switch n.LogicalType().(type) {
	case pqschema.JSONLogicalType:
		return []arrow.DataType{schema.JSON}
	case pqschema.IntervalLogicalType:
		return []arrow.DataType{schema.Interval}
	}
	return []arrow.DataType{nil}
}

// leafCorrection returns the conversion that gives the leaf columns of read their annotated types.
func leafCorrection(read arrow.DataType, leaves []arrow.DataType) typeCorrection {
	t, err := schema.Canonical(read)
	if err != nil || schema.CountLeaves(t) != len(leaves) {
		return typeCorrection{}
	}
	t = replaceLeaves(t, func(leaf arrow.DataType) arrow.DataType {
		leaf = cmp.Or(leaves[0], leaf)
		leaves = leaves[1:]
		return leaf
	})
	return typeCorrection{t: t, cast: func(a arrow.Array) (arrow.Array, error) { return castColumn(a, t) }}
}

// listToMap converts lists of pairs to maps.
func listToMap(t *arrow.MapType) arrayCaster {
	return func(a arrow.Array) (arrow.Array, error) {
		pairs := a.(array.ListLike).ListValues().(*array.Struct)
		if pairs.NullN() > 0 || pairs.Field(0).NullN() > 0 {
			return nil, errors.New("a map key is null")
		}
		entries := schema.WithType(pairs, t.Elem()).Data()
		d := a.Data()
		data := array.NewData(t, d.Len(), d.Buffers(), []arrow.ArrayData{entries}, d.NullN(), d.Offset())
		return array.MakeFromData(data), nil
	}
}

// standardNode returns a Parquet schema node with STRING in place of the logical types JSON and ENUM, which arrow-go
// would read as bytes, and with three levels in the old lists that it would misread.
func standardNode(n pqschema.Node) (pqschema.Node, error) {
	if group, ok := n.(*pqschema.GroupNode); ok {
		return standardGroup(group)
	}
	switch n.LogicalType().(type) {
	case pqschema.JSONLogicalType, pqschema.EnumLogicalType:
		return pqschema.NewPrimitiveNodeLogical(
			n.Name(), n.RepetitionType(), pqschema.StringLogicalType{}, parquet.Types.ByteArray, -1, n.FieldID(),
		)
	}
	return n, nil
}

func standardGroup(n *pqschema.GroupNode) (pqschema.Node, error) {
	fields := make(pqschema.FieldList, n.NumFields())
	changed := false
	for i := range fields {
		var err error
		fields[i], err = standardNode(n.Field(i))
		if err != nil {
			return nil, err
		}
		if isTwoLevelListOfRepeated(n) {
			fields[i], err = withListLevel(fields[i].(*pqschema.GroupNode))
			if err != nil {
				return nil, err
			}
		}
		changed = changed || fields[i] != n.Field(i)
	}
	if !changed {
		return n, nil
	}
	return regroup(n, n.RepetitionType(), fields)
}

// regroup returns a group with the name, annotation and id of g.
func regroup(g *pqschema.GroupNode, repetition parquet.Repetition, fields pqschema.FieldList) (pqschema.Node, error) {
	logical := g.LogicalType()
	if logical.IsNone() {
		logical = nil // as the library wants it for a group
	}
	return pqschema.NewGroupNodeLogical(g.Name(), repetition, fields, logical, g.FieldID())
}

// isTwoLevelListOfRepeated reports whether g is a list whose repeated group has only a repeated field. That group is
// the element, by the third backward-compatibility rule of Parquet's LogicalTypes.md. arrow-go knows the other rules.
func isTwoLevelListOfRepeated(g *pqschema.GroupNode) bool {
	if _, isList := g.LogicalType().(pqschema.ListLogicalType); !isList || g.NumFields() != 1 {
		return false
	}
	element, isGroup := g.Field(0).(*pqschema.GroupNode)
	if !isGroup || element.RepetitionType() != parquet.Repetitions.Repeated {
		return false
	}
	return element.NumFields() == 1 && element.Field(0).RepetitionType() == parquet.Repetitions.Repeated
}

// withListLevel turns the element of a two-level list into the lower levels of a three-level list. A required group
// adds no definition level, so the pages read the same:
//
//	repeated group array (LIST) {…}   →   repeated group list { required group array (LIST) {…} }
func withListLevel(element *pqschema.GroupNode) (pqschema.Node, error) {
	required, err := regroup(element, parquet.Repetitions.Required, pqschema.FieldList{element.Field(0)})
	if err != nil {
		return nil, err
	}
	return pqschema.NewGroupNode("list", parquet.Repetitions.Repeated, pqschema.FieldList{required}, -1)
}

// clockCorrection returns a cast that wraps Parquet TIME values into the range of one day, because some programs write
// 20:08:21 UTC as -03:51:39.
func clockCorrection(unit pqschema.TimeUnitType) typeCorrection {
	if unit == pqschema.TimeUnitMillis {
		return typeCorrection{t: arrow.FixedWidthTypes.Time32ms, cast: func(a arrow.Array) (arrow.Array, error) {
			return withinDay(a, a.(*array.Time32).Time32Values(), secondsPerDay*1e3)
		}}
	}
	t := arrow.FixedWidthTypes.Time64us
	day := arrow.Time64(secondsPerDay * 1e6)
	if unit == pqschema.TimeUnitNanos {
		t = arrow.FixedWidthTypes.Time64ns
		day *= 1000
	}
	return typeCorrection{
		t:    t,
		cast: func(a arrow.Array) (arrow.Array, error) { return withinDay(a, a.(*array.Time64).Time64Values(), day) },
	}
}

func withinDay[T arrow.Time32 | arrow.Time64](a arrow.Array, values []T, day T) (arrow.Array, error) {
	if !slices.ContainsFunc(values, func(v T) bool { return v < 0 || v > day }) {
		return a, nil
	}
	return buildArray(a, a.DataType(), func(b array.Builder, i int) error {
		v := values[i]
		if v < 0 || v > day {
			v = (v%day + day) % day
		}
		appendCount(b, int64(v))
		return nil
	})
}

// bytesDecimal returns a cast from Parquet's variable-length, big-endian decimals to decimal128. An empty value means
// zero.
func bytesDecimal(t *arrow.Decimal128Type) arrayCaster {
	return func(a arrow.Array) (arrow.Array, error) {
		return buildArray(a, t, func(b array.Builder, i int) error {
			bytes := a.(*array.Binary).Value(i)
			v := decimal128.Num{}
			if len(bytes) > 0 && bytes[0] >= 0x80 {
				v = decimal128.FromI64(-1)
			}
			for _, c := range bytes {
				v = decimal128.New(v.HighBits()<<8|int64(v.LowBits()>>56), v.LowBits()<<8|uint64(c))
			}
			if len(bytes) > 16 || !schema.FitsPrecision(v, t.Precision) {
				return fmt.Errorf("the %d bytes %x are not of type %s",
					len(bytes), bytes[:min(len(bytes), 20)], schema.TypeText(t))
			}
			b.(*array.Decimal128Builder).Append(v)
			return nil
		})
	}
}

// int96Correction returns a cast from Parquet's INT96 (a Julian day and the nanoseconds within it) to UTC timestamps in
// the given unit.
func int96Correction(unit arrow.TimeUnit) typeCorrection {
	t := &arrow.TimestampType{Unit: unit, TimeZone: "UTC"}
	return typeCorrection{t: t, cast: func(a arrow.Array) (arrow.Array, error) {
		return buildArray(a, t, func(b array.Builder, i int) error {
			at := parquet.Int96(a.(*array.FixedSizeBinary).Value(i))
			v, ok := int96In(at, unit)
			if !ok && unit == arrow.Nanosecond {
				return fmt.Errorf("INT96 timestamp %s is not of type %s: load the column as TIMESTAMPTZ",
					at, schema.TypeText(t))
			}
			if !ok {
				return fmt.Errorf("INT96 timestamp %s is not of type %s", at, schema.TypeText(t))
			}
			b.(*array.TimestampBuilder).Append(arrow.Timestamp(v))
			return nil
		})
	}}
}

func int96In(at parquet.Int96, unit arrow.TimeUnit) (int64, bool) {
	const epoch = 2440588 // the Julian day of 1970-01-01
	const second = 1e9
	size := int64(unit.Multiplier())
	nanos := int64(binary.LittleEndian.Uint64(at[:]))
	days := int64(binary.LittleEndian.Uint32(at[8:])) - epoch
	start, ok := inUnit(days*secondsPerDay, second, size)
	rest, exact := inUnit(nanos, 1, size)
	sum := start + rest
	isWithinDay := 0 <= nanos && nanos < secondsPerDay*second
	return sum, ok && exact && isWithinDay && sum >= start
}

const secondsPerDay = 24 * 60 * 60

// chooseUnits sets each INT96 column's timestamp unit: the target column's unit, or else nanoseconds, or microseconds
// if the first values do not fit, because nanoseconds end in 2262.
func (s *Source) chooseUnits(fr *pqarrow.FileReader, corrections []typeCorrection, rows int64, opts Options) {
	root := fr.ParquetReader().MetaData().Schema.Root()
	for i, r := range corrections {
		if t, ok := r.t.(*arrow.TimestampType); !ok || t.Unit != arrow.Nanosecond {
			continue
		}
		if want, ok := opts.wanted(root.Field(i).Name()).(*arrow.TimestampType); ok {
			corrections[i] = int96Correction(want.Unit)
			continue
		}

		c, err := fr.GetColumn(s.ctx, i)
		if err != nil {
			continue // the error recurs during reading
		}
		failsCast := func(a arrow.Array) bool {
			_, err := r.cast(a)
			return err != nil
		}
		chunks, err := c.NextBatch(rows)
		if err == nil && slices.ContainsFunc(chunks.Chunks(), failsCast) {
			corrections[i] = int96Correction(arrow.Microsecond)
		}
		c.Release()
	}
}

// wanted returns the type that the caller wants for a column, or nil.
func (o Options) wanted(column string) arrow.DataType {
	if o.Want == nil {
		t, _ := schema.ParseType(o.Types[column])
		return t
	}
	if i := o.Want.Index(column); i >= 0 {
		return o.Want.Fields[i].Type
	}
	return nil
}

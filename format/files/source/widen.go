package source

import (
	"bytes"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/convert"
	"github.com/tarnlake/tarn/internal/schema"
)

// widener finds a type that holds both the values of a column and new values:
//
//	BIGINT            12.5           → DECIMAL(22,3)
//	DECIMAL(18,3)     5.5e-17        → DOUBLE
//	STRUCT(a BIGINT)  {"a":1,"b":2}  → STRUCT(a BIGINT, b BIGINT)
//	STRUCT(a BIGINT)  {"a":"x"}      → STRUCT(a JSON)
//
// A conflict is a pair of types that only JSON, or else text, can hold. Each method returns its argument t itself if no
// change is needed or allowed. The depth of a column is 1.
type widener struct {
	hasKinds bool // 17 and "17" differ, as in all formats but CSV, so conflicts become JSON instead of text
	isRecord bool // see jsonShape.isRecord
	isNew    bool // the column has no stored values
	isFull   bool // structs get no more fields

	hasEpochUnit bool // for forType: numbers are values of timestamps

	changesScalars    bool // the column's type is inferred; a declared type only gets new fields
	resolvesConflicts bool // it is inferred, and the catalog has not refused a conflict
	narrowsRange      bool // the catalog may prove by zone maps that the stored values fit, as BIGINT in DOUBLE

	mayUndoDouble bool // a DOUBLE may be only planned, so a decimal can replace it; see Evolution.plan
	avoidsDouble  bool // the column has numbers that no DOUBLE holds
}

// kindOf returns the kind of the JSON form of a type other than JSON.
func kindOf(t arrow.DataType) nodeKind {
	switch {
	case t.ID() == arrow.BOOL:
		return nodeBool
	case convert.IsNumber(t):
		return nodeNumber
	case t.ID() == arrow.LIST:
		return nodeArray
	case t.ID() == arrow.STRUCT, t.ID() == arrow.MAP:
		return nodeObject
	}
	return nodeString
}

// standsFor reports whether a JSON value is a value of type t although it has another kind, as "NaN" is a float.
func standsFor(n Node, t arrow.DataType) bool {
	if t.ID() == arrow.TIMESTAMP {
		return isEpoch(n.Text(), n.v.rules.epochUnit)
	}
	return arrow.IsFloating(t.ID()) && isFloatWord(n.Text())
}

// isOtherTime reports whether t is a date or timestamp type that would change the meaning of a text which it can parse:
//
//   - The parser accepts infinity or 1-2-3, but a record that has such a string does not mean a time.
//   - A type with a zone would turn a date or a local time into an instant, by assuming UTC.
func isOtherTime(text []byte, t arrow.DataType) bool {
	if t.ID() != arrow.DATE32 && t.ID() != arrow.TIMESTAMP {
		return false
	}
	beginsWithDate := len(text) >= len(time.DateOnly) && text[4] == '-' && text[7] == '-'
	if !beginsWithDate {
		return true
	}
	if !schema.IsZoned(t) || bytes.HasSuffix(text, []byte("Z")) {
		return false
	}
	s, err := convert.File.ScanDateTime(stringView(text))
	return err == nil && !s.HasZone()
}

// conflict returns the type for a conflict between t and another type.
func (w widener) conflict(t arrow.DataType) arrow.DataType {
	switch {
	case !w.resolvesConflicts:
		return t
	case w.hasKinds:
		return schema.JSON
	case t.ID() != arrow.STRING && schema.Converts(t, arrow.BinaryTypes.String) == schema.AllValues:
		return arrow.BinaryTypes.String
	}
	return t
}

// floatConflict returns the type for a conflict between the exact number type t and a float. That is DOUBLE even if the
// catalog has refused it once, so that the second refusal ends the load with its reason: as text or JSON, the numbers
// would compare wrongly.
func (w widener) floatConflict(t arrow.DataType) arrow.DataType {
	if !w.resolvesConflicts || w.avoidsDouble {
		return w.conflict(t)
	}
	return arrow.PrimitiveTypes.Float64
}

// forLongNumber widens the float type t for a number that no DOUBLE holds.
func (w widener) forLongNumber(t arrow.DataType, text []byte) arrow.DataType {
	decimal := narrowestDecimal(text)
	_, isDecimal := decimal.(*arrow.Decimal128Type)
	switch {
	case w.isRecord: // a topic keeps every record
		return w.conflict(t)
	case isDecimal && w.changesScalars && w.mayUndoDouble: // the next pass widens it for the other values
		return decimal
	}
	return t // the value is refused, because as text or JSON the floats would compare wrongly
}

func isExactNumber(t arrow.DataType) bool { return convert.IsNumber(t) && !arrow.IsFloating(t.ID()) }

// unionOf is schema.Union, but two number types never give text. The result may lack values of both.
func unionOf(a, b arrow.DataType) arrow.DataType {
	union := schema.Union(a, b)
	if convert.IsNumber(a) && convert.IsNumber(b) && union.ID() == arrow.STRING {
		return arrow.PrimitiveTypes.Float64
	}
	return union
}

// allows reports whether scalar type t may change to a result of schema.Union without a conflict.
func (w widener) allows(t, union arrow.DataType, depth int) bool {
	switch {
	case union == nil || !w.changesScalars:
		return false
	case union.ID() == arrow.STRING:
		return w.hasKinds && w.resolvesConflicts && kindOf(t) == nodeString && (w.isNew || !losesSpelling(t))
	case w.avoidsDouble && union.ID() == arrow.FLOAT64:
		return false
	case w.isNew:
		return true
	case w.isRecord && schema.IsFractionToDouble(t, union): // one record does not tell a float from a price
		return false
	case w.narrowsRange && !w.isRecord && union.ID() == arrow.FLOAT64: // the node checks fields by their values
		return schema.Converts(t, union) != schema.NoValues
	case w.narrowsRange && depth == 1: // the catalog has no zone maps of fields
		return schema.Converts(t, union) != schema.NoValues
	}
	return schema.Converts(t, union) == schema.AllValues
}

// losesSpelling reports whether converting a type to string may give different text than the source file had: 1.1 for
// 1.10, or true for True.
func losesSpelling(t arrow.DataType) bool { return !arrow.IsInteger(t.ID()) && t.ID() != arrow.DATE32 }

// forValue widens t for a JSON value.
func (w widener) forValue(t arrow.DataType, n Node, depth int) arrow.DataType {
	switch {
	case n.IsNull(), schema.IsJSON(t), schema.Dimensions(t) > 0, t.ID() == arrow.MAP:
		return t
	case t.ID() == arrow.NULL:
		return w.infer(n, depth)
	case standsFor(n, t):
		return t
	case !n.is(kindOf(t)):
		return w.conflict(t)
	case n.IsObject():
		return w.forObject(t.(*arrow.StructType), n, depth)
	case n.IsArray():
		element := t.(*arrow.ListType).Elem()
		for e := range n.Elements {
			element = w.forValue(element, e, depth+1)
		}
		return withElement(t.(*arrow.ListType), element)
	}

	holds := func(t arrow.DataType) bool { return !isOtherTime(n.Text(), t) && parses(numberRules(t), t, n.Text()) }
	if t.ID() == arrow.STRING || holds(t) {
		return t
	}
	return w.forScalar(t, w.infer(n, depth), n.Text(), holds, depth)
}

// forText widens t for a CSV field that does not fit it.
func (w widener) forText(t arrow.DataType, text []byte) arrow.DataType {
	holds := func(t arrow.DataType) bool { return t.ID() != arrow.NULL && parses(convert.Load, t, text) }
	isDocument := isNestedType(t) || schema.IsJSON(t)
	noTypeHelps := isDocument || !holds(arrow.BinaryTypes.String) // as for invalid UTF-8
	if noTypeHelps || holds(t) {
		return t
	}
	var guess typeGuess
	guess.see(text, 0)
	own, _ := guess.decide()
	if t.ID() == arrow.NULL {
		return own
	}
	return w.forScalar(t, own, text, holds, 1)
}

func parses(rules convert.Rules, t arrow.DataType, text []byte) bool {
	_, err := rules.Parser(t)(stringView(text))
	return err == nil
}

// forScalar widens t for a value whose inferred type is own. holds reports whether a type holds the value.
func (w widener) forScalar(
	t, own arrow.DataType, text []byte, holds func(arrow.DataType) bool, depth int,
) arrow.DataType {
	candidates := []arrow.DataType{own, narrowestDecimal(text)}
	if own.ID() == arrow.DECIMAL128 { // its spare digits before the point would limit the scale
		candidates = candidates[1:]
	}
	for _, candidate := range candidates {
		union := unionOf(t, candidate)
		if w.allows(t, union, depth) && holds(union) {
			return union
		}
	}

	switch {
	case !convert.IsNumber(t) || !convert.IsNumber(own):
	case t.ID() == arrow.FLOAT64:
		return w.forLongNumber(t, text)
	case isExactNumber(t) && holds(arrow.PrimitiveTypes.Float64):
		return w.floatConflict(t)
	}
	return w.conflict(t)
}

// narrowestDecimal returns the decimal type for a number, or string if there is none.
func narrowestDecimal(text []byte) arrow.DataType {
	n, ok := convert.ScanNumeral(stringView(text))
	if !ok {
		return arrow.BinaryTypes.String
	}
	whole, scale := n.Digits()
	scale = max(scale, 0)
	if scale > 0 {
		scale = max(scale, minScale)
	}
	return schema.DecimalOrText(int64(max(whole, 1)+scale), int64(scale))
}

func (w widener) infer(n Node, depth int) arrow.DataType {
	shape := jsonShape{isRecord: w.isRecord}
	shape.see(n.v, n.i, 0, depth)
	t, _ := shape.decide(depth)
	return t
}

func (w widener) forObject(t *arrow.StructType, object Node, depth int) arrow.DataType {
	wider := t
	isSeen := make([]bool, t.NumFields())
	for key, member := range object.Members {
		at, exists := wider.FieldIdx(string(key))
		switch {
		case exists && isSeen[at]: // a struct would lose one of the values
			return w.conflict(t)
		case exists:
			isSeen[at] = true
			wider = withFieldType(wider, at, w.forValue(wider.Field(at).Type, member, depth+1))
		case member.IsNull():
		case !w.mayAdd(wider, string(key)):
			return w.conflict(t)
		default:
			isSeen = append(isSeen, true)
			wider = withNewField(wider, string(key), w.infer(member, depth+1))
		}
	}
	return wider
}

func (w widener) mayAdd(t *arrow.StructType, name string) bool {
	isTooWide := w.hasKinds && (w.isFull || t.NumFields() >= maxNestedKeys)
	return !isTooWide && checkFieldName(t.Fields(), name) == nil
}

// forType widens t for the values of another type, which is not from CSV. The result may lack a few of them, as DOUBLE
// lacks some of BIGINT; see forMisfit.
func (w widener) forType(t, values arrow.DataType, depth int) arrow.DataType {
	isBytes := func(t arrow.DataType) bool { return t.ID() == arrow.STRING || t.ID() == arrow.BINARY }
	switch {
	case values.ID() == arrow.NULL, schema.IsJSON(t), schema.Dimensions(t) > 0:
		return t
	case t.ID() == arrow.NULL:
		return values
	case isNestedType(t) && t.ID() == values.ID():
		return w.forNestedType(t, values, depth)
	case w.isEpoch(t, values):
		return t
	case schema.IsJSON(values), kindOf(t) != kindOf(values):
		return w.conflict(t)
	case isBytes(t) && isBytes(values):
		return t
	}

	w.avoidsDouble = w.avoidsDouble || isAnyDecimal(values)
	switch union := unionOf(t, values); {
	case arrow.TypeEqual(union, t):
		return t
	case w.allows(t, union, depth):
		return union
	case isExactNumber(t) && arrow.IsFloating(values.ID()):
		return w.floatConflict(t)
	}
	return w.conflict(t)
}

// forNestedType is forType for two lists, maps or structs.
func (w widener) forNestedType(t, values arrow.DataType, depth int) arrow.DataType {
	switch t := t.(type) {
	case *arrow.ListType:
		return withElement(t, w.forType(t.Elem(), values.(*arrow.ListType).Elem(), depth+1))
	case *arrow.MapType:
		key := w.forType(t.KeyType(), values.(*arrow.MapType).KeyType(), depth+1)
		if key != t.KeyType() && schema.HoldsExtension(key) { // JSON cannot be a key
			return w.conflict(t)
		}
		item := w.forType(t.ItemType(), values.(*arrow.MapType).ItemType(), depth+1)
		if key == t.KeyType() && item == t.ItemType() {
			return t
		}
		return arrow.MapOf(key, item)
	}

	wider := t.(*arrow.StructType)
	for _, f := range values.(*arrow.StructType).Fields() {
		at, exists := wider.FieldIdx(f.Name)
		switch {
		case exists:
			wider = withFieldType(wider, at, w.forType(wider.Field(at).Type, f.Type, depth+1))
		case w.mayAdd(wider, f.Name):
			wider = withNewField(wider, f.Name, f.Type)
		default:
			return w.conflict(t)
		}
	}
	return wider
}

func withElement(t *arrow.ListType, element arrow.DataType) arrow.DataType {
	if element == t.Elem() {
		return t
	}
	return arrow.ListOf(element)
}

func withFieldType(t *arrow.StructType, at int, to arrow.DataType) *arrow.StructType {
	if to == t.Field(at).Type {
		return t
	}
	fields := t.Fields()
	fields[at].Type = to
	return arrow.StructOf(fields...)
}

func withNewField(t *arrow.StructType, name string, of arrow.DataType) *arrow.StructType {
	return arrow.StructOf(append(t.Fields(), arrow.Field{Name: name, Type: of, Nullable: true})...)
}

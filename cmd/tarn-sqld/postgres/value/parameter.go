package value

import (
	"regexp"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/convert"
	"github.com/tarnlake/tarn/internal/schema"
)

// Parameter is the type of a statement's parameter. The zero value is the unknown type, whose values are strings.
type Parameter struct {
	OID    uint32
	nested arrow.DataType // the struct, map or nested list that the client sends as JSON; nil: OID is the whole type

	IsFlat bool // an array must have one dimension; the OID does not say so
	Rounds bool // times are rounded to microseconds; the types with nanoseconds have the same OIDs
}

// ParameterOf returns the type of a parameter that is assigned to values of type t.
func ParameterOf(t arrow.DataType) Parameter {
	p := Parameter{OID: TypeOf(t).OID}
	p.IsFlat = IsArray(p.OID)
	if p.OID == JSON && !schema.IsJSON(t) {
		p.nested = t
	}
	return p
}

// ComparedWith returns the type of a parameter that is compared with values of type t, or is cast to it.
func ComparedWith(t arrow.DataType) Parameter {
	p := ParameterOf(t)
	unit, isTime := timeUnitOf(t)
	p.Rounds = isTime && unit != arrow.Nanosecond
	return p
}

// DependsOnContext reports whether IsFlat or Rounds would affect a value that was decoded without them.
func DependsOnContext(v arrow.Array) bool {
	if list, isList := v.DataType().(*arrow.ListType); isList && list.Elem().ID() == arrow.LIST {
		return true
	}
	return MayHaveNanoseconds(v)
}

// preciseTime matches the start of a time or a timestamp with digits below a microsecond.
var preciseTime = regexp.MustCompile(`^[-/\d Tt]{1,20}:\d\d?:\d\d?\.\d{7}`)

// MayHaveNanoseconds reports whether v has times with digits below a microsecond, also as text or in lists.
func MayHaveNanoseconds(v arrow.Array) bool {
	switch v := v.(type) {
	case *array.List:
		return MayHaveNanoseconds(v.ListValues())
	case *array.String:
		for i := range v.Len() {
			if preciseTime.MatchString(v.Value(i)) {
				return true
			}
		}
	}
	unit, isTime := timeUnitOf(v.DataType())
	return isTime && unit == arrow.Nanosecond
}

// Round rounds a value for which MayHaveNanoseconds is true to microseconds. A text gets the type p.
func (p Parameter) Round(v arrow.Array, zone *time.Location) (arrow.Array, error) {
	return assign(Rules(zone), v, p.roundedType(v.DataType()))
}

func (p Parameter) roundedType(t arrow.DataType) arrow.DataType {
	switch t := t.(type) {
	case *arrow.ListType:
		return arrow.ListOf(p.roundedType(t.Elem()))
	case *arrow.StringType:
		return decodedType(elementOf(p.OID))
	}
	return decodedType(TypeOf(t).OID)
}

// timeUnitOf returns the unit of a time, a timestamp, or a list of them.
func timeUnitOf(t arrow.DataType) (_ arrow.TimeUnit, isTime bool) {
	switch t := t.(type) {
	case *arrow.ListType:
		return timeUnitOf(t.Elem())
	case arrow.TemporalWithUnit:
		return t.TimeUnit(), t.ID() != arrow.DURATION
	}
	return 0, false
}

// Decode returns a parameter value as an array with one element; nil is null. Numerics keep all their digits, because
// the parameter may be compared instead of assigned. So do times, unless p.Rounds is set.
func (p Parameter) Decode(format int16, sent []byte, rules convert.Rules) (arrow.Array, error) {
	if p.nested != nil {
		return newDecoder(Text, p.nested, format, rules).decodeOne(sent)
	}

	element := elementOf(p.OID)
	leaf := decodedType(element)
	if element == JSON || element == JSONB {
		leaf = schema.JSON
	}
	depth := 0
	if IsArray(p.OID) {
		depth = Dimensions(format, sent)
	}
	if p.IsFlat {
		depth = min(depth, 1)
	}
	if p.OID == Interval && format == TextFormat && hasNanoseconds(string(sent)) {
		return newDecoder(p.OID, arrow.FixedWidthTypes.Duration_ns, format, rules).decodeOne(sent)
	}
	_, hasFraction := leaf.(arrow.TemporalWithUnit)
	if element != Numeric && (!hasFraction || p.Rounds || format == BinaryFormat) {
		return newDecoder(p.OID, listOfDepth(leaf, depth), format, rules).decodeOne(sent)
	}

	texts, err := newDecoder(p.OID, listOfDepth(arrow.BinaryTypes.String, depth), format, rules).decodeOne(sent)
	if err != nil {
		return nil, err
	}
	leaf, err = preciseType(texts, element)
	if err != nil {
		return nil, err
	}
	return assign(rules, texts, listOfDepth(leaf, depth))
}

// hasNanoseconds reports whether an interval without months has digits below a microsecond.
func hasNanoseconds(interval string) bool {
	v, err := Rules(nil).Parser(arrow.FixedWidthTypes.Duration_ns)(interval)
	return err == nil && v.Int()%1000 != 0
}

// preciseType returns the type that holds all digits of the texts of numerics or times, which may be in lists.
func preciseType(values arrow.Array, oid uint32) (arrow.DataType, error) {
	if list, isList := values.(*array.List); isList {
		return preciseType(list.ListValues(), oid)
	}
	texts := values.(*array.String)
	if oid == Numeric {
		return numericType(texts)
	}
	t := decodedType(oid)
	for i := range texts.Len() {
		t = convert.PostgreSQL.PreciseType(texts.Value(i), t)
	}
	return t, nil
}

func (d *Decoder) decodeOne(sent []byte) (arrow.Array, error) {
	if err := d.Append(sent); err != nil {
		return nil, err
	}
	return d.Finish()
}

// Null returns the null of the type.
func (p Parameter) Null() arrow.Array {
	null, _ := p.Decode(TextFormat, nil, Rules(time.UTC)) // null is valid for every type
	return null
}

// Sample returns a value of the type, with which a node can plan a statement before its parameters are bound. Nulls
// would not do, because DuckDB folds an expression over a null into a constant of another type.
func (p Parameter) Sample() arrow.Array {
	text := types[elementOf(p.OID)].sample
	if IsArray(p.OID) {
		text = `{"` + text + `"}`
	}
	sample, err := p.Decode(TextFormat, []byte(text), Rules(time.UTC))
	if err != nil {
		return p.Null()
	}
	return sample
}

func listOfDepth(t arrow.DataType, depth int) arrow.DataType {
	for range depth {
		t = arrow.ListOf(t)
	}
	return t
}

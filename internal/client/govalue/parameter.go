package govalue

import (
	"database/sql/driver"
	"encoding"
	"fmt"
	"reflect"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/decimal128"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/convert"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/schema"
)

// Parameter is a value for a statement, before its column is known.
type Parameter struct {
	number int
	value  reflect.Value  // invalid for nil
	own    arrow.DataType // its type without a column; nil: it has none
	array  arrow.Array    // if the caller has chosen the type

	isInWrite   bool
	isConverted bool           // it is the string of a driver.Valuer, which may stand for any type
	numeral     arrow.DataType // the exact type of a string that is a number; nil: it is none
}

// NewParameter returns the parameter $number of a query or a write. An arrow.Array with one element keeps its type.
func NewParameter(number int, v any, isInWrite bool) Parameter {
	p := Parameter{number: number, value: reflect.ValueOf(v), isInWrite: isInWrite}
	p.array, _ = v.(arrow.Array)
	if p.array == nil {
		p.own = typeOf(p.value, 0)
	}
	if n, isInt := v.(int); isInt && n == int(int32(n)) {
		p.own = arrow.PrimitiveTypes.Int32 // like a literal, because DuckDB never narrows a BIGINT implicitly
	}
	if p.own != nil && p.own.ID() == arrow.STRING {
		p.describeText()
	}
	return p
}

// describeText finds out what a string may stand for.
func (p *Parameter) describeText() {
	t := p.value.Type()
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	p.isConverted = isValuer(t) && t.Kind() != reflect.String

	a, err := p.encode(p.own, assignment(nil))
	if err != nil || a.IsNull(0) {
		return
	}
	text := a.(*array.String).Value(0)
	numeral, isNumber := convert.ScanNumeral(text)
	if !isNumber || convert.IsCode(text) {
		return
	}
	whole, scale := numeral.Digits()
	scale = max(scale, 0)
	if digits := max(whole, 0) + scale; digits <= maxDigits {
		p.numeral = &arrow.Decimal128Type{Precision: int32(max(digits, 1)), Scale: int32(scale)}
	}
}

// isAmbiguous reports whether the meaning of a compared value depends on its column. The node would round the string
// 19.995 to the scale of the column.
func (p Parameter) isAmbiguous() bool {
	return !isUnambiguous(p.own) || p.isConverted || p.isFraction()
}

func (p Parameter) isFraction() bool {
	return p.numeral != nil && p.numeral.(*arrow.Decimal128Type).Scale > 0
}

// NeedsColumn reports whether the type of the parameter's column matters. Any value that is written must be checked.
func (p Parameter) NeedsColumn() bool {
	if p.array != nil || p.own == arrow.Null {
		return false
	}
	return p.isInWrite || p.isAmbiguous()
}

// isUnambiguous reports whether the values of a type, which may be nil, mean the same beside each column.
func isUnambiguous(t arrow.DataType) bool {
	if list, ok := t.(*arrow.ListType); ok {
		isLiteral := list.Elem().ID() == arrow.STRING // but only a whole parameter is read like a literal
		return !isLiteral && (list.Elem().ID() == arrow.FLOAT32 || isUnambiguous(list.Elem()))
	}
	if t == nil {
		return false
	}
	switch id := t.ID(); id {
	case arrow.NULL, arrow.BOOL, arrow.STRING, arrow.DECIMAL128:
		return true
	default:
		return arrow.IsInteger(id) || schema.IsUUID(t)
	}
}

// Bind returns the parameter as an array with one element. column is nil unless use is wire.UseAssigned or
// wire.UseCompared. zone is the session's time zone.
func (p Parameter) Bind(column arrow.DataType, use wire.ParameterUse, zone *time.Location) (arrow.Array, error) {
	a, err := p.bind(column, use, zone)
	if err != nil {
		return nil, within(fmt.Sprint("parameter $", p.number), err)
	}
	return a, nil
}

func (p Parameter) bind(column arrow.DataType, use wire.ParameterUse, zone *time.Location) (arrow.Array, error) {
	rules := assignment(zone)
	isLiteral := p.own != nil && p.own.ID() == arrow.STRING && !p.isConverted
	switch {
	case p.array != nil && p.array.Len() != 1:
		return nil, fault.Errorf(fault.InvalidArgument, "the array has %d elements; expected one", p.array.Len())
	case p.array != nil:
		return p.array, nil
	case p.own == arrow.Null:
		return array.NewNull(1), nil
	case use == wire.UseAssigned && !(isLiteral && arrow.IsNested(column.ID())): // the node reads '[1, 2]'
		return p.encode(parameterType(column), rules)
	case use == wire.UseCompared && p.isAmbiguous():
		return p.compareWith(parameterType(column), rules)
	case use == wire.UseConflicting && (p.dependsOnColumn(p.own) || p.isFraction()):
		return nil, fault.Errorf(fault.InvalidArgument, "it is used with columns of different types").
			WithHint("pass the value once for each column")
	}

	if p.isConverted && p.numeral != nil { // as in price * $1
		return p.encode(p.numeral, rules)
	}
	if p.own == nil {
		return nil, fault.Errorf(fault.InvalidArgument, "the SQL type of this %s is unknown", p.value.Type()).
			WithHint("cast the parameter, as in $%d::JSON, or pass a client.Decimal for a decimal", p.number)
	}
	return p.encode(p.own, rules)
}

// compareWith returns a parameter for comparisons with a type. A value that the type cannot hold keeps its own, so that
// n > 1.5 is right for integers.
func (p Parameter) compareWith(column arrow.DataType, rules convert.Rules) (arrow.Array, error) {
	exact := rules
	exact.Mode = convert.Exact
	a, err := p.encode(column, exact)
	switch isNumber := convert.IsNumber(column); {
	case err == nil:
		return a, nil
	case isNumber && p.numeral != nil:
		return p.encode(p.numeral, rules)
	case p.own == nil && !isNumber: // such as the text of a time with nanoseconds
		return p.encode(column, rules)
	case p.own == nil, p.isConverted: // x IN $1 would search within a string
		return nil, err
	}
	return p.encode(p.own, rules)
}

// dependsOnColumn reports whether an assignment cast could give a value of a type, which may be nil, another meaning
// than Bind does.
func (p Parameter) dependsOnColumn(t arrow.DataType) bool {
	if list, ok := t.(*arrow.ListType); ok {
		return p.dependsOnColumn(list.Elem())
	}
	if t == nil || t.ID() == arrow.TIMESTAMP || t.ID() == arrow.BINARY {
		return true
	}
	mayBecomeInteger := arrow.IsFloating(t.ID()) || t.ID() == arrow.DECIMAL128 || t.ID() == arrow.BOOL
	return p.isInWrite && mayBecomeInteger
}

func (p Parameter) encode(to arrow.DataType, rules convert.Rules) (arrow.Array, error) {
	b := array.NewBuilder(memory.DefaultAllocator, to)
	state := &encodeState{rules: rules}
	if err := state.dynamic(b)(p.value); err != nil {
		return nil, err
	}
	return b.NewArray(), nil
}

// parameterType returns the type of the parameters for a column. As in PostgreSQL, times have at least microseconds,
// and are rounded only when they are stored.
func parameterType(column arrow.DataType) arrow.DataType {
	switch t := schema.SQLType(column, "").(type) {
	case *arrow.TimestampType:
		return &arrow.TimestampType{Unit: max(t.Unit, arrow.Microsecond), TimeZone: t.TimeZone}
	case *arrow.ListType:
		return arrow.ListOf(parameterType(t.Elem()))
	default:
		return t
	}
}

// typeOf returns the type that a value has without a column, or nil.
func typeOf(v reflect.Value, depth int) arrow.DataType {
	if !v.IsValid() {
		return arrow.Null
	}
	switch t := v.Type(); {
	case depth > schema.MaxDepth:
		return nil
	case t.Kind() == reflect.Pointer && v.IsNil() && !isValuer(t.Elem()):
		return typeOf(reflect.Zero(t.Elem()), depth+1)
	case t.Kind() == reflect.Pointer || t.Kind() == reflect.Interface:
		return typeOf(v.Elem(), depth+1)
	case isOptional(t):
		return typeOf(v.Field(0), depth+1)
	case isValuer(t):
		value, err := as[driver.Valuer](t, addressOf(v)).Value()
		if err != nil {
			return arrow.BinaryTypes.String // the encoding reports the error
		}
		return typeOf(reflect.ValueOf(value), depth+1)
	case isDecimal(t):
		return typeOfDecimal((*Decimal)(addressOf(v)))
	}
	if t := scalarTypeOf(v.Type()); t != nil || (v.Kind() != reflect.Slice && v.Kind() != reflect.Array) {
		return t
	}
	return typeOfList(v, depth+1)
}

func scalarTypeOf(t reflect.Type) arrow.DataType {
	switch {
	case isTime(t):
		return arrow.FixedWidthTypes.Timestamp_us
	case t == durationType || t == intervalType:
		return schema.Interval
	case t == uuidType:
		return schema.UUID
	case t == rawJSONType:
		return schema.JSON
	case t.Kind() == reflect.String:
		return arrow.BinaryTypes.String
	case implements[encoding.TextMarshaler](t): // only a column can choose between its text and its value
		return nil
	case t.Kind() == reflect.Bool:
		return arrow.FixedWidthTypes.Boolean
	case isByteSlice(t) || isByteArray(t):
		return arrow.BinaryTypes.Binary
	}
	return numberTypes[t.Kind()]
}

func typeOfDecimal(d *Decimal) arrow.DataType {
	scale := min(max(d.Scale, 0), maxDigits)
	precision := max(scale, 1)
	for precision < maxDigits && !schema.FitsPrecision(d.Unscaled, precision) {
		precision++
	}
	if d.Scale < 0 && d.Unscaled != (decimal128.Num{}) {
		precision = maxDigits
	}
	return &arrow.Decimal128Type{Precision: precision, Scale: scale}
}

// typeOfList returns a type for all elements, or nil.
func typeOfList(list reflect.Value, depth int) arrow.DataType {
	static := list.Type().Elem()
	if implements[encoding.TextMarshaler](list.Type()) {
		return nil
	}
	if t := scalarTypeOf(static); t != nil && !isValuer(static) {
		return arrow.ListOf(t)
	}

	var element arrow.DataType = arrow.Null
	for i := range list.Len() {
		switch t := typeOf(list.Index(i), depth); {
		case t == nil:
			return nil
		case element == arrow.Null:
			element = t
		case t != arrow.Null:
			element = schema.Union(element, t)
		}
		if element == nil {
			return nil
		}
	}
	if element == arrow.Null {
		element = arrow.BinaryTypes.String
	}
	return arrow.ListOf(element)
}

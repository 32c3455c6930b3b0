package eval

import (
	"encoding/hex"
	"fmt"
	"math"
	"math/big"
	"strconv"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/decimal128"
	"github.com/tarnlake/tarn/expr"
	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/schema"
)

// relation is how a literal compares with the values of a type. For the type int8, 2 is exact,
// 2.5 is just above the value 2, and 1000 is above all values.
type relation uint8

const (
	exactly   relation = iota // equal to the value
	justAbove                 // between the value and the next one
	belowAll                  // below all values of the type
	aboveAll                  // above all values of the type
)

// domainValue is a literal converted to a column's type for an exact comparison: the type's largest value that is not above the
// literal, and how the literal relates to that value.
type domainValue struct {
	value *Vec // a constant; undefined for belowAll and aboveAll
	rel   relation
}

// toDomain converts a non-null literal to the nearest value of type t that is not above it, and records whether that is exact.
func toDomain(lit *expr.Value, t arrow.DataType) (domainValue, error) {
	p := domainValue{value: &Vec{Typ: t, N: 1, One: true}}
	var err error
	switch l := PhysicalOf(t); {
	case lit.Kind == expr.Null:
		panic("BUG: a null literal has no value")
	case l == PhysicalBool:
		err = p.setBool(lit)
	case l == PhysicalStr:
		err = p.setText(lit, t)
	case l == PhysicalFloat:
		err = p.setFloat(lit, t)
	case l == PhysicalNested:
		err = fmt.Errorf("values of type %s cannot be compared", schema.TypeText(t))
	case isTemporal(t):
		err = p.setTime(lit, t)
	default:
		err = p.setNumber(lit, t)
	}

	return p, err
}

// isTemporal reports whether t is a date, time, timestamp or duration.
func isTemporal(t arrow.DataType) bool {
	_, ok := unitOf(t)
	return ok || t.ID() == arrow.DATE32
}

// errWrongKind returns the error for a literal of the wrong kind, such as a text for a number.
func errWrongKind(lit *expr.Value, t arrow.DataType) error {
	return fmt.Errorf("%s is a %s, not a value of type %s", lit, lit.Kind, schema.TypeText(t))
}

func (p *domainValue) setBool(lit *expr.Value) error {
	switch strings.ToLower(lit.Text) {
	case "true", "t":
		p.value.Bools = Bits{1}
	case "false", "f":
		p.value.Bools = Bits{0}
	default:
		return errWrongKind(lit, p.value.Typ)
	}
	if lit.Kind != expr.Bool && lit.Kind != expr.String {
		return errWrongKind(lit, p.value.Typ)
	}
	return nil
}

func (p *domainValue) setText(lit *expr.Value, t arrow.DataType) error {
	text := lit.Text
	switch {
	case lit.Kind == expr.String && schema.IsUUID(t):
		id, ok := schema.ParseUUID([]byte(text))
		if !ok {
			return fmt.Errorf("%s is not a UUID, such as 'a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11'", lit)
		}
		text = string(id[:])
	case lit.Kind == expr.String && isBlob(t):
		blob, ok := parseBlob(text)
		if !ok {
			return fmt.Errorf("%s is not a value of type %s: escape non-ASCII bytes, as in \\x0A", lit, schema.TypeText(t))
		}
		text = blob
	case lit.Kind == expr.String:
	case lit.Kind == expr.Bytes && t.ID() != arrow.STRING:
		b, err := hex.DecodeString(text)
		if err != nil {
			return fmt.Errorf("x'%s' is not hexadecimal", text)
		}
		text = string(b)
	default:
		return errWrongKind(lit, t)
	}
	p.value.Strs = []string{text}
	return nil
}

func (p *domainValue) setFloat(lit *expr.Value, t arrow.DataType) error {
	if lit.Kind != expr.Number && lit.Kind != expr.String {
		return errWrongKind(lit, t)
	}
	f, err := strconv.ParseFloat(strings.TrimSpace(lit.Text), 64)
	if err != nil {
		return fmt.Errorf("%s is not a valid DOUBLE", lit)
	}
	near := []float64{f}
	roundTo(t, near)
	if math.IsInf(near[0], 0) {
		near[0] = f
	}
	p.value.Floats = near // for a float32, 0.1 is the nearest float32
	return nil
}

func (p *domainValue) setNumber(lit *expr.Value, t arrow.DataType) error {
	n, ok := ParseNumber(strings.TrimSpace(lit.Text))
	if !ok || lit.Kind != expr.Number && lit.Kind != expr.String {
		return errWrongKind(lit, t)
	}
	_, scale := timeScale(t)
	if d, ok := t.(*arrow.Decimal128Type); ok {
		scale = d.Scale
	}
	p.setFloor(n.floor(scale))
	return nil
}

func (p *domainValue) setTime(lit *expr.Value, t arrow.DataType) error {
	switch lit.Kind {
	case expr.String, expr.Date, expr.Timestamp:
	default:
		return errWrongKind(lit, t)
	}

	at, err := parseInstant(t, lit.Text)
	if err != nil {
		return err
	}

	if t.ID() == arrow.DATE32 {
		day := floorDiv(at.sec, secondsPerDay)
		p.setFloor(bigInt(day), at == instant{sec: day * secondsPerDay})
		return nil
	}

	_, scale := timeScale(t)
	p.setFloor(at.number().floor(scale))
	return nil
}

// setFloor stores q, the literal rounded down to the target type. exact means that no rounding was needed.
func (p *domainValue) setFloor(q *big.Int, exact bool) {
	if !exact {
		p.rel = justAbove
	}
	switch PhysicalOf(p.value.Typ) {
	case PhysicalInt:
		p.value.Ints = []int64{q.Int64()}
		p.setOutside(q, q.IsInt64())
	case PhysicalUint:
		p.value.Uints = []uint64{q.Uint64()}
		p.setOutside(q, q.IsUint64())
	case PhysicalDec:
		n, ok := fromBig(q)
		p.value.Decs = []decimal128.Num{n}
		p.setOutside(q, ok)
	}
}

// setOutside records whether a literal that is out of range is below or above all values of the type.
func (p *domainValue) setOutside(q *big.Int, inside bool) {
	switch {
	case inside:
	case q.Sign() < 0:
		p.rel = belowAll
	default:
		p.rel = aboveAll
	}
}

var bigBillion = big.NewInt(1e9)

func bigInt(v int64) *big.Int { return big.NewInt(v) }

// naturalType returns the type of a literal that is not combined with a column. Numbers are
// int64 if they fit, else decimal; numbers with an exponent are float64.
func naturalType(lit *expr.Value) (arrow.DataType, error) {
	switch lit.Kind {
	case expr.Bool:
		return arrow.FixedWidthTypes.Boolean, nil
	case expr.Date:
		return arrow.FixedWidthTypes.Date32, nil
	case expr.Timestamp:
		return timestampTypeOf(lit)
	case expr.Bytes:
		return arrow.BinaryTypes.Binary, nil
	case expr.Number:
		return numberType(lit)
	}
	return arrow.BinaryTypes.String, nil
}

func numberType(lit *expr.Value) (arrow.DataType, error) {
	n, ok := ParseNumber(lit.Text)
	if !ok {
		return nil, fmt.Errorf("%q is not a number", lit.Text)
	}
	if !n.plain {
		return arrow.PrimitiveTypes.Float64, nil
	}
	if n.Exp == 0 && n.Digits.IsInt64() {
		return arrow.PrimitiveTypes.Int64, nil
	}
	precision, scale := n.shape()
	if precision > MaxDigits {
		return nil, errLongNumber(lit.Text)
	}
	return DecimalType(precision, scale), nil
}

// errLongNumber returns the error for a number literal with too many digits for a decimal.
func errLongNumber(text string) error {
	return fault.Errorf(fault.InvalidArgument, "%.60s exceeds the maximum decimal precision of %d digits", text, MaxDigits).
		WithHint("write it with an exponent, such as 1.5e40, to mean a DOUBLE")
}

func timestampTypeOf(lit *expr.Value) (arrow.DataType, error) {
	at, err := parseTimestamp(lit.Text)
	if err != nil {
		return nil, err
	}
	if at.nsec%1000 != 0 {
		return &arrow.TimestampType{Unit: arrow.Nanosecond}, nil
	}
	return &arrow.TimestampType{Unit: arrow.Microsecond}, nil
}

// exactValue returns a literal as a constant of type t. It is an error if t cannot hold it.
func exactValue(lit *expr.Value, t arrow.DataType) (*Vec, error) {
	if lit.Kind == expr.Null {
		return Nulls(t, 1), nil
	}
	p, err := toDomain(lit, t)
	if err == nil && (p.rel != exactly || !isStorable(p.value)) {
		err = fmt.Errorf("%s is not a value of type %s", lit, schema.TypeText(t))
	}
	return p.value, err
}

// isStorable reports whether the constant v fits its declared type, such as int8, which may be narrower than its in-memory
// form.
func isStorable(v *Vec) bool {
	if t, ok := v.Typ.(*arrow.Decimal128Type); ok {
		return v.Decs[0].FitsInPrecision(t.Precision)
	}
	scratch := &Vec{Typ: v.Typ}
	scratch.Alloc(1)
	switch PhysicalOf(v.Typ) {
	case PhysicalInt:
		return putInt(scratch, 0, v.Ints[0])
	case PhysicalFloat:
		return putFloat(scratch, 0, v.Floats[0])
	case PhysicalStr:
		return fitsWidth(v.Typ, v.Strs[0])
	}
	return true
}

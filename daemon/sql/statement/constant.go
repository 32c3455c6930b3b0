package statement

import (
	"encoding/hex"
	"strconv"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/schema"
	"github.com/tarnlake/tarn/daemon/sql/assign"
	"github.com/tarnlake/tarn/internal/sql"
)

// constant is a value of a statement that the node evaluates without a query. So it has the same meaning wherever the
// rest of the statement runs.
type constant struct {
	sql.Constant
	cast arrow.DataType // nil: none
}

// constantOf returns an expression as a constant, or nil if it needs a query.
func (n *Node) constantOf(e sql.Expression) *constant {
	parsed, ok := e.Constant(n.now)
	if !ok {
		return nil
	}
	c := &constant{Constant: parsed}
	if parsed.Cast == "" {
		return c
	}

	var err error
	c.cast, err = schema.ParseType(parsed.Cast)
	switch {
	case err != nil:
		return nil
	case c.Parameter > 0:
		ok = isAssignmentCast(n.Source.Parameters[c.Parameter-1].DataType(), c.cast)
	case c.Literal.Kind == expr.String && schema.IsInterval(c.cast):
		_, ok = schema.ParseInterval(c.Literal.Text) // DuckDB has its own rules for fractions
	default:
		ok = c.Literal.Kind == expr.Null ||
			(c.Literal.Kind == expr.String && isAssignmentCast(arrow.BinaryTypes.String, c.cast))
	}
	if !ok {
		return nil
	}
	return c
}

// isAssignmentCast reports whether a CAST gives the same values as an assignment. Drivers add such casts to every
// parameter.
func isAssignmentCast(from, to arrow.DataType) bool {
	switch {
	case from.ID() == arrow.NULL:
		return true
	case arrow.TypeEqual(schema.SQLType(from, ""), to):
		return schema.Dimensions(from) == schema.Dimensions(to)
	case from.ID() == arrow.STRING:
		return assign.IsNumber(to) || to.ID() == arrow.EXTENSION || to.ID() == arrow.DATE32 ||
			to.ID() == arrow.TIMESTAMP || to.ID() == arrow.TIME64
	}
	return (arrow.IsInteger(from.ID()) || from.ID() == arrow.DECIMAL128) &&
		(arrow.IsInteger(to.ID()) || to.ID() == arrow.DECIMAL128)
}

// text returns the text that a column of type t reads for a literal, if the literal needs no type of its own. A number
// is read by a numeric column with all its digits.
func (c *constant) text(t arrow.DataType) (string, bool) {
	text := c.Literal.Text
	if c.Literal.Kind == expr.Number && strings.Trim(text, "-0.") == "" {
		text = strings.TrimPrefix(text, "-") // only floats have a negative zero
	}
	isExact := c.Literal.Kind == expr.Number && assign.IsNumber(t) && !strings.ContainsAny(text, "eE")
	return text, c.cast == nil && (c.Literal.Kind == expr.String || isExact)
}

// evaluate returns a constant as an array with one value, ready to be assigned to a column of type t.
func (n *Node) evaluate(c *constant, t arrow.DataType) (value arrow.Array, err error) {
	if text, ok := c.text(t); ok {
		return textValue(text), nil
	}
	if c.Parameter > 0 {
		value = n.Source.Parameters[c.Parameter-1]
	} else {
		value, err = n.literal(c.Literal)
	}
	if err != nil || c.cast == nil {
		return value, err
	}
	return assign.To(value, withNanoseconds(c.cast, value), n.now.Location())
}

// withNanoseconds returns the nanosecond variant of TIMESTAMP, TIMESTAMPTZ or TIME for a text that needs it, and
// otherwise t.
func withNanoseconds(t arrow.DataType, value arrow.Array) arrow.DataType {
	text, isText := value.(*array.String)
	timed, hasUnit := t.(arrow.TemporalWithUnit)
	if !isText || !hasUnit || timed.TimeUnit() != arrow.Microsecond {
		return t
	}
	_, rest, _ := strings.Cut(text.Value(0), ".")
	fraction := strings.TrimSuffix(rest, strings.TrimLeft(rest, "0123456789"))
	if len(strings.TrimRight(fraction, "0")) <= 6 {
		return t
	}
	if stamp, ok := t.(*arrow.TimestampType); ok {
		return &arrow.TimestampType{Unit: arrow.Nanosecond, TimeZone: stamp.TimeZone}
	}
	return arrow.FixedWidthTypes.Time64ns
}

// literal returns a literal as an array with one value of its own type.
func (n *Node) literal(v expr.Value) (arrow.Array, error) {
	switch v.Kind {
	case expr.Null:
		return array.NewNull(1), nil
	case expr.Bytes:
		bytes, err := hex.DecodeString(v.Text)
		b := array.NewBinaryBuilder(mem, arrow.BinaryTypes.Binary)
		b.Append(bytes)
		return b.NewArray(), err
	case expr.Bool:
		return assign.To(textValue(v.Text), arrow.FixedWidthTypes.Boolean, n.now.Location())
	case expr.Number:
		return assign.To(textValue(v.Text), numberType(v.Text), n.now.Location())
	}
	return textValue(v.Text), nil
}

// numberType returns a type that holds a number literal, and formats it as DuckDB does.
func numberType(text string) arrow.DataType {
	whole, fraction, _ := strings.Cut(strings.TrimPrefix(text, "-"), ".")
	digits := len(whole) + len(fraction)
	if _, err := strconv.ParseInt(text, 10, 64); err == nil {
		return arrow.PrimitiveTypes.Int64
	}
	if strings.ContainsAny(text, "eE") || digits > 38 {
		return arrow.PrimitiveTypes.Float64
	}
	return &arrow.Decimal128Type{Precision: int32(digits), Scale: int32(len(fraction))}
}

func textValue(text string) arrow.Array {
	b := array.NewStringBuilder(mem)
	b.Append(text)
	return b.NewArray()
}

package sql

import (
	hexadecimal "encoding/hex"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/convert"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// Evaluator computes the constants of a write without a query. So they have the same meaning wherever the rest of the
// statement runs. Its arrays have garbage-collected memory.
type Evaluator struct {
	Parameters wire.Parameters
	Rules      convert.Rules // for assignments
	Now        time.Time     // of the statement, in the session's time zone
}

// TypedConstant is a Constant whose cast an Evaluator can apply.
type TypedConstant struct {
	Constant
	cast arrow.DataType // nil: none
}

// Constant returns an expression as a constant, or nil if it needs a query.
func (ev Evaluator) Constant(e syntax.Expr) *TypedConstant {
	parsed, ok := ConstantOf(e, ev.Now)
	if !ok {
		return nil
	}
	c := &TypedConstant{Constant: parsed}
	if parsed.Cast == "" {
		return c
	}

	var err error
	c.cast, err = schema.ParseType(parsed.Cast)
	switch {
	case err != nil:
		return nil
	case c.Parameter > 0:
		ok = isAssignmentCast(ev.Parameters[c.Parameter-1].DataType(), c.cast)
	case c.Literal.Kind == expr.String && schema.IsInterval(c.cast):
		_, err := convert.Load.Parser(c.cast)(c.Literal.Text)
		ok = err == nil && !calendarFraction.MatchString(c.Literal.Text)
	default:
		ok = c.Literal.Kind == expr.Null ||
			(c.Literal.Kind == expr.String && isAssignmentCast(arrow.BinaryTypes.String, c.cast))
	}
	if !ok {
		return nil
	}
	return c
}

// calendarFraction matches a fraction of a day or a longer unit, for which a cast in DuckDB has its own rules.
var calendarFraction = regexp.MustCompile(`(?i)\.[0-9]* *([cdqwy]|mo|mil\b|mils|mille)`)

// isAssignmentCast reports whether a CAST gives the same values as an assignment. Drivers add such casts to every
// parameter.
func isAssignmentCast(from, to arrow.DataType) bool {
	switch {
	case from.ID() == arrow.NULL:
		return true
	case arrow.TypeEqual(schema.SQLType(from, ""), to):
		return schema.Dimensions(from) == schema.Dimensions(to)
	case from.ID() == arrow.STRING:
		return convert.IsNumber(to) || to.ID() == arrow.EXTENSION || to.ID() == arrow.DATE32 ||
			to.ID() == arrow.TIMESTAMP || to.ID() == arrow.TIME64
	}
	return (arrow.IsInteger(from.ID()) || from.ID() == arrow.DECIMAL128) &&
		(arrow.IsInteger(to.ID()) || to.ID() == arrow.DECIMAL128)
}

// Text returns the text that a column of type t reads for a literal, if the literal needs no type of its own. A number
// is read by a numeric column with all its digits.
func (c *TypedConstant) Text(t arrow.DataType) (string, bool) {
	text := c.Literal.Text
	if c.Literal.Kind == expr.Number && strings.Trim(text, "-0.") == "" {
		text = strings.TrimPrefix(text, "-") // only floats have a negative zero
	}
	isRounded := arrow.IsInteger(t.ID()) && strings.Contains(text, ".") // PostgreSQL refuses that for a string
	return text, c.cast == nil && (c.Literal.Kind == expr.String || (c.isExactNumber(t) && !isRounded))
}

// isExactNumber reports whether the constant is a number without an exponent, for a numeric column of type t.
func (c *TypedConstant) isExactNumber(t arrow.DataType) bool {
	isNumber := c.cast == nil && c.Literal.Kind == expr.Number
	return isNumber && convert.IsNumber(t) && !strings.ContainsAny(c.Literal.Text, "eE")
}

// Value returns a constant as an array with one value, ready to be assigned to a column of type t.
func (ev Evaluator) Value(c *TypedConstant, t arrow.DataType) (value arrow.Array, err error) {
	if text, ok := c.Text(t); ok {
		return TextArray(text), nil
	}
	if c.isExactNumber(t) {
		return convert.Rules{Mode: convert.Assign, Dialect: convert.DuckDB}.Array(
			memory.DefaultAllocator, TextArray(c.Literal.Text), t,
		)
	}
	if c.Parameter > 0 {
		value = ev.Parameters[c.Parameter-1]
	} else {
		value, err = ev.literal(c.Literal)
	}
	if err != nil || c.cast == nil {
		return value, err
	}
	rules := ev.Rules
	to := c.cast
	if text, isText := value.(*array.String); isText {
		to = rules.Dialect.PreciseType(text.Value(0), to)
	}
	return rules.Array(memory.DefaultAllocator, value, to)
}

// literal returns a literal as an array with one value of its own type.
func (ev Evaluator) literal(v expr.Value) (arrow.Array, error) {
	switch v.Kind {
	case expr.Null:
		return array.NewNull(1), nil
	case expr.Bytes:
		bytes, err := hexadecimal.DecodeString(v.Text)
		b := array.NewBinaryBuilder(memory.DefaultAllocator, arrow.BinaryTypes.Binary)
		b.Append(bytes)
		return b.NewArray(), err
	case expr.Bool:
		return ev.Rules.Array(memory.DefaultAllocator, TextArray(v.Text), arrow.FixedWidthTypes.Boolean)
	case expr.Number:
		return ev.Rules.Array(memory.DefaultAllocator, TextArray(v.Text), numberType(v.Text))
	}
	return TextArray(v.Text), nil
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

// TextArray returns an array with one string.
func TextArray(text string) arrow.Array {
	b := array.NewStringBuilder(memory.DefaultAllocator)
	b.Append(text)
	return b.NewArray()
}

package eval

import (
	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/convert"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/schema"
)

// Implicit casts, by DuckDB's rules. With a TINYINT column t,
//
//	coalesce(t, 1)      is TINYINT: an integer literal takes the other integer type if it fits
//	coalesce(t, 300)    is INTEGER, the type of the literal
//	coalesce(t, '1')    is TINYINT: a string literal and NULL take any type
//	coalesce(t, 1.5)    is DECIMAL(4,1)
//	coalesce(1, 2, t)   is INTEGER, because operands are combined from left to right

// literalKind marks a constant whose type depends on its context.
type literalKind uint8

const (
	typed literalKind = iota
	integerLiteral
	stringLiteral
	untypedNull
)

func literalKindOf(n Node) literalKind {
	if c, ok := n.(*ConstNode); ok {
		return c.literal
	}
	return typed
}

// isUntypedNull reports whether n is a NULL without a type, such as the literal.
func isUntypedNull(n Node) bool { return literalKindOf(n) == untypedNull }

// coercion is the purpose of a common type.
type coercion uint8

const (
	forResult     coercion = iota // CASE and coalesce; beyond 38 digits, the type has a smaller scale
	forComparison                 // beyond 38 digits, decimals keep their scale
	forArithmetic
)

// unify casts the operands of e to their common type.
func (b *Binder) unify(e *expr.Expr, purpose coercion, operands ...Node) ([]Node, error) {
	common := operands[0]
	for _, n := range operands[1:] {
		if isUntypedNull(common) && isUntypedNull(n) {
			continue
		}
		t := commonType(common, n, purpose)
		if t == nil {
			return nil, noCommonType(e, common.Typ(), n.Typ())
		}
		common = &ColNode{T: t}
	}
	if isUntypedNull(common) {
		return operands, nil
	}

	t := common.Typ()
	for _, n := range operands {
		t = preciseType(n, t)
		if b.ExactDecimals && mayRound(n, t) {
			return nil, unsupported(e, "does not round a %s to the common type %s", TypeText(n.Typ()), TypeText(t))
		}
	}
	if stamp, ok := t.(*arrow.TimestampType); ok && purpose == forComparison && isNanos(t) {
		return b.comparableTimes(operands, stamp)
	}
	return b.castAll(operands, t)
}

// mayRound reports whether the cast of n to t can drop digits after the point.
func mayRound(n Node, t arrow.DataType) bool {
	dropped := ScaleOf(n.Typ()) - ScaleOf(t)
	c, isConstant := n.(*ConstNode)
	switch {
	case t.ID() != arrow.DECIMAL128 || (isConstant && c.V.Null(0)):
		return false
	case literalKindOf(n) == stringLiteral:
		return convert.ExceedsScale(c.V.Strs[0], int(ScaleOf(t)))
	case isConstant && dropped > 0:
		return convert.ExceedsScale(unscaledAt(c.V).String(), -int(dropped))
	}
	return dropped > 0
}

func noCommonType(e *expr.Expr, x, y arrow.DataType) error {
	if FamilyOf(x) == Opaque || FamilyOf(y) == Opaque {
		return unsupported(e, "cannot compare or combine %s and %s", TypeText(x), TypeText(y))
	}
	return fault.Errorf(fault.InvalidArgument, "%s: %s and %s have no common type", e, TypeText(x), TypeText(y)).
		WithHint("cast an operand, as in CAST(x AS %s); write a string in single quotes", TypeText(x))
}

// commonType returns the type to which both operands are implicitly cast, or nil.
func commonType(xn, yn Node, purpose coercion) arrow.DataType {
	x := xn.Typ()
	y := yn.Typ()
	switch {
	case FamilyOf(x) == Opaque || FamilyOf(y) == Opaque:
		return nil
	case adapts(xn, yn):
		return y
	case adapts(yn, xn), sameType(x, y):
		return x
	case x.ID() == arrow.BOOL && IsInteger(y):
		return y
	case y.ID() == arrow.BOOL && IsInteger(x):
		return x
	case FamilyOf(x) != FamilyOf(y):
		return nil
	case FamilyOf(x) == Numbers:
		return commonNumber(x, y, purpose)
	case lacksZone(xn, yn) || lacksZone(yn, xn):
		return nil
	case FamilyOf(x) == Timestamps:
		return commonTimestamp(x, y)
	}
	return nil
}

// adapts reports whether n is a literal that takes the type of the other operand.
func adapts(n, other Node) bool {
	switch literalKindOf(n) {
	case untypedNull:
		return true
	case stringLiteral:
		return !isUntypedNull(other)
	case integerLiteral:
		return literalKindOf(other) == typed && IsInteger(other.Typ()) &&
			inRange(unscaledAt(n.(*ConstNode).V), other.Typ())
	}
	return false
}

func commonNumber(x, y arrow.DataType, purpose coercion) arrow.DataType {
	switch {
	case x.ID() == arrow.FLOAT64 || y.ID() == arrow.FLOAT64:
		return double
	case x.ID() == arrow.FLOAT32 || y.ID() == arrow.FLOAT32:
		return float
	case IsInteger(x) && IsInteger(y):
		return commonInteger(x, y, purpose)
	}

	whole, scale := commonDigits(x, y)
	if purpose == forResult && !IsInteger(x) && !IsInteger(y) {
		scale = min(scale, MaxDigits-whole)
	}
	return DecimalType(whole+scale, scale)
}

// commonDigits returns the digits before and after the point that hold the values of two exact numeric types.
func commonDigits(x, y arrow.DataType) (whole, scale int32) {
	return max(digitsOf(x)-ScaleOf(x), digitsOf(y)-ScaleOf(y)), max(ScaleOf(x), ScaleOf(y))
}

func commonInteger(x, y arrow.DataType, purpose coercion) arrow.DataType {
	switch {
	case holds(x, y):
		return x
	case holds(y, x):
		return y
	}

	bits := 2 * max(bitsOf(x), bitsOf(y)) // a signed and an unsigned type
	if purpose == forArithmetic {
		bits = max(bits, 64)
	}
	return signedOf[bits]
}

// lacksZone reports whether n is a TIMESTAMP_NS that DuckDB cannot combine with the zoned timestamp other. A constant
// that is compared with nanoseconds is exempt.
func lacksZone(n, other Node) bool {
	return sameType(n.Typ(), nanos) && schema.IsZoned(other.Typ()) && !(isConst(n) && isNanos(other.Typ()))
}

func commonTimestamp(x, y arrow.DataType) arrow.DataType {
	xt, xOK := x.(*arrow.TimestampType)
	yt, yOK := y.(*arrow.TimestampType)
	switch {
	case !xOK:
		return y
	case !yOK:
		return x
	}
	return &arrow.TimestampType{Unit: max(xt.Unit, yt.Unit), TimeZone: max(xt.TimeZone, yt.TimeZone)}
}

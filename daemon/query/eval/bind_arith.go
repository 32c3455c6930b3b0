package eval

import (
	"math/big"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
)

// arithmetic binds x + y, x - y, x * y, x / y, x // y and x % y.
func (b *Binder) arithmetic(e *expr.Expr) (Node, error) {
	if n, ok, err := b.shift(e); ok {
		return n, err
	}

	args, err := b.operands(e.Args)
	if err != nil {
		return nil, err
	}

	x := args[0]
	y := args[1]
	t := arithType(e.Op, x, y)
	switch {
	case t == nil:
		return nil, fault.Errorf(fault.InvalidArgument, "%s: %s is not defined for %s and %s",
			e, e.Op, TypeText(x.Typ()), TypeText(y.Typ())).
			WithHint("cast the operands, as in CAST(x AS INTEGER)")
	case isDecimal(t) && slices.ContainsFunc(args, isUntypedNull):
		// DuckDB derives no decimal type from an untyped NULL
		return null, nil
	case slices.ContainsFunc(args, IsNull):
		return nullOf(t), nil
	case FamilyOf(x.Typ()) == Numbers && FamilyOf(y.Typ()) == Numbers && castsOperands(e.Op, t, x, y):
		args, err = b.castAll(args, t)
		if err != nil {
			return nil, err
		}
	}
	return b.fold(&ArithNode{e.Op, args[0], args[1], t, e})
}

// castsOperands reports whether numbers are cast to the result type t first. ArithNode aligns decimals itself, but a
// cast that overflows must fail even if the other operand is null.
func castsOperands(op expr.Op, t arrow.DataType, x, y Node) bool {
	return !isDecimal(t) || (op != expr.Mul && !(holds(t, x.Typ()) && holds(t, y.Typ())))
}

func isDecimal(t arrow.DataType) bool { return t.ID() == arrow.DECIMAL128 && t != Hugeint }

// arithType returns the type of x op y, or nil if the engine does not support the operands.
func arithType(op expr.Op, x, y Node) arrow.DataType {
	switch {
	case x.Typ().ID() == arrow.DATE32 || y.Typ().ID() == arrow.DATE32:
		return dateArithType(op, x, y)
	case FamilyOf(x.Typ()) != Numbers || FamilyOf(y.Typ()) != Numbers:
		return nil
	}

	t := commonType(x, y, forArithmetic)
	switch {
	case op == expr.IntDiv && !IsInteger(t):
		return nil
	case op == expr.Div && t.ID() != arrow.FLOAT32:
		return double
	case isUntypedNull(x) && isUntypedNull(y):
		return bigint
	case isDecimal(t) && !isUntypedNull(x) && !isUntypedNull(y):
		return decimalArithType(op, x.Typ(), y.Typ())
	}
	return t
}

// dateArithType returns the result type for date ± days and for date - date (days), or nil for other operations.
func dateArithType(op expr.Op, x, y Node) arrow.DataType {
	isDate := func(n Node) bool { return n.Typ().ID() == arrow.DATE32 }
	isDays := func(n Node) bool { return IsInteger(n.Typ()) && holds(integer, n.Typ()) }
	switch {
	case op == expr.Sub && isDate(y) && (isDate(x) || isUntypedNull(x)):
		return bigint
	case (op == expr.Add || op == expr.Sub) && isDate(x) && isDays(y), op == expr.Add && isDays(x) && isDate(y):
		return date
	}
	return nil
}

// decimalArithType returns the result type of decimal arithmetic. A sum has one digit more than the larger operand. A
// product adds up precisions and scales, but keeps to 64 bits if its operands do.
func decimalArithType(op expr.Op, x, y arrow.DataType) arrow.DataType {
	whole, scale := commonDigits(x, y)
	switch {
	case op == expr.Mod && whole+scale > MaxDigits:
		return nil // DuckDB computes a DOUBLE, but still rejects a zero divisor
	case op == expr.Mod:
		return DecimalType(whole+scale, scale)
	case op != expr.Mul:
		return DecimalType(whole+scale+1, scale)
	}

	precision := digitsOf(x) + digitsOf(y)
	scale = ScaleOf(x) + ScaleOf(y)
	switch {
	case scale > MaxDigits:
		return nil
	case max(digitsOf(x), digitsOf(y)) <= narrowDigits && scale < narrowDigits:
		precision = min(precision, narrowDigits)
	}
	return DecimalType(precision, scale)
}

// sign binds -x, +x and abs(x).
func (b *Binder) sign(e *expr.Expr) (Node, error) {
	x, err := b.operand(e.Args[0])
	if err != nil {
		return nil, err
	}

	t := x.Typ()
	switch {
	case FamilyOf(t) != Numbers:
		return nil, wrongArgument(e, t, "a number", "DOUBLE")
	case isUntypedNull(x):
		return nullOf(bigint), nil
	case e.Op == expr.Pos:
		return b.Cast(x, t)
	case IsNull(x):
		return nullOf(t), nil
	case e.Op == expr.Neg && isSmallestInteger(x):
		x, err = b.Cast(x, signedOf[2*bitsOf(t)])
		if err != nil {
			return nil, err
		}
	}
	return b.fold(&negNode{x: x, onlyNegative: e.Op != expr.Neg, e: e})
}

// isSmallestInteger reports whether n is a constant whose negation needs the next wider integer type.
func isSmallestInteger(n Node) bool {
	c, ok := n.(*ConstNode)
	return ok && arrow.IsSignedInteger(n.Typ().ID()) && !inRange(new(big.Int).Neg(unscaledAt(c.V)), n.Typ())
}

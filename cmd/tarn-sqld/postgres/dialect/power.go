package dialect

import (
	"strings"

	"github.com/tarnlake/tarn/cmd/tarn-sqld/pgfunc"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/postgres/rewrite"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/postgres/value"
	"github.com/tarnlake/tarn/internal/pgmath"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// Tarn computes the powers, roots and logarithms of numerics as floats, whose halves are rounded to even. Those of a
// numeric are rounded away from zero:
//
//	round(sqrt(price) * 2)   →   round(pg_sqrt(price) * 2, 0)

// hasPower reports whether a tree has one of powerFunctions, or the operator ^.
func hasPower(tree syntax.Node) bool {
	for n := range syntax.All[syntax.Node](tree) {
		b, isOperator := n.(*syntax.Binary)
		if (isOperator && b.Op == "^") || powerFunctions[strings.TrimPrefix(rewrite.FunctionName(n), "pg_")] {
			return true
		}
	}
	return false
}

// roundedPower makes the argument of round(x, 2) or trunc(x, 2) a numeric if it has a power or a root, whose last
// binary digit would decide a tie.
func roundedPower(_ *translator, c *syntax.Call) syntax.Node {
	if hasPlaces(c) && hasPower(c.Args[0]) {
		c.Args[0] = asQuotient(c.Args[0])
	}
	return c
}

// hasPlaces reports whether a call rounds a computed number to some decimal places.
func hasPlaces(c *syntax.Call) bool {
	if !c.Name.Is("round", "trunc") || len(c.Args) != 2 {
		return false
	}
	return !rewrite.Is[*syntax.Cast](c.Args[0]) && rewrite.FunctionName(c.Args[0]) != pgmath.Cast
}

func asQuotient(x syntax.Expr) syntax.Expr {
	return castTo(x, syntax.NewType("numeric", maxDigits, pgmath.QuotientScale))
}

// roundedNumeric translates the rounding of an inexactNumeric. With decimal places, it looks for one only in statements
// that have a power, because round(avg(x), 2) is too common for a lookup of the tables.
func roundedNumeric(t *translator, c *syntax.Call) syntax.Node {
	switch {
	case !t.isEvaluated():
	case len(rewrite.Arguments(c, "pg_round")) == 1 && t.numberKind(c.Args[0]) == inexactNumeric:
		return awayFromZero(c.Args[0])
	case hasPlaces(c) && t.hasPower() && t.numberKind(c.Args[0]) == inexactNumeric:
		c.Args[0] = asQuotient(c.Args[0])
	}
	return c
}

// integerCast translates the cast of an inexactNumeric to an integer.
func integerCast(t *translator, c *syntax.Cast) syntax.Node {
	isToInteger := typeKinds[pgfunc.InternalTypeName(c.Type)] == integerNumber && !isArrayType(c.Type)
	if !isToInteger || isAwayFromZero(c.X) || !t.isEvaluated() {
		return c
	}
	if oid, isEvident := t.evidentType(c.X); isEvident && oid != value.Float8 { // textCast needs this type anyway
		return c
	}
	if t.numberKind(c.X) == inexactNumeric {
		c.X = awayFromZero(c.X)
	}
	return c
}

// awayFromZero returns round(x, 0), which treats the halves of floats like those of numerics.
func awayFromZero(x syntax.Expr) syntax.Expr { return syntax.NewCall("round", x, syntax.NewInt(0)) }

func isAwayFromZero(x syntax.Expr) bool {
	arguments := rewrite.Arguments(x, "round")
	return len(arguments) == 2 && syntax.Canonical(arguments[1]) == "0"
}

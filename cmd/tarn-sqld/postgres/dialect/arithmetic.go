package dialect

import (
	"cmp"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"

	"github.com/tarnlake/tarn/api/convert"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/postgres/rewrite"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/postgres/value"
	"github.com/tarnlake/tarn/internal/pgmath"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// Arithmetic becomes calls of package pgmath, which accept all types of numbers. So these rules need no probe:
//
//	sum(price * qty) / count(*)   →   pg_divide(pg_sum(pg_multiply(price, qty)), count(*))

var operatorFunctions = map[string]string{"*": pgmath.Multiply, "/": pgmath.Divide, "%": pgmath.Modulo}

// arithmeticOperator translates *, / and %.
func arithmeticOperator(_ *translator, b *syntax.Binary) syntax.Node {
	function := operatorFunctions[b.Op]
	if function == "" || (b.Op == "%" && isSmallModulus(b.Right)) {
		return b
	}
	return syntax.NewCall(function, unquotedNumber(b.Left), unquotedNumber(b.Right))
}

// isSmallModulus reports whether DuckDB's remainder is exact. It is a float if the operands need more than 38 digits.
func isSmallModulus(x syntax.Expr) bool {
	const integerDigits = 9
	return arePositiveIntegers(x) && len(literalOf(x, syntax.NumberLiteral).Value) <= integerDigits
}

// unquotedNumber rewrites the operand '1.5' as 1.5, because a function for all types cannot give a string its type.
func unquotedNumber(x syntax.Expr) syntax.Expr {
	text, _ := syntax.StringValue(x)
	text = strings.TrimSpace(text)
	if _, isNumber := convert.ScanNumeral(text); !isNumber {
		return syntax.Unparen(x)
	}
	number := withoutExponent(syntax.NewNumber(strings.TrimLeft(text, "+-")))
	if text[0] == '-' {
		return &syntax.Unary{Op: "-", X: number}
	}
	return number
}

var (
	aggregateSynonyms = map[string]string{"variance": "var_samp", "stddev": "stddev_samp"}
	divisionFunctions = map[string]string{"mod": pgmath.Modulo, "div": pgmath.Div}
)

// arithmeticCall translates sum, avg, the variances, mod and div.
func arithmeticCall(_ *translator, c *syntax.Call) syntax.Node {
	name := rewrite.FunctionName(c)
	if function := divisionFunctions[name]; function != "" && len(c.Args) == 2 {
		return syntax.NewCall(function, unquotedNumber(c.Args[0]), unquotedNumber(c.Args[1]))
	}
	aggregate := "pg_" + cmp.Or(aggregateSynonyms[name], name)
	if expr.PostgresAggregates[expr.Op(aggregate)] != "" && len(c.Args) == 1 {
		return renamed(c, aggregate)
	}
	return c
}

// continuousPercentile makes percentile_cont interpolate floats. DuckDB would keep the scale of a decimal.
func continuousPercentile(_ *translator, c *syntax.Call) syntax.Node {
	if rewrite.FunctionName(c) != "percentile_cont" || len(c.WithinGroup) != 1 {
		return c
	}
	key := c.WithinGroup[0]
	if seconds := rewrite.Arguments(key.X, pgmath.Epoch); len(seconds) == 1 { // they are a float already
		key.X = seconds[0]
	}
	key.X = wrapOnce(pgmath.Float, key.X)
	return c
}

// roundingCast translates a cast to numeric(p,s) whose operand may be a float. PostgreSQL rounds its 15 decimal digits,
// and DuckDB its binary value, which is less than 1.005 for 1.005.
func roundingCast(t *translator, c *syntax.Cast) syntax.Node {
	hasScale := typeOID(c.Type) == value.Numeric && len(c.Type.Args) > 0
	if !hasScale || c.Style == syntax.CastTry || !t.mayBeFloat(c.X) {
		return c
	}
	return syntax.NewCall(pgmath.Cast, syntax.Unparen(c.X), castTo(syntax.NewInt(0), c.Type))
}

func (t *translator) mayBeFloat(x syntax.Expr) bool {
	switch x := syntax.Unparen(x).(type) {
	case *syntax.Literal:
		return false
	case *syntax.Unary:
		return t.mayBeFloat(x.X)
	case *syntax.Param:
		p := t.parameter(x)
		return p != nil && arrow.IsFloating(p.DataType().ID())
	}
	return true
}

// portableDivision keeps the meaning of a division that was written in Tarn's dialect.
func portableDivision(_ *rewrite.Cursor, b *syntax.Binary) syntax.Node {
	switch b.Op {
	case "/":
		b.Right = castTo(b.Right, syntax.NewType("double precision"))
	case "//":
		b.Op = "/"
	}
	return b
}

// restoreArithmetic restores the operators, aggregates and casts that have become calls of package pgmath.
func restoreArithmetic(_ *rewrite.Cursor, c *syntax.Call) syntax.Node {
	name := rewrite.FunctionName(c)
	if name == pgmath.Div || expr.PostgresAggregates[expr.Op(name)] != "" {
		return renamed(c, strings.TrimPrefix(name, "pg_"))
	}
	if !expr.Functions[name].Allows(len(c.Args)) {
		return c
	}

	switch name {
	case pgmath.Fractional, pgmath.Epoch, pgmath.Float, pgmath.Narrow:
		if all := rewrite.Arguments(c.Args[0], "columns"); len(all) == 1 && isStar(all[0]) { // see narrowColumns
			return all[0]
		}
		return c.Args[0]
	case pgmath.Cast:
		if model, ok := c.Args[1].(*syntax.Cast); ok {
			return castTo(c.Args[0], model.Type)
		}
	}
	for operator, function := range operatorFunctions {
		if function == name {
			return syntax.NewBinary(c.Args[0], operator, c.Args[1])
		}
	}
	return c
}

package dialect

import (
	"github.com/tarnlake/tarn/cmd/tarn-sqld/postgres/rewrite"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// castTo returns x::to.
func castTo(x syntax.Expr, to *syntax.TypeName) *syntax.Cast {
	return &syntax.Cast{X: x, Type: to, Style: syntax.CastOperator}
}

// arrayType returns the type element[].
func arrayType(element string) *syntax.TypeName {
	return &syntax.TypeName{Name: element, Bounds: []string{""}}
}

// renamed changes the function of a call, and keeps its arguments and clauses.
func renamed(c *syntax.Call, function string) *syntax.Call {
	c.Name = syntax.NewPath(function)
	return c
}

// wrapOnce returns function(x), or x if it is such a call already.
func wrapOnce(function string, x syntax.Expr) syntax.Expr {
	if rewrite.Arguments(x, function) != nil {
		return x
	}
	return syntax.NewCall(function, x)
}

// literalOf returns x without its parentheses if it is a literal of a kind, and otherwise nil.
func literalOf(x syntax.Expr, kind syntax.LiteralKind) *syntax.Literal {
	literal, ok := syntax.Unparen(x).(*syntax.Literal)
	if !ok || literal.Kind != kind {
		return nil
	}
	return literal
}

// isNull reports whether x is NULL, with or without casts.
func isNull(x syntax.Expr) bool {
	if c, ok := x.(*syntax.Cast); ok {
		return isNull(c.X)
	}
	return literalOf(x, syntax.NullLiteral) != nil
}

func isString(x syntax.Expr) bool { return literalOf(x, syntax.StringLiteral) != nil }

// stringArgument returns argument i of a call if it exists and is a string literal.
func stringArgument(c *syntax.Call, i int) (text string, ok bool) {
	if i >= len(c.Args) {
		return "", false
	}
	return syntax.StringValue(c.Args[i])
}

// Classes of operators.
var (
	equalityOperators   = setOf("=", "<>", "!=", "IS DISTINCT FROM", "IS NOT DISTINCT FROM")
	orderingOperators   = setOf("<", "<=", ">", ">=")
	arithmeticOperators = setOf("+", "-", "*", "/", "%")
	regexOperators      = setOf("~", "~*", "!~", "!~*")
	containerOperators  = setOf("||", "@>", "<@") // of arrays and jsonb
)

func isComparison(operator string) bool {
	return equalityOperators[operator] || orderingOperators[operator]
}

func setOf(members ...string) map[string]bool {
	set := map[string]bool{}
	for _, member := range members {
		set[member] = true
	}
	return set
}

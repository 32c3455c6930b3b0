package sql

import (
	"slices"
	"strings"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// operators maps the infix operators of SQL to those of the engine.
var operators = map[string]expr.Op{
	"OR":  expr.Or,
	"AND": expr.And,
	"=":   expr.Eq,
	"==":  expr.Eq,
	"!=":  expr.Ne,
	"<>":  expr.Ne,
	"<":   expr.Lt,
	"<=":  expr.Le,
	">":   expr.Gt,
	">=":  expr.Ge,
	"||":  expr.Concat,
	"+":   expr.Add,
	"-":   expr.Sub,
	"*":   expr.Mul,
	"/":   expr.Div,
	"//":  expr.IntDiv,
	"%":   expr.Mod,

	"IS NOT DISTINCT FROM": expr.NotDistinct,
}

func (l *lowerer) binary(x *syntax.Binary) *expr.Expr {
	if x.Op == "->>" {
		return callOf("json_extract_string", l.document(x.Left), l.expr(x.Right))
	}

	left := l.expr(x.Left)
	if op, isKnown := operators[x.Op]; isKnown {
		return expr.New(op, left, l.expr(x.Right))
	}

	switch x.Op {
	case "IS DISTINCT FROM":
		return expr.New(expr.Not, expr.New(expr.NotDistinct, left, l.expr(x.Right)))
	case "~", "!~":
		return negatedIf(x.Op == "!~", callOf("regexp_matches", left, l.expr(x.Right)))
	case "<=>":
		return l.fail(Lacks(x.Op).WithHint("write a IS NOT DISTINCT FROM b"))
	case "AT TIME ZONE":
		return l.fail(Lacks(x.Op))
	}
	return l.fail(Lacks("the operator " + x.Op))
}

// document lowers the operand of ->>, json_extract_string or a cast. Only there does the engine have -> and
// json_extract, as the steps of one path.
func (l *lowerer) document(x syntax.Expr) *expr.Expr {
	of, step := jsonExtractOperands(syntax.Unparen(x))
	if of == nil || l.depth > maxTree {
		return l.expr(x)
	}

	l.depth++
	e := callOf("json_extract", l.document(of), l.expr(step))
	l.depth--
	return e
}

// jsonExtractOperands returns the operands of -> or json_extract, or nil for another expression.
func jsonExtractOperands(x syntax.Expr) (document, step syntax.Expr) {
	switch x := x.(type) {
	case *syntax.Binary:
		if x.Op == "->" {
			return x.Left, x.Right
		}
	case *syntax.Call:
		if x.Name.Is("json_extract") && len(x.Args) == 2 && hasOnlyArguments(x) {
			return x.Args[0], x.Args[1]
		}
	}
	return nil, nil
}

func (l *lowerer) unary(x *syntax.Unary) *expr.Expr {
	switch x.Op {
	case "NOT":
		return expr.New(expr.Not, l.expr(x.X))
	case "+":
		return expr.New(expr.Pos, l.expr(x.X))
	case "-":
		operand := l.expr(x.X)
		if operand.Op == expr.Literal && operand.Lit.Kind == expr.Number {
			return expr.Num(negative(operand.Lit.Text))
		}
		return expr.New(expr.Neg, operand)
	}
	return l.fail(Lacks("the operator " + x.Op))
}

func negative(number string) string {
	if positive, ok := strings.CutPrefix(number, "-"); ok {
		return positive
	}
	return "-" + number
}

func negatedIf(not bool, e *expr.Expr) *expr.Expr {
	if not {
		return expr.New(expr.Not, e)
	}
	return e
}

func (l *lowerer) is(x *syntax.Is) *expr.Expr {
	operand := l.expr(x.X)
	if testsNull(x) {
		return negatedIf(x.Not, expr.New(expr.IsNull, operand))
	}

	truth := expr.Lit(expr.Bool, strings.ToLower(x.Value))
	return negatedIf(x.Not, expr.New(expr.NotDistinct, castOf(operand, "BOOLEAN"), truth))
}

func testsNull(x *syntax.Is) bool { return x.Value == "NULL" || x.Value == "UNKNOWN" }

// between lowers BETWEEN without its NOT.
func (l *lowerer) between(x *syntax.Between) *expr.Expr {
	if x.Symmetric {
		return l.fail(Lacks("BETWEEN SYMMETRIC"))
	}
	return expr.New(expr.Between, l.expr(x.X), l.expr(x.Low), l.expr(x.High))
}

// in lowers IN without its NOT.
func (l *lowerer) in(x *syntax.In) *expr.Expr {
	left := l.expr(x.X)
	list, isParameter := x.Array.(*syntax.Param)
	switch {
	case isParameter:
		return l.inParameter(left, list)
	case x.Query != nil:
		return l.fail(Lacks("a subquery"))
	case len(x.List) == 0:
		return l.fail(Lacks("IN with a list value"))
	}
	return expr.New(expr.In, slices.Insert(l.list(x.List), 0, left)...)
}

func (l *lowerer) caseExpr(x *syntax.Case) *expr.Expr {
	var operand *expr.Expr
	if x.X != nil {
		operand = l.expr(x.X)
	}

	var args []*expr.Expr
	for _, when := range x.Whens {
		condition := l.expr(when.Condition)
		if operand != nil { // CASE x WHEN 1 THEN …
			condition = expr.New(expr.Eq, l.repeat(operand), condition)
		}
		args = append(args, condition, l.expr(when.Result))
	}

	otherwise := null()
	if x.Else != nil {
		otherwise = l.expr(x.Else)
	}
	return expr.New(expr.Case, append(args, otherwise)...)
}

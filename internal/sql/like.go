package sql

import (
	"cmp"
	"strings"
	"unicode"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
)

// like reads the pattern of [NOT] LIKE or ILIKE and its optional ESCAPE. In SQL there is no default escape character,
// but in expr.Like it is always a backslash, so the pattern is translated.
func (p *parser) like(op expr.Op, not bool, left node) node {
	pattern := p.operation()
	written := pattern.e
	var escape *expr.Expr
	if p.accept("ESCAPE") {
		escape = p.primary().e
	}
	if p.err != nil {
		return left
	}

	pattern.e = p.withBackslashes(op, written, cmp.Or(escape, expr.Str("")))
	p.spellings[pattern.e] = func([]string) string { return p.nameOf(written) }
	n := p.build(op, left, pattern)
	if escape != nil {
		return p.negated(not, p.spell(n, string(op)+"_escape(", ", "+p.nameOf(escape)+")"))
	}

	operator := map[expr.Op]string{expr.Like: "~~", expr.ILike: "~~*"}[op]
	if not {
		operator = "!" + operator
	}
	p.spellings[n.e] = operatorName(operator)
	if not {
		return p.spell(p.build(expr.Not, n), "", "") // the operator includes the negation
	}
	return n
}

// withBackslashes returns the pattern with a backslash as its escape character.
func (p *parser) withBackslashes(op expr.Op, pattern, escape *expr.Expr) *expr.Expr {
	isString := func(e *expr.Expr) bool { return e.Op == expr.Literal && e.Lit.Kind == expr.String }
	switch {
	case pattern.Op == expr.Literal && pattern.Lit.Kind == expr.Null:
		return expr.Lit(expr.Null, "")
	case !isString(pattern) || !isString(escape):
		p.fail(Lacks("LIKE with a pattern or an escape character that is not a string literal"))
		return p.nothing().e
	case len(escape.Lit.Text) > 1:
		p.fail(fault.Errorf(fault.InvalidArgument, "ESCAPE %s: the escape string must be empty or one ASCII character",
			escape))
	case op == expr.ILike && strings.ContainsFunc(escape.Lit.Text, unicode.IsLetter):
		p.fail(Lacks("ILIKE with a letter as the escape character"))
	}

	var out strings.Builder
	escaped := false
	for _, r := range pattern.Lit.Text {
		if !escaped && string(r) == escape.Lit.Text {
			escaped = true
			continue
		}
		if escaped || r == '\\' {
			out.WriteByte('\\')
		}
		out.WriteRune(r)
		escaped = false
	}

	if escaped {
		p.fail(fault.Errorf(fault.InvalidArgument, "the pattern %s ends with the escape character", pattern).
			WithHint("double it to match it literally"))
	}
	return expr.Str(out.String())
}

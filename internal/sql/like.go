package sql

import (
	"strings"
	"unicode"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

var likeOperators = map[string]expr.Op{"LIKE": expr.Like, "ILIKE": expr.ILike}

// like lowers LIKE or ILIKE without its NOT. In SQL there is no default escape character, but in expr.Like it is always
// a backslash, so the pattern is translated.
func (l *lowerer) like(x *syntax.Like) *expr.Expr {
	left := l.expr(x.X)
	op, isKnown := likeOperators[x.Op]
	if !isKnown {
		return l.fail(Lacks(x.Op))
	}

	pattern := l.expr(x.Pattern)
	escape := expr.Str("")
	if x.Escape != nil {
		escape = l.expr(x.Escape)
	}
	return expr.New(op, left, l.withBackslashes(op, pattern, escape))
}

// withBackslashes returns the pattern with a backslash as its escape character.
func (l *lowerer) withBackslashes(op expr.Op, pattern, escape *expr.Expr) *expr.Expr {
	isString := func(e *expr.Expr) bool { return e.Op == expr.Literal && e.Lit.Kind == expr.String }
	switch {
	case pattern.Op == expr.Literal && pattern.Lit.Kind == expr.Null:
		return expr.Lit(expr.Null, "")
	case !isString(pattern) || !isString(escape):
		return l.fail(Lacks("LIKE with a pattern or an escape character that is not a string literal"))
	case len(escape.Lit.Text) > 1:
		l.fail(fault.Errorf(fault.InvalidArgument, "ESCAPE %s: the escape string must be empty or one ASCII character",
			escape))
	case op == expr.ILike && strings.ContainsFunc(escape.Lit.Text, unicode.IsLetter):
		l.fail(Lacks("ILIKE with a letter as the escape character"))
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
		l.fail(fault.Errorf(fault.InvalidArgument, "the pattern %s ends with the escape character", pattern).
			WithHint("double it to match it literally"))
	}
	return expr.Str(out.String())
}

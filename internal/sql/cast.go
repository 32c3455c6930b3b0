package sql

import (
	"strings"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

func castOf(e *expr.Expr, to string) *expr.Expr {
	return &expr.Expr{Op: expr.Cast, Name: to, Args: []*expr.Expr{e}}
}

func (l *lowerer) cast(x *syntax.Cast) *expr.Expr {
	if x.Style == syntax.CastTry {
		return l.fail(Lacks("TRY_CAST").WithHint("CAST(x AS type)"))
	}

	operand := l.document(x.X)
	if text, isString := syntax.StringValue(x.X); isString && x.Style == syntax.CastPrefix {
		switch {
		case isType(x.Type, "date"):
			return expr.Lit(expr.Date, text)
		case isType(x.Type, "timestamp"):
			return expr.Lit(expr.Timestamp, text)
		case isType(x.Type, "interval") && !strings.Contains(text, " "):
			return l.fail(refuseInterval())
		}
	}
	return castOf(operand, l.castType(x.Type))
}

// isType reports whether a type is only the given name.
func isType(t *syntax.TypeName, name string) bool {
	return t.Name == name && !t.Quoted && t.Suffix == "" && len(t.Schema)+len(t.Args)+len(t.Bounds) == 0
}

// castType returns the canonical name of a cast's type. DuckDB decides about spellings that it does not share with
// Tarn.
func (l *lowerer) castType(t *syntax.TypeName) string {
	if l.err != nil {
		return ""
	}
	if isType(t, "hugeint") { // tables do not have this type
		return "HUGEINT"
	}

	text := syntax.Canonical(t)
	parsed, err := schema.CutType(text)
	if err != nil {
		refusal := l.errorAt(t, "%v", err)
		refusal.Code = typeErrorCode(err)
		l.fail(refusal)
		return ""
	}

	name := schema.TypeText(parsed.Type)
	if !parsed.InDuckDB || parsed.Length < len(text) {
		l.fail(Lacks("this spelling of " + name + " in a cast").
			WithHint("casts take DuckDB's types, such as BIGINT, FLOAT and TIMESTAMPTZ"))
	}
	return name
}

// intervalCounts maps the units of INTERVAL n UNIT to the type to which DuckDB converts n.
var intervalCounts = map[string]string{
	"year":    "INTEGER",
	"quarter": "INTEGER",
	"month":   "INTEGER",
	"week":    "INTEGER",
	"day":     "INTEGER",
	"hour":    "BIGINT",
	"minute":  "BIGINT",
	"second":  "DOUBLE",
}

// interval lowers INTERVAL '7' DAY or INTERVAL 7 DAY to CAST('7 day' AS INTERVAL).
func (l *lowerer) interval(x *syntax.Interval) *expr.Expr {
	unit := unitOf(x)
	count, isLiteral := x.X.(*syntax.Literal)
	if !isLiteral || intervalCounts[unit] == "" {
		return l.fail(refuseInterval())
	}

	isDecimal := count.Kind == syntax.NumberLiteral || count.Kind == syntax.StringLiteral
	if !isDecimal || !isDigits(strings.TrimPrefix(count.Value, "-")) {
		return l.fail(refuseInterval())
	}
	return castOf(expr.Str(count.Value+" "+unit), "INTERVAL")
}

// unitOf returns the unit of an interval in the singular and in lower case.
func unitOf(x *syntax.Interval) string { return strings.TrimSuffix(strings.ToLower(x.Unit), "s") }

func refuseInterval() error {
	return Lacks("this form of INTERVAL").WithHint("write a whole number and one unit, as in INTERVAL 7 DAY")
}

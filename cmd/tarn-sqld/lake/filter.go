package lake

import (
	"slices"
	"strings"
	"time"

	"github.com/apache/arrow-go/v18/arrow"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/duck"
)

// Filter pushdown. DuckDB gives each scan the conditions on its table. Pushing them to the nodes reduces the rows sent.
// DuckDB evaluates them again, so it is safe to omit parts that Tarn does not support.

// Names of DuckDB's types.
const (
	textType      = "VARCHAR"
	dateType      = "DATE"
	timestampType = "TIMESTAMP"
	instantType   = "TIMESTAMP WITH TIME ZONE"
)

// signedTypes are ordered by width.
var signedTypes = []string{"TINYINT", "SMALLINT", "INTEGER", "BIGINT"}

func isExactNumber(typeName string) bool {
	return slices.Contains(signedTypes, strings.TrimPrefix(typeName, "U")) ||
		(strings.HasPrefix(typeName, "DECIMAL(") && strings.HasSuffix(typeName, ")"))
}

// translateAll translates conjuncts, and omits those that are unsupported or repeated.
func (t *table) translateAll(conjuncts []*duck.Expression) (known []*expr.Expr) {
	seen := map[string]bool{}
	for _, e := range conjuncts {
		condition := t.translate(e)
		if condition == nil {
			continue
		}
		if text := condition.String(); !seen[text] {
			seen[text] = true
			known = append(known, condition)
		}
	}
	return known
}

// translate converts a DuckDB condition to a Tarn filter that passes at least the same rows, or returns nil if it is
// unsupported. The filter cannot fail for a row, because DuckDB might not have evaluated it for that row.
func (t *table) translate(e *duck.Expression) *expr.Expr {
	switch e.Kind {
	case duck.And:
		return expr.AllOf(t.translateAll(e.Args))
	case duck.Or:
		var alternatives []*expr.Expr
		for _, arg := range e.Args {
			alternatives = append(alternatives, t.translate(arg))
		}
		return complete(expr.Or, alternatives...)
	case duck.In:
		args := []*expr.Expr{t.operand(e.Args[0])}
		for _, value := range e.Args[1:] {
			args = append(args, literalOf(value, e.Args[0].Type))
		}
		return complete(expr.In, args...)
	case duck.ColumnRef:
		return t.column(e)
	case duck.Not:
		return complete(expr.Not, t.column(e.Args[0]))
	case duck.IsNull:
		return complete(expr.IsNull, t.column(e.Args[0]))
	case duck.IsNotNull:
		return complete(expr.Not, complete(expr.IsNull, t.column(e.Args[0])))
	case duck.Call:
		return t.search(e)
	}
	return t.comparison(e)
}

// complete returns an operator with its operands, or nil if one of them is nil.
func complete(op expr.Op, args ...*expr.Expr) *expr.Expr {
	if slices.Contains(args, nil) {
		return nil
	}
	return expr.New(op, args...)
}

// completeNamed is like complete, for a call or a cast.
func completeNamed(op expr.Op, name string, args ...*expr.Expr) *expr.Expr {
	e := complete(op, args...)
	if e != nil {
		e.Name = name
	}
	return e
}

// search translates has_token, LIKE, contains, prefix and suffix. DuckDB rewrites LIKE '%green%' as contains(name,
// 'green').
func (t *table) search(e *duck.Expression) *expr.Expr {
	if len(e.Args) != 2 || e.Args[0].Type != textType || literalOf(e.Args[1], textType) == nil {
		return nil
	}

	column := t.column(e.Args[0])
	text := e.Args[1].Text
	switch e.Text {
	case "has_token":
		return completeNamed(expr.Call, e.Text, column, expr.Str(text))
	case "contains":
		text = "%" + text + "%"
	case "prefix", "starts_with":
		text += "%"
	case "suffix", "ends_with":
		text = "%" + text
	case "~~":
	default:
		return nil
	}
	// a wildcard also matches itself, so nothing needs an escape
	return complete(expr.Like, column, expr.Str(strings.ReplaceAll(text, `\`, "_")))
}

// comparisons maps DuckDB's comparisons to an operator and its mirror image, for swapped operands.
var comparisons = map[duck.ExpressionKind][2]expr.Op{
	duck.Equal:          {expr.Eq, expr.Eq},
	duck.NotEqual:       {expr.Ne, expr.Ne},
	duck.Less:           {expr.Lt, expr.Gt},
	duck.Greater:        {expr.Gt, expr.Lt},
	duck.LessOrEqual:    {expr.Le, expr.Ge},
	duck.GreaterOrEqual: {expr.Ge, expr.Le},
}

func (t *table) comparison(e *duck.Expression) *expr.Expr {
	ops, isComparison := comparisons[e.Kind]
	if !isComparison {
		return nil
	}

	left := e.Args[0]
	right := e.Args[1]
	switch {
	case left.Kind == duck.Constant:
		return t.compare(ops[1], right, left)
	case right.Kind == duck.Constant:
		return t.compare(ops[0], left, right)
	case left.Type != right.Type:
		return nil
	case isExactNumber(left.Type) ||
		isOne(left.Type, "FLOAT", "DOUBLE", textType, dateType, timestampType, instantType):
		return complete(ops[0], t.column(left), t.column(right))
	}
	return nil
}

func (t *table) compare(op expr.Op, x, constant *duck.Expression) *expr.Expr {
	if x.Kind == duck.Cast && x.Type == instantType {
		return t.compareLocal(op, x.Args[0], constant)
	}
	return complete(op, t.operand(x), literalOf(constant, x.Type))
}

// compareLocal translates the comparison of a date or local timestamp with an instant, as in ts > now() - INTERVAL 7
// DAY. The bound is a day wider, so that it holds in every time zone.
func (t *table) compareLocal(op expr.Op, x, constant *duck.Expression) *expr.Expr {
	column := t.column(x)
	instant, ok := timeOf(constant)
	if column == nil || !ok || !isOne(x.Type, dateType, timestampType, "TIMESTAMP_S", "TIMESTAMP_MS") {
		return nil
	}

	var bounds []*expr.Expr
	add := func(op expr.Op, days int) {
		bounds = append(
			bounds, expr.New(op, column, expr.Lit(expr.Timestamp, instant.AddDate(0, 0, days).Format(microsLayout))),
		)
	}
	if op == expr.Gt || op == expr.Ge || op == expr.Eq {
		add(expr.Gt, -1)
	}
	if op == expr.Lt || op == expr.Le || op == expr.Eq {
		add(expr.Lt, 1)
	}
	return expr.AllOf(bounds)
}

// operand translates a column, or a function of a column by which the nodes can prune. It returns nil for other
// expressions.
func (t *table) operand(e *duck.Expression) *expr.Expr {
	if x := yearPartOperand(e); x != nil && isOne(x.Type, dateType, timestampType, instantType) {
		return completeNamed(expr.Call, "pg_year_part", t.column(x))
	}
	if truncated := t.truncation(e); truncated != nil {
		return truncated
	}
	if len(e.Args) != 1 {
		return t.column(e)
	}

	x := e.Args[0]
	isTime := isOne(x.Type, dateType, timestampType, instantType)
	switch {
	case e.Kind == duck.Cast && isWidening(x.Type, e.Type):
		return t.column(x)
	case e.Kind == duck.Cast && isTime && e.Type == dateType:
		return completeNamed(expr.Cast, dateType, t.column(x))
	case e.Kind == duck.Call && isTime && isOne(e.Text, "year", "month"):
		return completeNamed(expr.Call, e.Text, t.column(x))
	}
	return nil
}

// yearPartOperand returns x if e is the expansion of the macro pg_year_part(x), and otherwise nil.
func yearPartOperand(e *duck.Expression) *duck.Expression {
	if e.Kind != duck.Case || len(e.Args) == 0 {
		return nil
	}
	call := e.Args[len(e.Args)-1]
	if call.Kind != duck.Call || call.Text != "_pg_date_part" {
		return nil
	}
	if field := call.Args[0]; field.Kind != duck.Constant || field.Text != "year" {
		return nil
	}
	return call.Args[1]
}

// isWidening reports whether a cast keeps each value, so that the nodes can compare without it.
func isWidening(from, to string) bool {
	width := slices.Index(signedTypes, from)
	return (width >= 0 && width < slices.Index(signedTypes, to)) ||
		(to == timestampType && isOne(from, dateType, "TIMESTAMP_S", "TIMESTAMP_MS"))
}

// column translates a column reference. It returns nil for other expressions and for columns that cannot be filtered.
func (t *table) column(e *duck.Expression) *expr.Expr {
	if e.Kind != duck.ColumnRef || !t.isFilterable(e.Column) {
		return nil
	}
	return t.valueOf(e.Column)
}

const (
	microsLayout = "2006-01-02 15:04:05.000000"
	nanosLayout  = "2006-01-02 15:04:05.999999999"
)

// literalOf translates a constant that has the type of the operand that it is compared with, or returns nil.
func literalOf(e *duck.Expression, typeName string) *expr.Expr {
	switch {
	case e.Kind != duck.Constant || e.Type != typeName:
		return nil
	case isExactNumber(typeName):
		return expr.Num(e.Text)
	case isOne(typeName, textType, "UUID", "FLOAT", "DOUBLE"): // a string takes the column's type
		return expr.Str(e.Text)
	case typeName == "BOOLEAN":
		return expr.Lit(expr.Bool, e.Text)
	}

	value, ok := timeOf(e)
	mayBeClamped := strings.HasSuffix(typeName, "_NS") && isDistantYear(value.Year())
	if !ok || mayBeClamped {
		return nil
	}
	switch typeName {
	case dateType:
		return expr.Lit(expr.Date, e.Text)
	case timestampType, "TIMESTAMP_S", "TIMESTAMP_MS":
		return expr.Lit(expr.Timestamp, value.Format(microsLayout))
	case instantType: // a TIMESTAMP literal would be in the session's time zone
		return literalAt(singleValue(arrow.FixedWidthTypes.Timestamp_us, value.UnixMicro()), 0)
	case "TIMESTAMP_NS": // a string has the column's precision, unlike a TIMESTAMP literal
		return expr.Str(value.Format(nanosLayout))
	case "TIMESTAMPTZ_NS":
		return expr.Str(value.Format(nanosLayout) + "Z")
	}
	return nil
}

// timeOf returns the value of a constant date or timestamp. It fails for infinity and for the years that are not
// between 1 and 9999, exclusive.
func timeOf(e *duck.Expression) (value time.Time, ok bool) {
	layout := nanosLayout
	if e.Type == dateType {
		layout = time.DateOnly
	}
	value, err := time.Parse(layout, strings.TrimSuffix(e.Text, "+00"))
	return value, err == nil && value.Year() > 1 && value.Year() < 9999
}

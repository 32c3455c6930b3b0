package pushdown

import (
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/internal/sql/bind"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// A reader's condition changes the order of a view's filters and joins, and so the rows on which each of them runs:
//
//	view     SELECT t.id, s.name FROM t JOIN s ON s.code = t.id WHERE s.name IN (SELECT name FROM allowed)
//	reader   WHERE name = 'x'      fails if a hidden row with that name has a code that is no number
//
// So a condition crosses a security barrier only if none of them can fail. That includes implicit casts, which is why
// this file knows the classes of types. Whatever it does not know may fail.

// valueClass groups the types between which no implicit cast fails.
type valueClass uint8

const (
	fallible   valueClass = iota // its computation may fail on some row
	otherValue                   // of a type without a class
	textValue
	numberValue
	timeValue
	boolValue
	constantValue // of an unknown type, and the same for all rows
	untypedValue  // NULL or a string literal, which takes the type of the other operand
)

func classOf(t arrow.DataType) valueClass {
	switch {
	case t == nil:
		return otherValue
	case t.ID() == arrow.STRING:
		return textValue
	case t.ID() == arrow.BOOL:
		return boolValue
	case arrow.IsInteger(t.ID()) || arrow.IsFloating(t.ID()) || arrow.IsDecimal(t.ID()):
		return numberValue
	case t.ID() == arrow.DATE32 || t.ID() == arrow.TIMESTAMP:
		return timeValue
	}
	return otherValue
}

// common returns the class to which two values are cast when they are compared or united.
func common(a, b valueClass) valueClass {
	a, b = min(a, b), max(a, b)
	switch {
	case b == untypedValue:
		return a
	case a == otherValue:
		return fallible
	case a == b, b == constantValue && a != textValue: // text is cast to the type of a constant
		return a
	}
	return fallible
}

// Clause implements bind.ClauseVisitor.
func (tr *columnTracer) Clause(part syntax.Node, s *storedScope) {
	if _, isReplaced := part.(*syntax.SelectItem); isReplaced { // its column counts as fallible
		return
	}
	x, isExpr := part.(syntax.Expr)
	if !isExpr {
		for child := range syntax.Children(part) {
			tr.Clause(child, s)
		}
		return
	}

	class := tr.classify(x, s)
	if s != nil && selectsRows(x, s) {
		tr.hasFilter = true

		// The columns below a filter or join are computed for the hidden rows too.
		tr.mayFail = tr.mayFail || slices.ContainsFunc(s.Columns, mayFail)
		if !isJoinKey(x, s) {
			class = common(class, boolValue)
		}
	}
	tr.mayFail = tr.mayFail || class == fallible
}

// selectsRows reports whether an expression is a filter, or part of a FROM clause.
func selectsRows(x syntax.Expr, s *storedScope) bool {
	return s.Select == nil || x == s.Select.Where || x == s.Select.Having || x == s.Select.Qualify
}

// isJoinKey reports whether an expression is a name in USING, which is compared and not itself a condition.
func isJoinKey(x syntax.Expr, s *storedScope) bool {
	_, isName := x.(*syntax.ColumnRef)
	return isName && s.Select == nil && x != s.On
}

// classify returns the class of an expression's values.
func (tr *columnTracer) classify(x syntax.Expr, s *storedScope) valueClass {
	switch x := syntax.Unparen(x).(type) {
	case *syntax.Literal:
		if x.Kind == syntax.StringLiteral || x.Kind == syntax.NullLiteral {
			return untypedValue
		}
	case *syntax.ColumnRef:
		return tr.classifyColumn(x, s)
	case *syntax.Call:
		return tr.classifyCall(x, s)
	case *syntax.Subquery:
		return tr.classifySubquery(x, s)
	case *syntax.Logical:
		return tr.compare(s, boolValue, x.Args...)
	case *syntax.Between:
		return tr.compare(s, untypedValue, x.X, x.Low, x.High)
	case *syntax.Unary:
		if x.Op == "NOT" {
			return tr.compare(s, boolValue, x.X)
		}
	case *syntax.Binary:
		if x.IsComparison() {
			return tr.compare(s, untypedValue, x.Left, x.Right)
		}
	case *syntax.Is:
		if x.Value == "NULL" {
			return tr.compare(s, untypedValue, x.X)
		}
		return tr.compare(s, boolValue, x.X)
	case *syntax.Like:
		if x.Escape == nil && readsNoColumn(x.Pattern) {
			return tr.compare(s, textValue, x.X)
		}
	case *syntax.In:
		if x.Query != nil {
			return tr.compare(s, firstClass(tr.Visit(x.Query, s)), x.X)
		}
		if x.Array == nil {
			return tr.compare(s, tr.classify(x.X, s), x.List...)
		}
	}
	if readsNoColumn(x) {
		return constantValue
	}
	return fallible
}

// compare returns boolValue if operands can be compared with each other and with a class, and otherwise fallible.
func (tr *columnTracer) compare(s *storedScope, with valueClass, operands ...syntax.Expr) valueClass {
	if tr.unite(s, with, operands) == fallible {
		return fallible
	}
	return boolValue
}

func (tr *columnTracer) unite(s *storedScope, class valueClass, operands []syntax.Expr) valueClass {
	for _, x := range operands {
		class = common(class, tr.classify(x, s))
	}
	return class
}

var (
	userKeywords = syntax.WordSet("current_user current_role session_user user")
	timeKeywords = syntax.WordSet("current_date current_timestamp localtimestamp")
)

// classifyColumn unites all columns that a name may mean, as those of USING are.
func (tr *columnTracer) classifyColumn(x *syntax.ColumnRef, s *storedScope) valueClass {
	if !tr.binder.SpendOn(s) {
		return fallible
	}
	candidates := s.Candidates(syntax.Names(x.Path)...)
	switch name := x.Path.Last().Folded(); {
	case len(candidates) > 0:
	case userKeywords[name]:
		return textValue
	case timeKeywords[name]:
		return timeValue
	default:
		return fallible
	}

	class := untypedValue
	for _, c := range candidates {
		class = common(class, c.class)
	}
	return class
}

// signature has the classes of a function's arguments and result. A result of untypedValue is that of the arguments.
type signature struct{ arguments, result valueClass }

// infallibleFunctions has the functions that views commonly filter and group by.
var infallibleFunctions = map[string]signature{
	"lower":          {textValue, textValue},
	"upper":          {textValue, textValue},
	"trim":           {textValue, textValue},
	"starts_with":    {textValue, boolValue},
	"current_user":   {textValue, textValue},
	"user_attribute": {textValue, textValue},
	"has_role":       {textValue, boolValue},
	"date_trunc":     {timeValue, timeValue},
	"count":          {untypedValue, numberValue},
	"sum":            {numberValue, numberValue},
	"avg":            {numberValue, numberValue},
	"min":            {untypedValue, untypedValue},
	"max":            {untypedValue, untypedValue},
	"coalesce":       {untypedValue, untypedValue},
}

func (tr *columnTracer) classifyCall(x *syntax.Call, s *storedScope) valueClass {
	name := x.Name.Last().Folded()
	if _, countsRows := firstArgument(x).(*syntax.Star); countsRows && name == "count" && x.Filter == nil {
		return numberValue
	}
	f, isKnown := infallibleFunctions[name]
	hasClauses := len(x.Name) > 1 || x.Receiver != nil || x.Filter != nil || x.Over != nil || x.OrderBy != nil
	switch {
	case isKnown && !hasClauses:
	case readsNoColumn(x):
		return constantValue
	default:
		return fallible
	}

	arguments := tr.unite(s, f.arguments, x.Args)
	if arguments == fallible || f.result == untypedValue {
		return arguments
	}
	return f.result
}

func (tr *columnTracer) classifySubquery(x *syntax.Subquery, s *storedScope) valueClass {
	switch x.Kind {
	case syntax.ExistsSubquery:
		tr.Visit(x.Query, s)
		return boolValue
	case syntax.ScalarSubquery: // a correlated one may have two rows for a hidden row, so it gets no outer names
		return firstClass(tr.Visit(x.Query, nil))
	}
	return fallible
}

func firstArgument(x *syntax.Call) syntax.Expr {
	if len(x.Args) == 0 {
		return nil
	}
	return x.Args[0]
}

func firstClass(result storedColumns) valueClass {
	if len(result) != 1 {
		return fallible
	}
	return result[0].Value.class
}

// readsNoColumn reports whether an expression has the same value for all rows. A qualified call may be a column's
// method.
func readsNoColumn(x syntax.Expr) bool {
	for n := range syntax.All[syntax.Node](x) {
		switch n := n.(type) {
		case *syntax.ColumnRef:
			if len(n.Path) > 1 || !timeKeywords[n.Path.Last().Folded()] {
				return false
			}
		case *syntax.Call:
			if len(n.Name) > 1 {
				return false
			}
		case *syntax.Query, *syntax.Star, *syntax.Opaque:
			return false
		}
	}
	return true
}

func mayFail(c bind.Column[storedColumn]) bool { return c.Value.class == fallible }

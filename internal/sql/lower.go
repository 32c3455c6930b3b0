package sql

import (
	"slices"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// lowerer translates a syntax tree into the queries and expressions of the engine, and never changes the tree. It must
// refuse each node and each field that it does not translate, so that the statement runs in DuckDB.
//
// It keeps its first error. After that each expression is NULL, so only the entry points check err.
type lowerer struct {
	values wire.Parameters
	zone   string // the session's time zone
	err    error

	generic    bool   // parameters are placeholders; see parseGeneric
	inParts    bool   // the lowerer belongs to Parts
	inWhere    bool   // a WHERE clause is being lowered
	inDistance bool   // lists of numbers are accepted; see vector.go
	subqueries bool   // scalar subqueries are accepted; see Subquery
	rule       string // "policy" or "mask" while its expression is lowered

	depth         int  // of the current expression
	repeated      int  // terms duplicated so far; see repeat
	readParameter bool // the result may depend on the value of a parameter

	paths   map[*expr.Expr][]string // the names of the columns that have a qualifier
	queries []*syntax.Query         // see Subquery
}

func newLowerer(values wire.Parameters) *lowerer {
	return &lowerer{values: values, paths: map[*expr.Expr][]string{}}
}

func null() *expr.Expr { return expr.Lit(expr.Null, "") }

// fail records the first error, and returns NULL in place of the expression.
func (l *lowerer) fail(err error) *expr.Expr {
	if l.err == nil {
		l.err = err
	}
	return null()
}

// errorAt returns an error that points at the first token of a node.
func (l *lowerer) errorAt(n syntax.Node, format string, args ...any) *fault.Error {
	if l.inParts { // nobody reads the excerpt, and a statement may have thousands of such parts
		return fault.Errorf(fault.InvalidArgument, format, args...)
	}
	return errorAtNode(n, format, args...)
}

// maxTree is the maximum depth of an expression tree.
const maxTree = 1000

func tooDeep() error {
	return fault.Errorf(fault.LimitExceeded, "expression is nested more than %d levels deep", maxTree).
		WithHint("write long lists of values as x IN (…)")
}

// expr lowers an expression, which must not be nil.
func (l *lowerer) expr(x syntax.Expr) *expr.Expr {
	if l.err != nil {
		return null()
	}
	if l.depth > maxTree {
		return l.fail(tooDeep())
	}

	l.depth++
	e := l.dispatch(x)
	l.depth--
	return e
}

func (l *lowerer) dispatch(x syntax.Expr) *expr.Expr {
	switch x := x.(type) {
	case *syntax.Literal:
		return l.literal(x)
	case *syntax.Param:
		return l.parameter(x)
	case *syntax.ColumnRef:
		return l.column(x)
	case *syntax.Default: // in a query, it can only be a name
		return expr.Col(x.Written())
	case *syntax.Paren:
		return l.expr(x.X)
	case *syntax.Unary:
		return l.unary(x)
	case *syntax.Binary:
		return l.binary(x)
	case *syntax.Logical:
		return expr.New(operators[x.Op], l.list(x.Args)...)
	case *syntax.Is:
		return l.is(x)
	case *syntax.Like:
		return negatedIf(x.Not, l.like(x))
	case *syntax.Between:
		return negatedIf(x.Not, l.between(x))
	case *syntax.In:
		return negatedIf(x.Not, l.in(x))
	case *syntax.Quantified:
		return l.quantified(x)
	case *syntax.Cast:
		return l.cast(x)
	case *syntax.Interval:
		return l.interval(x)
	case *syntax.Case:
		return l.caseExpr(x)
	case *syntax.Call:
		return l.call(x)
	case *syntax.Subquery:
		return l.subquery(x)
	case *syntax.Array:
		return l.vector(x)
	case *syntax.Subscript:
		return expr.New(expr.Subscript, l.expr(x.X), l.expr(x.Index))
	case *syntax.Field:
		if x.Name.Name != "" {
			return callOf("struct_extract", l.expr(x.X), expr.Str(x.Name.Name))
		}
	}
	return l.fail(Lacks(featureOf(x)))
}

func (l *lowerer) list(xs []syntax.Expr) (list []*expr.Expr) {
	list = slices.Grow(list, len(xs))
	for _, x := range xs {
		list = append(list, l.expr(x))
	}
	return list
}

// featureOf names the syntax of a node that the engine lacks.
func featureOf(n syntax.Node) string {
	switch n := n.(type) {
	case *syntax.Opaque:
		return string(n.Kind)
	case *syntax.Quantified:
		if n.All {
			return "ALL with a list or subquery"
		}
		return "ANY with a list or subquery"
	case *syntax.Array:
		return "a list literal"
	case *syntax.Row:
		return "a row of several values in brackets"
	case *syntax.Field:
		return "all fields of an expression"
	case *syntax.Star:
		return "* in an expression"
	case *syntax.Collate:
		return "COLLATE"
	case *syntax.Lambda:
		return "a lambda function"
	case *syntax.NamedArg:
		return "a named argument"
	case *syntax.GroupingSet:
		return n.Kind
	case *syntax.SetOp:
		return "UNION, EXCEPT or INTERSECT"
	case *syntax.Query:
		return "a query in parentheses"
	case *syntax.Pivot:
		return "PIVOT"
	case *syntax.DerivedTable, *syntax.ParenTable:
		return "a subquery in FROM"
	case *syntax.TableFunction:
		return "a table function"
	case *syntax.JoinedTable:
		return joinFeature
	}
	return "this syntax"
}

const joinFeature = "JOIN (more than one table in FROM)"

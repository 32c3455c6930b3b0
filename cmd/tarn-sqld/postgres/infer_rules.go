package postgres

import (
	"slices"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/postgres/value"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// typingRule says how one occurrence of a parameter gets its type. The zero value leaves it to DuckDB.
type typingRule struct {
	isFixed bool   // it needs no probe
	oid     uint32 // the fixed type; 0: this occurrence says nothing

	sibling syntax.Expr                           // an expression with the parameter's type; nil: DuckDB needs none
	derive  func(value.Parameter) value.Parameter // adjusts the probed type; it may be nil
}

// typeFor returns the parameter's type, given the result of its probe.
func (r typingRule) typeFor(probed arrow.DataType) value.Parameter {
	t := value.ComparedWith(probed)
	if r.derive == nil {
		return t
	}
	return r.derive(t)
}

// maxSiblingBytes limits the expressions that a probe repeats. In $1 + $2 + $3 + …, their size is quadratic.
const maxSiblingBytes = 1 << 20

// ruleFinder derives the rule of each parameter from the nodes around it. The outermost node takes precedence.
type ruleFinder struct {
	types        []value.Parameter
	rules        map[*syntax.Param]typingRule
	siblingBytes int
}

// typingRulesOf returns the rules for the parameters of a query that have no type yet.
func typingRulesOf(query *syntax.Query, types []value.Parameter) map[*syntax.Param]typingRule {
	f := &ruleFinder{types: types, rules: map[*syntax.Param]typingRule{}}
	for n := range syntax.All[syntax.Node](query) {
		f.visit(n)
	}
	return f.rules
}

func (f *ruleFinder) visit(n syntax.Node) {
	switch n := n.(type) {
	case *syntax.Cast:
		f.cast(n)
	case *syntax.Binary:
		f.binary(n)
	case *syntax.Quantified:
		f.quantified(n)
	case *syntax.Call:
		f.call(n)
	case *syntax.Array:
		f.array(n)
	case *syntax.Subscript:
		f.fix(value.Int4, n.Index)
	case *syntax.In:
		for _, item := range n.List {
			f.matchFields(item, n.X)
		}
	case *syntax.Values:
		for _, row := range n.Rows {
			f.matchFields(row, n.Rows[0])
		}
	case *syntax.Row:
		f.fix(0, n.Values...)
	case *syntax.Like:
		f.fix(0, n.X, n.Pattern, n.Escape)
	case *syntax.Is:
		f.fix(0, n.X)
	case *syntax.SelectItem:
		f.fix(0, n.X)
	}
}

// isTyped reports whether x is anything but NULL or a parameter without a type.
func (f *ruleFinder) isTyped(x syntax.Expr) bool {
	switch x := x.(type) {
	case *syntax.Param:
		return !isUntyped(f.types, x.Index)
	case *syntax.Literal:
		return x.Kind != syntax.NullLiteral
	}
	return true
}

// set records a rule, if x is a parameter that has neither a type nor a rule.
func (f *ruleFinder) set(x syntax.Expr, rule typingRule) {
	p, isParameter := x.(*syntax.Param)
	if _, hasRule := f.rules[p]; !isParameter || hasRule || f.isTyped(p) {
		return
	}
	switch {
	case rule.sibling == nil:
	case !f.isTyped(rule.sibling) || f.siblingBytes > maxSiblingBytes:
		rule = typingRule{isFixed: true}
	default:
		f.siblingBytes += len(syntax.Format(rule.sibling))
	}
	f.rules[p] = rule
}

func (f *ruleFinder) fix(oid uint32, operands ...syntax.Expr) {
	for _, x := range operands {
		f.set(x, typingRule{isFixed: true, oid: oid})
	}
}

func (f *ruleFinder) cast(c *syntax.Cast) {
	switch {
	case c.Type.Name == "oid" && len(c.Type.Bounds) > 0: // DuckDB's oid is a BIGINT
		f.fix(value.ArrayOf(value.OID), c.X)
	case strings.HasPrefix(c.Type.Name, "reg"): // an object's name, as in $1::regclass
		f.set(c.X, typingRule{derive: func(value.Parameter) value.Parameter {
			return value.Parameter{OID: value.Text}
		}})
	}
}

var (
	arithmeticOperators = syntax.WordSet("+ - * / % & |")
	textOperators       = syntax.WordSet("|| ~ ~* !~ !~* ~~ ~~* !~~ !~~* -> ->> ?")
	textArrayOperators  = syntax.WordSet("#> #>> ?| ?&") // their right operand is text[]
)

func (f *ruleFinder) binary(b *syntax.Binary) {
	addsInterval := (b.Op == "+" || b.Op == "-") && isIntervalLiteral(b.Right)
	switch {
	case b.Op == "AT TIME ZONE" || addsInterval:
		f.fix(value.TimestampTZ, b.Left)
		f.fix(0, b.Right)
	case textArrayOperators[b.Op]:
		f.fix(value.TextArray, b.Right)
	case textOperators[b.Op]:
		f.fix(0, b.Left, b.Right)
	case arithmeticOperators[b.Op]:
		f.set(b.Left, operandRule(b, b.Right))
		f.set(b.Right, operandRule(b, b.Left))
	default:
		f.matchFields(b.Left, b.Right)
		f.matchFields(b.Right, b.Left)
	}
}

// isIntervalLiteral reports whether x is INTERVAL '1 day', or a multiple of it.
func isIntervalLiteral(x syntax.Expr) bool {
	switch x := x.(type) {
	case *syntax.Interval:
		return true
	case *syntax.Cast:
		return x.Style == syntax.CastPrefix && x.Type.Name == "interval"
	case *syntax.Binary:
		return (x.Op == "*" || x.Op == "/") && isIntervalLiteral(x.Left)
	}
	return false
}

// operandRule gives an arithmetic operand the type of the other operand, as PostgreSQL does, except in date and time
// arithmetic.
func operandRule(b *syntax.Binary, other syntax.Expr) typingRule {
	return typingRule{sibling: other, derive: func(t value.Parameter) value.Parameter {
		hasClock := t.OID == value.Timestamp || t.OID == value.TimestampTZ || t.OID == value.Time
		switch {
		case t.OID == value.Interval && (b.Op == "*" || b.Op == "/"):
			t.OID = value.Float8
		case t.OID == value.Date && b.Op == "+":
			t.OID = value.Int4
		case hasClock && (b.Op == "+" || other == b.Left):
			t.OID = value.Interval
		}
		return t
	}}
}

func (f *ruleFinder) quantified(q *syntax.Quantified) {
	if textOperators[q.Op] || strings.HasSuffix(q.Op, "LIKE") {
		f.fix(0, q.X)
		f.fix(value.TextArray, q.Array)
		return
	}
	f.set(q.Array, typingRule{derive: func(element value.Parameter) value.Parameter {
		return value.Parameter{OID: value.ArrayOf(element.OID), Rounds: element.Rounds}
	}})
}

// signatures has the argument types of common functions that do not take only text.
var signatures = map[string][]uint32{
	"LEFT":                {0, value.Int4},
	"RIGHT":               {0, value.Int4},
	"LPAD":                {0, value.Int4},
	"RPAD":                {0, value.Int4},
	"REPEAT":              {0, value.Int4},
	"SUBSTR":              {0, value.Int4, value.Int4},
	"SUBSTRING":           {0, value.Int4, value.Int4},
	"SPLIT_PART":          {0, 0, value.Int4},
	"ROUND":               {value.Numeric, value.Int4},
	"TRUNC":               {value.Numeric, value.Int4},
	"POWER":               {value.Float8, value.Float8},
	"ABS":                 {value.Float8},
	"SQRT":                {value.Float8},
	"TO_TIMESTAMP":        {value.Float8},
	"DATE_TRUNC":          {0, value.TimestampTZ},
	"LAG":                 {0, value.Int4},
	"LEAD":                {0, value.Int4},
	"NTILE":               {value.Int4},
	"NTH_VALUE":           {0, value.Int4},
	"GENERATE_SERIES":     {value.Int8, value.Int8, value.Int8},
	"ENCODE":              {value.Bytea},
	"SHA256":              {value.Bytea},
	"DATE_BIN":            {value.Interval},
	"JSONB_SET":           {0, value.TextArray, 0, value.Bool},
	"REGEXP_SUBSTR":       {0, 0, value.Int4, value.Int4, 0, value.Int4},
	"WIDTH_BUCKET":        {value.Float8, value.Float8, value.Float8, value.Int4},
	"MAKE_DATE":           {value.Int4, value.Int4, value.Int4},
	"PG_JSONB_EXISTS_ANY": {0, value.TextArray},
	"PG_JSONB_EXISTS_ALL": {0, value.TextArray},
	"SET_CONFIG":          {0, 0, value.Bool},
	"FORMAT_TYPE":         {value.OID, value.Int4},
}

func (f *ruleFinder) call(c *syntax.Call) {
	name := strings.ToUpper(c.Name.Last().Name)
	if name == "COALESCE" || len(c.Keywords) > 0 {
		return
	}
	for i, oid := range signatures[name] {
		if i < len(c.Args) {
			f.fix(oid, c.Args[i])
		}
	}
	f.fix(0, c.Args...)
}

// array gives the elements of ARRAY[…] the type of the first one that has a type.
func (f *ruleFinder) array(a *syntax.Array) {
	first := max(slices.IndexFunc(a.Elements, f.isTyped), 0)
	for _, x := range a.Elements {
		f.set(x, typingRule{sibling: a.Elements[first]})
	}
}

// matchFields gives the fields of a row the types of another row's fields, as in (a, b) > ($1, $2). It ignores other
// expressions.
func (f *ruleFinder) matchFields(x, other syntax.Expr) {
	row, isRow := x.(*syntax.Row)
	model, hasModel := other.(*syntax.Row)
	if !isRow || !hasModel {
		return
	}
	for i := range min(len(row.Values), len(model.Values)) {
		f.set(row.Values[i], typingRule{sibling: model.Values[i]})
	}
}

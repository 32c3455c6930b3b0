package sql

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// nameOutputs sets the default names of the output columns of q, which was lowered from items. Plain columns are named
// by the node, as in the table's schema.
func (l *lowerer) nameOutputs(q *expr.Query, items []*syntax.SelectItem) {
	if expr.Check(q) != nil { // too large to be run
		return
	}

	for i, item := range q.Select {
		switch {
		case item.As != "" || item.Expr.Op == expr.Column:
		case l.paths[item.Expr] != nil: // a struct field
			q.Select[i].Name = item.Expr.Args[1].Lit.Text
		default:
			q.Select[i].Name = nameOf(items[i].X)
		}
	}
}

// nameOf returns DuckDB's name for an output column without an alias. The expression must have been lowered without an
// error.
//
//	count(*)                    count_star()
//	t.Qty * 7                   (t.Qty * 7)
//	extract(year FROM day)      date_part('YEAR', "day")
func nameOf(x syntax.Expr) string {
	switch x := syntax.Unparen(x).(type) {
	case *syntax.Literal:
		return literalName(x)
	case *syntax.ColumnRef:
		return qualifiedIdentifier(syntax.Names(x.Path))
	case *syntax.Default:
		return identifier(x.Written())
	case *syntax.Unary:
		return unaryName(x)
	case *syntax.Binary:
		return binaryName(x)
	case *syntax.Logical:
		return "(" + strings.Join(operandNames(x), " "+x.Op+" ") + ")"
	case *syntax.Is:
		return isTestName(x)
	case *syntax.Like:
		return likeName(x)
	case *syntax.Between:
		return negatedName(x.Not, "("+nameOf(x.X)+" BETWEEN "+nameOf(x.Low)+" AND "+nameOf(x.High)+")")
	case *syntax.In:
		return negatedName(x.Not, "("+nameOf(x.X)+" IN ("+join(x.List, nameOf)+"))")
	case *syntax.Cast:
		return castName(nameOf(x.X), typeSpelling(x.Type))
	case *syntax.Interval:
		return intervalName(x)
	case *syntax.Case:
		return caseName(x)
	case *syntax.Call:
		if x.Filter != nil {
			return callName(x) + " FILTER (WHERE " + nameOf(x.Filter) + ")"
		}
		return callName(x)
	case *syntax.Subscript:
		return nameOf(x.X) + "[" + nameOf(x.Index) + "]"
	case *syntax.Field:
		return "(" + nameOf(x.X) + ")." + identifier(x.Name.Name)
	case *syntax.Array:
		if x.Keyword {
			return "(ARRAY[" + join(x.Elements, nameOf) + "])"
		}
		return "list_value(" + join(x.Elements, nameOf) + ")"
	default:
		return syntax.Canonical(x)
	}
}

func infixName(left syntax.Expr, operator string, right syntax.Expr) string {
	return "(" + nameOf(left) + " " + operator + " " + nameOf(right) + ")"
}

func negatedName(not bool, name string) string {
	if not {
		return "(NOT " + name + ")"
	}
	return name
}

func castName(operand, to string) string { return "CAST(" + operand + " AS " + to + ")" }

func literalName(x *syntax.Literal) string {
	if x.Kind == syntax.HexLiteral {
		return "X'" + x.Value + "'"
	}
	value, _ := literalValue(x)
	return value.String()
}

func unaryName(x *syntax.Unary) string {
	if x.Op == "NOT" {
		return "(NOT " + nameOf(x.X) + ")"
	}
	if text, isNumber := numberText(x); isNumber {
		return text
	}
	return "(" + x.Op + "(" + nameOf(x.X) + "))"
}

func binaryName(x *syntax.Binary) string {
	if x.Op == "~" || x.Op == "!~" {
		return negatedName(x.Op == "!~", "regexp_matches("+nameOf(x.Left)+", "+nameOf(x.Right)+")")
	}
	operator := cmp.Or(string(operators[x.Op]), x.Op)
	return infixName(x.Left, upper(operator), x.Right)
}

// operandNames returns the names of x's operands. An AND inside an AND, or an OR inside an OR, is flattened.
func operandNames(x *syntax.Logical) (names []string) {
	for _, operand := range x.Args {
		if inner, ok := syntax.Unparen(operand).(*syntax.Logical); ok && inner.Op == x.Op {
			names = append(names, operandNames(inner)...)
		} else {
			names = append(names, nameOf(operand))
		}
	}
	return names
}

func isTestName(x *syntax.Is) string {
	operand := nameOf(x.X)
	switch {
	case testsNull(x) && x.Not:
		return "(" + operand + " IS NOT NULL)"
	case testsNull(x):
		return "(" + operand + " IS NULL)"
	case x.Not:
		return "(" + castName(operand, "BOOLEAN") + " IS DISTINCT FROM " + strings.ToLower(x.Value) + ")"
	}
	return "(" + castName(operand, "BOOLEAN") + " IS NOT DISTINCT FROM " + strings.ToLower(x.Value) + ")"
}

func likeName(x *syntax.Like) string {
	if x.Escape != nil {
		args := join([]syntax.Expr{x.X, x.Pattern, x.Escape}, nameOf)
		return negatedName(x.Not, strings.ToLower(x.Op)+"_escape("+args+")")
	}

	operator := "~~"
	if x.Op == "ILIKE" {
		operator += "*"
	}
	if x.Not {
		operator = "!" + operator
	}
	return infixName(x.X, operator, x.Pattern)
}

func intervalName(x *syntax.Interval) string {
	unit := unitOf(x)
	count := castName(nameOf(x.X), "DOUBLE")
	if countType := intervalCounts[unit]; countType != "DOUBLE" {
		count = castName("trunc("+count+")", countType)
	}
	return "to_" + unit + "s(" + count + ")"
}

func caseName(x *syntax.Case) string {
	var name strings.Builder
	name.WriteString("CASE ")
	for _, when := range x.Whens {
		condition := when.Condition
		if x.X != nil {
			condition = syntax.NewBinary(x.X, "=", condition)
		}
		name.WriteString(" WHEN (" + nameOf(condition) + ") THEN (" + nameOf(when.Result) + ")")
	}

	if x.Else == nil {
		return name.String() + " ELSE NULL END"
	}
	return name.String() + " ELSE " + nameOf(x.Else) + " END"
}

// callName returns the name of a call without its FILTER.
func callName(x *syntax.Call) string {
	name := functionName(x)
	switch {
	case takesStar(x):
		return "count_star()"
	case x.Distinct:
		return name + "(DISTINCT " + join(x.Args, nameOf) + ")"
	case x.WithinGroup != nil:
		key := x.WithinGroup[0]
		order := strings.TrimSpace(nameOf(key.X) + " " + key.Direction)
		return quantileName(x) + "(" + nameOf(x.Args[0]) + " ORDER BY " + order + ")"
	case name == "extract":
		return "date_part('" + datePartName(x.Args[0].(*syntax.Literal)) + "', " + nameOf(x.Args[1]) + ")"
	case name == "coalesce" || name == "ifnull":
		return "COALESCE(" + join(x.Args, nameOf) + ")"
	case name == "date":
		return castName(nameOf(x.Args[0]), "DATE")
	}
	return identifier(name) + "(" + join(x.Args, nameOf) + ")"
}

func datePartName(part *syntax.Literal) string {
	if part.Kind == syntax.WordLiteral && IsKeyword(part.Value) {
		return upper(part.Value)
	}
	return part.Value
}

// identifier quotes a name if DuckDB would.
func identifier(name string) string {
	if duckDBKeywords[upper(name)] {
		return syntax.QuoteName(name)
	}
	for i, r := range name {
		if letter := (r|0x20 >= 'a' && r|0x20 <= 'z') || r == '_'; !letter && (i == 0 || r < '0' || r > '9') {
			return syntax.QuoteName(name)
		}
	}
	return name
}

func qualifiedIdentifier(parts []string) string {
	quoted := make([]string, len(parts))
	for i, part := range parts {
		quoted[i] = identifier(part)
	}
	return strings.Join(quoted, ".")
}

// standardTypes maps the type names of DuckDB's grammar to their spelling in output names. Other type names stay as
// written.
var standardTypes = map[string]string{
	"INT": "INTEGER", "INTEGER": "INTEGER", "SMALLINT": "SMALLINT", "BIGINT": "BIGINT", "BOOLEAN": "BOOLEAN",
	"REAL": "FLOAT", "FLOAT": "FLOAT", "INTERVAL": "INTERVAL", "DECIMAL": "DECIMAL", "DEC": "DECIMAL",
	"NUMERIC": "DECIMAL", "VARCHAR": "VARCHAR", "CHAR": "VARCHAR", "CHARACTER": "VARCHAR", "NCHAR": "VARCHAR",
	"NATIONAL": "VARCHAR",
}

// typeSpelling returns the spelling of a type in an output name.
func typeSpelling(t *syntax.TypeName) string {
	name := firstToken(cmp.Or(t.Written(), t.Name)).Value() // in the case that was written
	parsed, err := schema.ParseType(syntax.Canonical(t))
	switch {
	case err != nil: // HUGEINT
		return name
	case t.Name == "time" || t.Name == "timestamp" || (upper(name) == "DOUBLE" && !isType(t, "double")):
		return schema.TypeText(parsed)
	case t.Name == "json": // a keyword
		return identifier(name)
	}

	name = cmp.Or(standardTypes[upper(name)], name)
	if n := schema.Dimensions(parsed); n > 0 {
		return fmt.Sprintf("%s[%d]", name, n)
	}
	if modifiers := slices.Collect(syntax.All[*syntax.Literal](t)); modifiers != nil {
		return name + "(" + join(modifiers, literalName) + ")"
	}
	return name
}

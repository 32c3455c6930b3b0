package sql

import (
	"fmt"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/schema"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// An output column without an alias is named as in DuckDB, after its expression:
//
//	count(*)                    count_star()
//	t.Qty * 7                   (t.Qty * 7)
//	extract(year FROM day)      date_part('YEAR', "day")
//
// The name depends on details of the syntax that an expr.Expr does not keep. The parser records them as spellings.

// spelling returns the name of an expression, given the names of its operands.
type spelling func(operands []string) string

// spell records the spelling of n: the names of its operands with commas, between a prefix and a suffix.
func (p *parser) spell(n node, prefix, suffix string) node {
	p.spellings[n.e] = func(operands []string) string { return prefix + strings.Join(operands, ", ") + suffix }
	return n
}

// operatorName returns the spelling of an operator.
func operatorName(operator string) spelling {
	return func(operands []string) string { return "(" + strings.Join(operands, " "+operator+" ") + ")" }
}

// nameOutputs sets the default names of q's output columns. Plain columns are named by the node, as in the table's
// schema.
func (p *parser) nameOutputs(q *expr.Query) {
	if expr.Check(q) != nil { // too large to be run
		return
	}
	for i, item := range q.Select {
		switch {
		case item.As != "" || item.Expr.Op == expr.Column:
		case p.paths[item.Expr] != nil: // a struct field
			q.Select[i].Name = item.Expr.Args[1].Lit.Text
		default:
			q.Select[i].Name = p.nameOf(item.Expr)
		}
	}
}

func (p *parser) nameOf(e *expr.Expr) string {
	args := p.operandNames(e)
	if spelled := p.spellings[e]; spelled != nil {
		return spelled(args)
	}

	switch e.Op {
	case expr.Column:
		return identifier(e.Name)
	case expr.Literal:
		return literalName(e)
	case expr.Neg:
		return "(-(" + args[0] + "))"
	case expr.Pos:
		return "(+(" + args[0] + "))"
	case expr.Not:
		return "(NOT " + args[0] + ")"
	case expr.IsNull:
		return "(" + args[0] + " IS NULL)"
	case expr.In:
		return "(" + args[0] + " IN (" + strings.Join(args[1:], ", ") + "))"
	case expr.Between:
		return "(" + args[0] + " BETWEEN " + args[1] + " AND " + args[2] + ")"
	case expr.Case:
		return caseName(args)
	}
	return operatorName(upper(string(e.Op)))(args)
}

// operandNames returns the names of e's operands. An AND inside an AND, or an OR inside an OR, is flattened.
func (p *parser) operandNames(e *expr.Expr) (names []string) {
	for _, a := range e.Args {
		if a.Op == e.Op && (e.Op == expr.And || e.Op == expr.Or) {
			names = append(names, p.operandNames(a)...)
		} else {
			names = append(names, p.nameOf(a))
		}
	}
	return names
}

func literalName(e *expr.Expr) string {
	if e.Name != "" { // a parameter
		return e.Name
	}
	return e.Lit.String()
}

func caseName(args []string) string {
	var name strings.Builder
	name.WriteString("CASE ")
	for ; len(args) > 1; args = args[2:] {
		name.WriteString(" WHEN (" + args[0] + ") THEN (" + args[1] + ")")
	}
	return name.String() + " ELSE " + args[0] + " END"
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

// typeSpelling returns the spelling of the type t, which was written as the given tokens.
func typeSpelling(tokens []token, t arrow.DataType) string {
	name := tokens[0].text
	if tokens[0].is("TIME") || tokens[0].is("TIMESTAMP") || (tokens[0].is("DOUBLE") && len(tokens) > 1) {
		return schema.TypeText(t)
	}
	if tokens[0].is("JSON") { // a keyword
		return identifier(name)
	}
	if standard, ok := standardTypes[upper(name)]; ok {
		name = standard
	}

	if n := schema.Dimensions(t); n > 0 {
		return fmt.Sprintf("%s[%d]", name, n)
	}

	var parameters []string
	for _, t := range tokens {
		if t.kind == number {
			parameters = append(parameters, t.text)
		}
	}
	if parameters == nil {
		return name
	}
	return name + "(" + strings.Join(parameters, ", ") + ")"
}

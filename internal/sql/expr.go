package sql

import (
	"strings"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
)

// The expression grammar, from lowest to highest precedence:
//
//	expr        x OR y                                XOR is refused
//	and         x AND y
//	not         NOT x
//	comparison  x = y, x IS NULL                      x = y = z is refused
//	predicate   x IN (…), x BETWEEN y AND z, x LIKE y
//	operation   x || y, x ->> y
//	sum         x + y
//	product     x * y
//	unary       -x, +x
//	cast        x::type
//	primary     literals, columns, calls, brackets

// node is a parsed expression with its tree height.
type node struct {
	e      *expr.Expr
	height int
}

// maxTree is the maximum depth of an expression tree.
const maxTree = 1000

// build returns an expression node that applies op to args.
func (p *parser) build(op expr.Op, args ...node) node {
	return p.wrap(&expr.Expr{Op: op}, args...)
}

// wrap attaches args as operands to expression e, and enforces the depth limit.
func (p *parser) wrap(e *expr.Expr, args ...node) node {
	n := node{e: e}
	for _, a := range args {
		e.Args = append(e.Args, a.e)
		n.height = max(n.height, 1+a.height)
	}
	if n.height > maxTree {
		p.tooDeep()
	}
	return n
}

func (p *parser) tooDeep() {
	p.fail(fault.Errorf(fault.LimitExceeded, "expression is nested more than %d levels deep", maxTree).
		WithHint("write long lists of values as x IN (…)"))
}

// deeper runs a recursive grammar rule and enforces the depth limit.
func (p *parser) deeper(rule func() node) node {
	p.depth++
	defer func() { p.depth-- }()
	if p.depth > maxTree {
		p.tooDeep()
		return p.nothing()
	}
	return rule()
}

// nothing returns a NULL literal, as a placeholder expression after a parse error.
func (p *parser) nothing() node { return node{e: expr.Lit(expr.Null, "")} }

func (p *parser) expr() node { return p.deeper(p.or) }

func (p *parser) or() node { return p.chain(expr.Or, p.and, "OR") }

func (p *parser) and() node { return p.chain(expr.And, p.not, "AND") }

// chain parses a AND b AND c as one node. Operands in brackets stay separate.
func (p *parser) chain(op expr.Op, rule func() node, keyword string) node {
	first := rule()
	list := []node{first}
	for p.accept(keyword) {
		list = append(list, rule())
	}
	if p.sees("XOR") {
		p.refuseOperator()
	}
	if len(list) == 1 {
		return first
	}
	return p.build(op, list...)
}

func (p *parser) not() node {
	if p.accept("NOT") {
		return p.build(expr.Not, p.deeper(p.not))
	}
	return p.comparison()
}

var comparisons = map[string]expr.Op{
	"=":  expr.Eq,
	"==": expr.Eq,
	"!=": expr.Ne,
	"<>": expr.Ne,
	"<":  expr.Lt,
	"<=": expr.Le,
	">":  expr.Gt,
	">=": expr.Ge,
}

func (p *parser) comparison() node {
	left := p.predicate()
	for {
		op := comparisons[p.at(0).text]
		switch {
		case p.at(0).kind == punct && op != "":
			p.next()
			p.refuseQuantifier()
			left = p.build(op, left, p.predicate())
			if next := p.at(0); next.kind == punct && comparisons[next.text] != "" {
				p.fail(errorAt(p.text, next.start, next.end, "comparisons cannot be chained").
					WithHint("combine them with AND, or use parentheses"))
			}
		case p.sees("IS"):
			left = p.is(left)
		case p.sees("<=>"):
			p.refuseOperator()
		default:
			return left
		}
	}
}

// refuseQuantifier refuses x > ANY (…).
func (p *parser) refuseQuantifier() {
	if (p.sees("ANY") || p.sees("SOME") || p.sees("ALL")) && p.at(1).is("(") {
		p.fail(Lacks(upper(p.at(0).text) + " with a list or subquery"))
	}
}

func (p *parser) is(left node) node {
	p.next()
	not := p.accept("NOT")
	switch {
	case p.accept("NULL") || p.accept("UNKNOWN"):
		if not {
			isNull := p.spell(p.build(expr.IsNull, left), "", "")
			return p.spell(p.build(expr.Not, isNull), "(", " IS NOT NULL)")
		}
		return p.build(expr.IsNull, left)
	case p.sees("TRUE") || p.sees("FALSE"):
		return p.notDistinct(not, p.castAs(left, "BOOLEAN", "BOOLEAN"), p.primary())
	case p.accept("DISTINCT", "FROM"):
		right := p.predicate()
		if t := p.at(0); t.kind == punct && comparisons[t.text] != "" { // it would belong to the right operand
			p.fail(Lacks("a comparison after IS DISTINCT FROM").WithHint("use parentheses"))
		}
		return p.notDistinct(!not, left, right)
	default:
		p.syntaxError()
	}
	return left
}

// notDistinct returns x IS NOT DISTINCT FROM y, or its negation.
func (p *parser) notDistinct(negated bool, x, y node) node {
	n := p.build(expr.NotDistinct, x, y)
	if !negated {
		return n
	}
	p.spellings[n.e] = operatorName("IS DISTINCT FROM")
	return p.spell(p.build(expr.Not, n), "", "")
}

func (p *parser) negated(not bool, n node) node {
	if not {
		return p.build(expr.Not, n)
	}
	return n
}

func (p *parser) predicate() node {
	left := p.operation()
	not := p.sees("NOT") &&
		(p.at(1).is("IN") || p.at(1).is("BETWEEN") || p.at(1).is("LIKE") || p.at(1).is("ILIKE") ||
			p.at(1).is("REGEXP") || p.at(1).is("RLIKE"))
	if not {
		p.next()
	}
	switch {
	case p.accept("IN"):
		return p.negated(not, p.inList(left))
	case p.accept("BETWEEN"):
		low := p.operation()
		p.expect("AND")
		return p.negated(not, p.build(expr.Between, left, low, p.operation()))
	case p.accept("LIKE"):
		return p.like(expr.Like, not, left)
	case p.accept("ILIKE"):
		return p.like(expr.ILike, not, left)
	case p.sees("~") || p.sees("!~"):
		not = p.next().is("!~")
		return p.negated(not, p.function("regexp_matches", []node{left, p.operation()}))
	case p.sees("REGEXP") || p.sees("RLIKE"):
		p.fail(Lacks("REGEXP"))
	}
	return left
}

func (p *parser) inList(left node) node {
	if p.at(0).kind == parameter {
		return p.inParameter(left)
	}
	p.expect("(")
	if p.sees("SELECT") {
		p.fail(Lacks("a subquery"))
	}
	list := append([]node{left}, p.list()...)
	p.expect(")")
	return p.build(expr.In, list...)
}

// list reads comma-separated expressions.
func (p *parser) list() []node {
	list := []node{p.expr()}
	for p.accept(",") {
		list = append(list, p.expr())
	}
	return list
}

var (
	sums     = map[string]expr.Op{"+": expr.Add, "-": expr.Sub}
	products = map[string]expr.Op{"*": expr.Mul, "/": expr.Div, "//": expr.IntDiv, "%": expr.Mod}
)

// operation reads the operators || and ->>, which have equal precedence.
func (p *parser) operation() node {
	left := p.sum()
	for {
		switch {
		case p.accept("||"):
			left = p.build(expr.Concat, left, p.sum())
		case p.accept("->>"):
			left = p.wrap(&expr.Expr{Op: expr.Call, Name: "json_extract_string"}, left, p.sum())
			p.spellings[left.e] = operatorName("->>")
		default:
			return left
		}
	}
}

func (p *parser) sum() node {
	return p.arithmetic(p.product, sums)
}

func (p *parser) product() node {
	return p.arithmetic(p.unary, products)
}

// arithmetic reads operands joined by operators of equal precedence.
func (p *parser) arithmetic(rule func() node, ops map[string]expr.Op) node {
	left := rule()
	for {
		t := p.at(0)
		op := ops[t.text]
		if op == "" || t.kind != punct {
			break
		}
		p.next()
		left = p.build(op, left, rule())
	}
	if t := p.at(0); (t.kind == punct && refusedOperators[t.text]) || t.is("DIV") {
		p.refuseOperator()
	}
	return left
}

// refusedOperators are operators of other SQL dialects that this parser rejects.
var refusedOperators = map[string]bool{"|": true, "&": true, "^": true, "<<": true, ">>": true, "->": true, ":=": true}

func (p *parser) refuseOperator() {
	name := upper(p.at(0).text)
	switch name {
	case "DIV":
		p.fail(Lacks(name).WithHint("write a // b"))
	case "<=>":
		p.fail(Lacks(name).WithHint("write a IS NOT DISTINCT FROM b"))
	default:
		p.fail(Lacks("the operator " + name))
	}
}

func (p *parser) unary() node {
	switch {
	case p.accept("-"):
		arg := p.deeper(p.unary)
		if arg.e.Op == expr.Literal && arg.e.Lit.Kind == expr.Number {
			return node{e: expr.Num(negative(arg.e.Lit.Text))}
		}
		return p.build(expr.Neg, arg)
	case p.accept("+"):
		return p.build(expr.Pos, p.deeper(p.unary))
	case p.sees("~"):
		p.refuseOperator()
	}
	return p.cast()
}

func negative(number string) string {
	if positive, ok := strings.CutPrefix(number, "-"); ok {
		return positive
	}
	return "-" + number
}

// cast reads an operand and the types that follow it: x::a::b.
func (p *parser) cast() node {
	n := p.primary()
	for p.sees("::") {
		colons := p.next()
		if !p.at(0).isName() {
			p.fail(errorAt(p.text, colons.start, colons.end,
				`"::" must follow a column, literal, call or parenthesized expression and be followed by a type`))
			return n
		}
		n = p.castTo(n)
	}
	return n
}

// castTo reads a type and casts n to it.
func (p *parser) castTo(n node) node {
	name, spelled := p.castType()
	return p.castAs(n, name, spelled)
}

// castAs casts n to a type, given by its canonical name and its spelling in output names.
func (p *parser) castAs(n node, name, spelled string) node {
	return p.spell(p.wrap(&expr.Expr{Op: expr.Cast, Name: name}, n), "CAST(", " AS "+spelled+")")
}

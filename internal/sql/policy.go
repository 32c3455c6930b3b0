package sql

import (
	"errors"
	"strings"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
)

// policy parses
//
//	CREATE POLICY name ON table [AS {PERMISSIVE | RESTRICTIVE}] [FOR command] [TO roles] [USING (…)] [WITH CHECK (…)]
//	ALTER POLICY name ON table [TO roles] [USING (…)] [WITH CHECK (…)]
//	DROP POLICY [IF EXISTS] name ON table
func (p rightsParser) policy() *wire.AlterRules {
	verb := upper(p.next().text)
	p.next()
	r := &wire.AlterRules{IfExists: verb == "DROP" && p.accept("IF", "EXISTS")}
	policy := &wire.Policy{Name: p.foldedName()}
	p.expect("ON")
	r.Name = p.tableName()
	if p.sees("RENAME") {
		p.refuseWord("in one transaction: DROP POLICY, and CREATE POLICY")
	}

	switch verb {
	case "DROP":
		r.DropPolicy = policy.Name
		_ = p.accept("CASCADE") || p.accept("RESTRICT") // nothing depends on a policy
		return r
	case "CREATE":
		r.CreatePolicy = policy
		p.policyKind(policy)
	default:
		r.AlterPolicy = policy
	}
	if p.accept("TO") {
		policy.Roles = p.foldedNames()
	}
	if p.accept("USING") {
		policy.Using = p.policyCondition()
	}
	if p.accept("WITH", "CHECK") {
		policy.Check = p.policyCondition()
	}
	return r
}

// policyKind parses [AS {PERMISSIVE | RESTRICTIVE}] [FOR command], and sets the defaults of a new policy.
func (p rightsParser) policyKind(policy *wire.Policy) {
	policy.Roles = []string{wire.Public}
	policy.Commands = wire.PolicyCommands
	policy.Restrictive = !p.accept("AS", "PERMISSIVE") && p.accept("AS", "RESTRICTIVE")
	if p.accept("FOR") && !p.accept("ALL") {
		policy.Commands = p.privilege()
	}
	if policy.Commands&^wire.PolicyCommands != 0 {
		p.fail(fault.Errorf(fault.InvalidArgument, "a policy is for ALL, %s", wire.PolicyCommands))
	}
}

func (p rightsParser) policyCondition() *expr.Expr {
	p.expect("(")
	e := p.ruleExpr("policy")
	p.expect(")")
	return e
}

// createMask parses CREATE [OR REPLACE] MASK name ON TAG tag USING expression [EXCEPT roles].
func (p rightsParser) createMask() *wire.CreateMask {
	p.next()
	c := &wire.CreateMask{Replace: p.accept("OR", "REPLACE")}
	p.next()
	c.Name = p.foldedName()
	p.expect("ON")
	p.expect("TAG")
	c.Tag = p.foldedName()
	p.expect("USING")
	c.Using = p.ruleExpr("mask")
	if p.accept("EXCEPT") {
		c.Except = p.foldedNames()
	}

	expr.Walk(c.Using, func(e *expr.Expr) bool {
		if e.Op == expr.Column && !strings.EqualFold(e.Name, wire.MaskedValue) {
			p.fail(fault.Errorf(fault.ColumnNotFound, "a mask cannot read %s: it has only the column %s",
				e, wire.MaskedValue))
		}
		return true
	})
	return c
}

// ruleExpr parses the expression of a policy or mask, which the node's engine must be able to evaluate.
func (p rightsParser) ruleExpr(kind string) *expr.Expr {
	if p.err != nil {
		return expr.Lit(expr.Null, "")
	}
	p.rule = kind
	start := p.pos
	e := p.expr().e
	p.refuseAggregate(e, "in a "+kind)
	for _, t := range p.in[start:p.pos] {
		if t.is("SELECT") && p.err != nil {
			p.err = Lacks("a subquery")
		}
	}
	if feature, ok := errors.AsType[Feature](p.err); ok {
		p.err = fault.Errorf(fault.Unsupported, "%s is not allowed in a %s", string(feature), kind).
			WithHint("use comparisons, CASE, the functions of the node's engine, current_user, " +
				"user_attribute('name') and pg_has_role('role', 'member')")
	}
	return e
}

// seesRuleFunction reports whether the next token starts a function that only policies and masks have.
func (p *parser) seesRuleFunction() bool {
	isCall := p.at(1).is("(") &&
		(p.sees(wire.UserAttribute) || p.sees(wire.HasRole) || (p.rule == "mask" && p.sees(wire.KeyedHash)))
	return p.rule != "" && (isCall || p.sees("CURRENT_USER") || p.sees("SESSION_USER") || p.sees("CURRENT_ROLE"))
}

// ruleFunction parses current_user, user_attribute('name'), pg_has_role([current_user,] 'role', 'member') or
// keyed_hash(text).
func (p *parser) ruleFunction() node {
	call := &expr.Expr{Op: expr.Call, Name: strings.ToLower(p.next().text)}
	if !p.accept("(") {
		call.Name = wire.CurrentUser
		return node{e: call}
	}

	texts := ddlParser{p}
	switch call.Name {
	case wire.KeyedHash:
		call.Args = []*expr.Expr{p.expr().e}
	case wire.UserAttribute:
		call.Args = []*expr.Expr{expr.Str(texts.stringLiteral())}
	case wire.HasRole:
		p.accept("CURRENT_USER", ",")
		call.Args = []*expr.Expr{expr.Str(texts.stringLiteral())}
		p.expect(",")
		if how := upper(texts.stringLiteral()); how != "MEMBER" && how != "USAGE" {
			p.fail(unsupported("this privilege of pg_has_role").WithHint("pg_has_role('role', 'member')"))
		}
	}
	p.expect(")")
	return node{e: call}
}

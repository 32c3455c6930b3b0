package sql

import (
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/ident"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/objdef"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

func (d *definitionLowerer) policy(x *syntax.Policy) *objdef.AlterRules {
	r := &objdef.AlterRules{Name: d.tableName(x.Table)}
	policy := &wire.Policy{Name: x.Name.Folded(), Restrictive: x.Restrictive}
	if x.IsNew {
		r.CreatePolicy = policy
		policy.Roles = []string{wire.Public}
		policy.Commands = d.policyCommands(x.Command)
	} else {
		r.AlterPolicy = policy
	}

	if x.Roles != nil {
		policy.Roles = foldedNames(x.Roles)
	}
	policy.Using = d.ruleExpr(x.Using, "policy", r.Name)
	policy.Check = d.ruleExpr(x.Check, "policy", r.Name)
	return r
}

func (d *definitionLowerer) policyCommands(command syntax.Ident) wire.Privileges {
	if command.Name == "" {
		return wire.PolicyCommands
	}
	commands := d.privilege(command)
	if commands&^wire.PolicyCommands != 0 {
		d.failAt(command.Span, fault.Errorf(fault.InvalidArgument, "a policy is for ALL, %s", wire.PolicyCommands))
	}
	return commands
}

func (d *definitionLowerer) createMask(x *syntax.CreateMask) *objdef.CreateMask {
	c := &objdef.CreateMask{Replace: x.Replace}
	c.Name = x.Name.Folded()
	c.Tag = x.Tag.Folded()
	c.Except = foldedNames(x.Except)
	c.Using = d.ruleExpr(x.Using, "mask", "" /* table */)
	if c.Using == nil {
		return c
	}

	expr.Walk(c.Using, func(e *expr.Expr) bool {
		if e.Op == expr.Column && !ident.Equal(e.Name, wire.MaskedValue) {
			d.failAt(x.Using.Pos(), fault.Errorf(fault.ColumnNotFound,
				"a mask cannot read %s: it has only the column %s", e, wire.MaskedValue))
		}
		return true
	})
	return c
}

// ruleExpr lowers the expression of a policy or mask, which the node's engine must be able to evaluate. As in a query,
// a qualifier other than the table is a struct column. x may be nil.
func (d *definitionLowerer) ruleExpr(x syntax.Expr, kind, table string) (e *expr.Expr) {
	d.lowerRule(kind, x, func(l *lowerer) {
		if syntax.Has[*syntax.Query](x) {
			l.fail(Lacks("a subquery"))
		}
		l.rule = kind
		e = l.expr(x)
		l.refuseAggregate(e, "in a "+kind)
		_, alias := wire.SplitName(table)
		l.resolveQualifiers(nil, table, alias)
	})
	return e
}

func isCurrentUser(x syntax.Expr) bool {
	name := bareWord(x)
	return name == "current_user" || name == "session_user" || name == "current_role"
}

// isRuleFunction reports whether a function exists only in the policy or mask that is being lowered.
func (l *lowerer) isRuleFunction(name string) bool {
	if name == wire.KeyedHash {
		return l.rule == "mask"
	}
	return l.rule != "" && (name == wire.CurrentUser || name == wire.UserAttribute || name == wire.HasRole)
}

// ruleFunction lowers current_user(), user_attribute('name'), pg_has_role([current_user,] 'role', 'member') or
// keyed_hash(text).
func (l *lowerer) ruleFunction(x *syntax.Call) *expr.Expr {
	name := functionName(x)
	args := x.Args
	if name == wire.HasRole && len(args) > 0 && isCurrentUser(args[0]) {
		args = args[1:]
	}

	switch {
	case name == wire.CurrentUser && len(args) == 0:
		return callOf(name)
	case name == wire.KeyedHash && len(args) == 1:
		return callOf(name, l.expr(args[0]))
	case name == wire.UserAttribute && len(args) == 1:
		return callOf(name, l.stringLiteral(args[0]))
	case name == wire.HasRole && len(args) == 2:
		role := l.stringLiteral(args[0])
		if how := upper(l.stringLiteral(args[1]).Lit.Text); how != "MEMBER" && how != "USAGE" {
			l.fail(unsupported("this privilege of pg_has_role").WithHint("pg_has_role('role', 'member')"))
		}
		return callOf(name, role)
	}
	return l.fail(wrongArity(name, len(x.Args)))
}

// stringLiteral lowers an argument that must be a string literal.
func (l *lowerer) stringLiteral(x syntax.Expr) *expr.Expr {
	literal, isLiteral := x.(*syntax.Literal)
	if !isLiteral || literal.Kind != syntax.StringLiteral {
		return l.fail(unexpected(x))
	}
	return l.literal(literal)
}

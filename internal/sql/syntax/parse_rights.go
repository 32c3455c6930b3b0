package syntax

import "slices"

// roleName parses the name of a role, policy, tag or mask, which may be any keyword.
func (p *utilityParser) roleName() Ident {
	if p.seesAny("CURRENT_USER", "CURRENT_ROLE", "SESSION_USER") {
		p.refuseWord("name the role")
	}
	if !p.isLabel(0) {
		p.unexpected()
	}
	return p.label()
}

func (p *utilityParser) roleNames() []Ident { return strictList(p, p.roleName) }

func (p *utilityParser) schemaList() []Path {
	return strictList(p, func() Path { return Path{p.name()} })
}

func (p *utilityParser) grant() Definition {
	g := &Grant{Revoke: p.verb == "REVOKE"}
	if p.key(1) == "OPTION" {
		p.refuseGrantOption()
	}
	if !slices.ContainsFunc(p.tokens[p.pos:], func(t Token) bool { return t.Is("ON") }) {
		return &GrantRoles{Revoke: g.Revoke, Roles: p.roleNames(), Members: p.grantees(g)}
	}

	g.Privileges = strictList(p, p.privilege)
	p.expect("ON")
	g.On, g.Objects = p.grantTarget()
	g.Roles = p.grantees(g)
	return g
}

func (p *utilityParser) refuseGrantOption() {
	p.unsupported("a GRANT or ADMIN OPTION",
		"members of the owner's role may grant privileges: ALTER TABLE t OWNER TO role")
}

// grantees parses TO roles, or FROM roles. Only owners grant privileges, so CASCADE and RESTRICT both hold.
func (p *utilityParser) grantees(g *Grant) []Ident {
	if g.Revoke {
		p.expect("FROM")
	} else {
		p.expect("TO")
	}
	roles := p.roleNames()
	if p.sees("WITH") {
		p.refuseGrantOption()
	}
	if g.Revoke {
		p.cascade()
	}
	return roles
}

func (p *utilityParser) privilege() Privilege {
	privilege := Privilege{Name: p.privilegeName()}
	if privilege.Name.Is("all") {
		p.accept("PRIVILEGES")
	}
	if p.sees("(") {
		privilege.Columns = p.names()
	}
	return privilege
}

func (p *utilityParser) privilegeName() Ident {
	if p.token(0).Kind != Word {
		p.unexpected()
	}
	return p.label()
}

func (p *utilityParser) grantTarget() (GrantTarget, []Path) {
	hasKind := p.isLabel(1) && p.key(1) != "TO" && p.key(1) != "FROM"
	switch {
	case hasKind && p.accept("SCHEMA"):
		return OnSchemas, p.schemaList()
	case p.accept("ALL", "TABLES", "IN", "SCHEMA"):
		return OnAllTables, p.schemaList()
	case p.accept("ALL", "SEQUENCES", "IN", "SCHEMA"):
		return OnAllSequences, p.schemaList()
	case p.accept("FUTURE", "TABLES", "IN", "SCHEMA"):
		return OnFutureTables, p.schemaList()
	case hasKind && p.accept("SEQUENCE"):
		return OnSequences, p.tableList()
	case p.sees("ALL") || (hasKind && p.acceptAny("TABLE", "VIEW") == ""):
		p.refuseWord("privileges are on tables, views, sequences and schemas, and on {ALL | FUTURE} TABLES IN SCHEMA")
	}
	return OnTables, p.tableList()
}

// defaultPrivileges parses [FOR ROLE roles] [IN SCHEMA schemas] {GRANT | REVOKE} … ON TABLES ….
func (p *utilityParser) defaultPrivileges() *Grant {
	g := &Grant{On: OnDefault}
	for !p.ended() && !p.seesAny("GRANT", "REVOKE") {
		switch {
		case g.Creators == nil && (p.accept("FOR", "ROLE") || p.accept("FOR", "USER")):
			g.Creators = p.roleNames()
		case g.Objects == nil && p.accept("IN", "SCHEMA"):
			g.Objects = p.schemaList()
		default:
			p.unexpected()
		}
	}

	g.Revoke = p.expectAny("GRANT", "REVOKE") == "REVOKE"
	g.Privileges = strictList(p, p.privilege)
	p.expect("ON")
	if !p.accept("TABLES") {
		p.refuseOther("default privileges are on TABLES, which include views")
	}
	g.Roles = p.grantees(g)
	return g
}

// alterRules parses a change of a relation's access rules. For other actions it returns nil and consumes nothing.
func (p *utilityParser) alterRules(a *Alter) *AlterRules {
	r := &AlterRules{IfExists: a.IfExists, Name: a.Name}
	switch {
	case p.accept("OWNER", "TO"):
		r.Owner = p.roleName()
	case p.accept("ENABLE", "ROW", "LEVEL", "SECURITY"):
		r.RowSecurity = new(true)
	case p.accept("DISABLE", "ROW", "LEVEL", "SECURITY"):
		r.RowSecurity = new(false)
	case p.sees("FORCE", "ROW"):
		p.refuseWord("owners always bypass policies; choose another owner: ALTER TABLE t OWNER TO admin")
	case p.seesColumnTags():
		p.next()
		p.accept("COLUMN")
		r.Column = p.alteredName()
		p.columnNode(r.Column, func() {
			r.Unset = p.next().Is("UNSET")
			p.expect("TAG")
			r.Tags = p.roleNames()
		})
	default:
		return nil
	}
	return r
}

// seesOnlyBeforeRules reports whether ONLY, a name and the first word of alterRules come next.
func (p *utilityParser) seesOnlyBeforeRules() bool {
	n := 2
	if p.key(n) == "." {
		n += 2
	}
	return p.sees("ONLY") && slices.Contains([]string{"OWNER", "ENABLE", "DISABLE", "FORCE", "ALTER"}, p.key(n))
}

// seesColumnTags reports whether ALTER [COLUMN] name {SET | UNSET} TAG comes next.
func (p *utilityParser) seesColumnTags() bool {
	n := 2
	if p.key(1) == "COLUMN" {
		n++
	}
	return p.sees("ALTER") && (p.key(n) == "SET" || p.key(n) == "UNSET") && p.key(n+1) == "TAG"
}

func (p *utilityParser) createRole() *CreateRole {
	c := &CreateRole{Login: p.object == "USER", IfNotExists: p.ifNotExists(), Name: p.roleName()}
	p.accept("WITH")
	for !p.atEnd() {
		switch {
		case p.accept("IN", "ROLE"):
			c.MemberOf = append(c.MemberOf, p.roleNames()...)
		case c.Attributes == nil && p.accept("ATTRIBUTES"):
			c.Attributes = p.attributes()
		default:
			p.roleOption(&c.Login)
		}
	}
	return c
}

// roleOption parses LOGIN, NOLOGIN, or an option of PostgreSQL that always holds.
func (p *utilityParser) roleOption(login *bool) {
	switch word := p.upperText(); word {
	case "LOGIN", "NOLOGIN":
		*login = word == "LOGIN"
	case "INHERIT", "NOSUPERUSER", "NOCREATEDB", "NOCREATEROLE", "NOREPLICATION", "NOBYPASSRLS":
	case "PASSWORD", "ENCRYPTED", "IDENTIFIED":
		p.refuse(Unsupported, "users have no passwords", "a token is the password: tarn token create NAME --role USER")
	case "SUPERUSER", "CREATEROLE":
		p.refuseWord("members of the role admin have all privileges, and manage roles")
	case "BYPASSRLS":
		p.refuseWord("CREATE POLICY everything ON table TO role USING (true)")
	case "CONNECTION":
		p.unsupported("CONNECTION LIMIT", "ALTER ROLE name SET max_concurrent_queries = 4")
	case "VALID":
		p.unsupported("VALID UNTIL", "tokens expire instead: tarn token create --help")
	default:
		p.refuseOther("roles have the options LOGIN, NOLOGIN, IN ROLE and ATTRIBUTES")
	}
	p.next()
}

// attributes parses (name = 'value', …).
func (p *utilityParser) attributes() map[string]string {
	all := map[string]string{}
	p.eachInParens(func() {
		name := p.roleName().Folded()
		p.expect("=")
		all[name] = p.text().Text
	})
	return all
}

func (p *utilityParser) alterRole() *AlterRole {
	c := &AlterRole{Name: p.roleName()}
	switch {
	case p.accept("SET", "ATTRIBUTES"):
		c.SetAttributes = p.attributes()
	case p.accept("RESET", "ATTRIBUTES", "("):
		c.ResetAttributes = p.roleNames()
		p.expect(")")
	case p.seesAny("SET", "RESET"):
		c.Limit = p.limit(p.acceptAny("SET", "RESET"))
	default:
		p.accept("WITH")
		if !p.seesAny("LOGIN", "NOLOGIN") {
			p.roleOption(new(bool))
			p.unsupported("this option of ALTER ROLE", "ALTER ROLE supports LOGIN, NOLOGIN, SET and RESET")
		}
		c.Login = new(p.next().Is("LOGIN"))
	}
	return c
}

// policy parses CREATE POLICY and ALTER POLICY. Their conditions, like the expression of a mask, stay verbatim in the
// tree, because they have Tarn's dialect on every port.
func (p *utilityParser) policy() *Policy {
	c := &Policy{IsNew: p.verb == "CREATE", Name: p.roleName(), Table: p.policyTable()}
	if c.IsNew {
		c.Restrictive = !p.accept("AS", "PERMISSIVE") && p.accept("AS", "RESTRICTIVE")
		if p.accept("FOR") && !p.accept("ALL") {
			c.Command = p.privilegeName()
		}
	}
	if p.accept("TO") {
		c.Roles = p.roleNames()
	}
	if p.accept("USING") {
		c.Using = p.policyCondition()
	}
	if p.accept("WITH", "CHECK") {
		c.Check = p.policyCondition()
	}
	return c
}

func (p *utilityParser) policyCondition() Expr {
	p.expect("(")
	x := p.ruleExpr("policy")
	p.expect(")")
	return x
}

// policyTable parses ON table.
func (p *utilityParser) policyTable() Path {
	p.expect("ON")
	table := p.table(Object)
	if p.sees("RENAME") {
		p.refuseWord("in one transaction: DROP POLICY, and CREATE POLICY")
	}
	return table
}

func (p *utilityParser) createMask(c *CreateMask) *CreateMask {
	c.Name = p.roleName()
	p.expect("ON", "TAG")
	c.Tag = p.roleName()
	p.expect("USING")
	c.Using = p.ruleExpr("mask")
	if p.accept("EXCEPT") {
		c.Except = p.roleNames()
	}
	return c
}

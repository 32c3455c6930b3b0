package sql

import (
	"slices"
	"strings"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/ident"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// rightsParser has the grammar of statements that change roles and access rules.
type rightsParser struct{ ddlParser }

// statement parses such a statement. For other statements it returns nil and consumes nothing.
func (p rightsParser) statement() *wire.ChangeRights {
	c := &wire.ChangeRights{}
	switch {
	case p.sees("GRANT") || p.sees("REVOKE"):
		p.grant(c)
	case p.accept("ALTER", "DEFAULT", "PRIVILEGES"):
		c.Grant = p.defaultPrivileges()
	case p.sees("CREATE", "ROLE") || p.sees("CREATE", "USER"):
		c.CreateRole = p.createRole()
	case p.accept("ALTER", "ROLE") || p.accept("ALTER", "USER"):
		c.AlterRole = p.alterRole()
	case p.accept("DROP", "ROLE") || p.accept("DROP", "USER"):
		c.DropRoles = &wire.DropNames{IfExists: p.accept("IF", "EXISTS"), Names: p.foldedNames()}
	case p.sees("CREATE", "MASK") || p.sees("CREATE", "OR", "REPLACE", "MASK"):
		c.CreateMask = p.createMask()
	case p.accept("DROP", "MASK"):
		c.DropMasks = &wire.DropNames{IfExists: p.accept("IF", "EXISTS"), Names: p.foldedNames()}
	case p.sees("ALTER", "MASK"):
		p.fail(unsupported("ALTER MASK").WithHint("use CREATE OR REPLACE MASK"))
	case p.sees("REASSIGN", "OWNED") || p.sees("DROP", "OWNED"):
		p.fail(unsupported(upper(p.at(0).text) + " OWNED").
			WithHint("SHOW GRANTS lists the owners; use ALTER TABLE … OWNER TO, or DROP TABLE"))
	case p.at(1).is("POLICY") && (p.sees("CREATE") || p.sees("ALTER") || p.sees("DROP")):
		c.Rules = p.policy()
	default:
		c.Rules = p.alterRules()
		if c.Rules == nil {
			return nil
		}
	}
	p.finish()
	const maxText = 1000
	c.Text = syntax.Redact(p.text)
	if c.CreateRole != nil || c.AlterRole != nil { // attributes and limits are the change itself, and no values of rows
		text, _ := syntax.WithoutComments(p.text) // it has parsed
		c.Text = strings.TrimSpace(text)
	}
	c.Text = strings.ToValidUTF8(c.Text[:min(len(c.Text), maxText)], "")
	return c
}

// foldedName reads the name of a role, policy, tag or mask. As in PostgreSQL, it is in lower case unless it is quoted.
func (p rightsParser) foldedName() string {
	if p.sees("CURRENT_USER") || p.sees("CURRENT_ROLE") || p.sees("SESSION_USER") {
		p.refuseWord("name the role")
	}
	if !p.at(0).isName() {
		p.syntaxError()
	}
	t := p.next()
	if t.kind == word {
		return ident.Fold(t.text)
	}
	return t.text
}

func (p rightsParser) foldedNames() []string { return p.commaList(p.foldedName) }

func (p rightsParser) commaList(item func() string) []string {
	list := []string{item()}
	for p.accept(",") {
		list = append(list, item())
	}
	return list
}

// grant parses
//
//	GRANT privileges ON objects TO roles    REVOKE privileges ON objects FROM roles
//	GRANT roles TO members                  REVOKE roles FROM members
func (p rightsParser) grant(c *wire.ChangeRights) {
	revoke := p.next().is("REVOKE")
	if p.at(1).is("OPTION") {
		p.fail(noGrantOption())
	}
	if !slices.ContainsFunc(p.in, func(t token) bool { return t.is("ON") }) {
		c.Membership = &wire.Membership{Revoke: revoke, Roles: p.foldedNames(), Members: p.grantees(revoke)}
		return
	}

	g := &wire.GrantOn{Revoke: revoke}
	all := p.privileges(g)
	p.expect("ON")
	p.grantTarget(g)
	g.Roles = p.grantees(revoke)
	p.checkPrivileges(g, all)
	c.Grant = g
}

func noGrantOption() error {
	return unsupported("a GRANT or ADMIN OPTION").
		WithHint("members of the owner's role may grant privileges: ALTER TABLE t OWNER TO role")
}

// grantees parses TO roles, or FROM roles. Only owners grant privileges, so CASCADE and RESTRICT both hold.
func (p rightsParser) grantees(revoke bool) []string {
	p.expect(map[bool]string{false: "TO", true: "FROM"}[revoke])
	roles := p.foldedNames()
	if p.sees("WITH") {
		p.fail(noGrantOption())
	}
	_ = revoke && (p.accept("CASCADE") || p.accept("RESTRICT"))
	return roles
}

// privileges parses a list such as SELECT (id, name), INSERT. It reports whether the list is ALL on whole objects.
func (p rightsParser) privileges(g *wire.GrantOn) (all bool) {
	for more := true; more && p.err == nil; more = p.accept(",") {
		privilege := wire.ColumnPrivileges
		isAll := p.accept("ALL")
		if isAll {
			p.accept("PRIVILEGES")
		} else {
			privilege = p.privilege()
		}
		if !p.sees("(") {
			g.Privileges |= privilege
			all = all || isAll
			continue
		}

		if privilege&^wire.ColumnPrivileges != 0 {
			p.fail(fault.Errorf(fault.InvalidArgument, "%s is not a privilege on columns", privilege))
		}
		if g.Columns == nil {
			g.Columns = map[string]wire.Privileges{}
		}
		for _, column := range p.names() {
			g.Columns[column] |= privilege
		}
	}
	return all
}

func (p rightsParser) privilege() wire.Privileges {
	bit := slices.IndexFunc(wire.PrivilegeNames, p.at(0).is)
	if bit < 0 {
		p.refuseAction("the privileges are " + strings.Join(wire.PrivilegeNames, ", "))
		return 0
	}
	p.next()
	return 1 << bit
}

func (p rightsParser) grantTarget(g *wire.GrantOn) {
	switch {
	case p.sees("SCHEMA") && !p.at(1).is("TO") && !p.at(1).is("FROM") && p.at(1).isName():
		p.next()
		g.On = wire.OnSchemas
	case p.accept("ALL", "TABLES", "IN", "SCHEMA"):
		g.On = wire.OnAllTables
	case p.accept("ALL", "SEQUENCES", "IN", "SCHEMA"):
		g.On = wire.OnAllSequences
	case !p.at(1).is("TO") && !p.at(1).is("FROM") && p.at(1).isName() && p.accept("SEQUENCE"):
		g.On = wire.OnSequences
		g.Names = p.commaList(p.sequenceName)
		return
	case p.accept("FUTURE", "TABLES", "IN", "SCHEMA"):
		g.On = wire.OnFuture
	case p.sees("ALL") ||
		(p.at(1).isName() && !p.at(1).is("TO") && !p.at(1).is("FROM") && !p.accept("TABLE") && !p.accept("VIEW")):
		p.refuseWord("privileges are on tables, views, sequences and schemas, and on {ALL | FUTURE} TABLES IN SCHEMA")
	default:
		g.On = wire.OnTables
		g.Names = p.commaList(p.tableName)
		return
	}
	g.Names = p.commaList(p.schemaName)
}

// checkPrivileges expands ALL, and rejects privileges that the objects do not have.
func (p rightsParser) checkPrivileges(g *wire.GrantOn, all bool) {
	kind := "tables"
	possible := wire.TablePrivileges
	switch g.On {
	case wire.OnSequences, wire.OnAllSequences:
		kind = "sequences"
		possible = wire.SequencePrivileges
	case wire.OnSchemas:
		kind = "schemas"
		possible = wire.SchemaPrivileges
	}
	if all {
		g.Privileges = possible
	}
	if wrong := g.Privileges &^ possible; wrong != 0 {
		p.fail(fault.Errorf(fault.InvalidArgument, "%s is not a privilege on %s", wrong, kind).
			WithHint("their privileges are %s", possible))
	}
	if g.Columns != nil && g.On != wire.OnTables {
		p.fail(fault.Errorf(fault.InvalidArgument, "privileges on columns need the name of a table"))
	}
}

// defaultPrivileges parses the rest of ALTER DEFAULT PRIVILEGES [FOR ROLE roles] [IN SCHEMA schemas] {GRANT | REVOKE} …
// ON TABLES ….
func (p rightsParser) defaultPrivileges() *wire.GrantOn {
	g := &wire.GrantOn{On: wire.OnDefault}
	for !p.ended() && !p.sees("GRANT") && !p.sees("REVOKE") {
		switch {
		case g.Creators == nil && (p.accept("FOR", "ROLE") || p.accept("FOR", "USER")):
			g.Creators = p.foldedNames()
		case g.Names == nil && p.accept("IN", "SCHEMA"):
			g.Names = p.commaList(p.schemaName)
		default:
			p.syntaxError()
		}
	}

	g.Revoke = p.next().is("REVOKE")
	all := p.privileges(g)
	p.expect("ON")
	if !p.accept("TABLES") {
		p.refuseAction("default privileges are on TABLES, which include views")
	}
	g.Roles = p.grantees(g.Revoke)
	p.checkPrivileges(g, all)
	return g
}

// alterRules parses the forms of ALTER TABLE, ALTER VIEW and ALTER SCHEMA that change access rules, or returns nil.
func (p rightsParser) alterRules() *wire.AlterRules {
	attempt := *p.parser
	r := rightsParser{ddlParser{&attempt}}.rulesChange()
	if r != nil {
		*p.parser = attempt
	}
	return r
}

func (p rightsParser) rulesChange() *wire.AlterRules {
	r := &wire.AlterRules{}
	switch {
	case p.accept("ALTER", "SCHEMA"):
		r.IsSchema = true
		r.Name = p.schemaName()
	case p.accept("ALTER", "TABLE") || p.accept("ALTER", "VIEW") || p.accept("ALTER", "MATERIALIZED", "VIEW"),
		p.accept("ALTER", "SEQUENCE"):
		r.IfExists = p.accept("IF", "EXISTS")
		p.accept("ONLY")
		r.Name = p.tableName()
	default:
		return nil
	}

	switch {
	case p.accept("OWNER", "TO"):
		r.Owner = p.foldedName()
	case r.IsSchema:
		return nil
	case p.accept("ENABLE", "ROW", "LEVEL", "SECURITY"):
		r.RowSecurity = new(true)
	case p.accept("DISABLE", "ROW", "LEVEL", "SECURITY"):
		r.RowSecurity = new(false)
	case p.sees("FORCE", "ROW"):
		p.refuseWord("owners always bypass policies; choose another owner: ALTER TABLE t OWNER TO admin")
	case p.accept("ALTER"):
		p.accept("COLUMN")
		r.Tags = &wire.ColumnTags{Column: p.name(), Unset: p.sees("UNSET")}
		if !p.accept("SET", "TAG") && !p.accept("UNSET", "TAG") {
			return nil
		}
		r.Tags.Names = p.foldedNames()
	default:
		return nil
	}
	return r
}

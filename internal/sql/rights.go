package sql

import (
	"slices"
	"strings"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/objdef"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// rights lowers a statement that changes roles or access rules.
func (d *definitionLowerer) rights() *objdef.ChangeRights {
	c := &objdef.ChangeRights{}
	switch x := d.definition.(type) {
	case *syntax.Grant:
		c.Grant = d.grant(x)
	case *syntax.GrantRoles:
		c.Membership = &objdef.Membership{
			Revoke:  x.Revoke,
			Roles:   foldedNames(x.Roles),
			Members: foldedNames(x.Members),
		}
	case *syntax.CreateRole:
		c.CreateRole = d.createRole(x)
	case *syntax.AlterRole:
		c.AlterRole = d.alterRole(x)
	case *syntax.CreateMask:
		c.CreateMask = d.createMask(x)
	case *syntax.Policy:
		c.Rules = d.policy(x)
	case *syntax.AlterRules:
		c.Rules = d.alterRules(x)
	case *syntax.Drop:
		d.dropRights(x, c)
	}

	const maxText = 1000
	c.Text = syntax.Redact(d.text)
	if c.CreateRole != nil || c.AlterRole != nil { // attributes and limits are the change itself, and no values of rows
		text, _ := syntax.WithoutComments(d.text) // it has parsed
		c.Text = strings.TrimSpace(text)
	}
	c.Text = strings.ToValidUTF8(c.Text[:min(len(c.Text), maxText)], "")
	return c
}

// foldedNames returns the names of roles, policies, tags or masks. As in PostgreSQL, these are in lower case unless
// they are quoted.
func foldedNames(names []syntax.Ident) []string { return convertAll(names, syntax.Ident.Folded) }

func (d *definitionLowerer) dropRights(x *syntax.Drop, c *objdef.ChangeRights) {
	names := convertAll(x.Names, func(path syntax.Path) string { return path.Last().Folded() })
	switch x.Kind {
	case "ROLE":
		c.DropRoles = &objdef.DropNames{IfExists: x.IfExists, Names: names}
	case "MASK":
		c.DropMasks = &objdef.DropNames{IfExists: x.IfExists, Names: names}
	case "POLICY": // nothing depends on a policy, so CASCADE has no effect
		c.Rules = &objdef.AlterRules{Name: d.tableName(x.Table), IfExists: x.IfExists, DropPolicy: names[0]}
	}
}

func (d *definitionLowerer) grant(x *syntax.Grant) *objdef.GrantOn {
	g := &objdef.GrantOn{Revoke: x.Revoke, Roles: foldedNames(x.Roles), Creators: foldedNames(x.Creators)}
	all := d.privileges(x.Privileges, g)

	objectName := func(path syntax.Path) string { return d.schemaName(path.Last()) }
	switch x.On {
	case syntax.OnTables:
		g.On = objdef.OnTables
		objectName = d.tableName
	case syntax.OnSequences:
		g.On = objdef.OnSequences
		objectName = d.sequenceName
	case syntax.OnSchemas:
		g.On = objdef.OnSchemas
	case syntax.OnAllTables:
		g.On = objdef.OnAllTables
	case syntax.OnAllSequences:
		g.On = objdef.OnAllSequences
	case syntax.OnFutureTables:
		g.On = objdef.OnFuture
	case syntax.OnDefault:
		g.On = objdef.OnDefault
	}
	g.Names = convertAll(x.Objects, objectName)
	d.checkPrivileges(g, all)
	return g
}

// privileges adds a list such as SELECT (id, name), INSERT to g. It reports whether the list has ALL on whole objects.
func (d *definitionLowerer) privileges(list []syntax.Privilege, g *objdef.GrantOn) (all bool) {
	for _, x := range list {
		privilege := wire.ColumnPrivileges
		isAll := x.Name.Is("all")
		if !isAll {
			privilege = d.privilege(x.Name)
		}
		if x.Columns == nil {
			g.Privileges |= privilege
			all = all || isAll
			continue
		}

		if privilege&^wire.ColumnPrivileges != 0 {
			d.failAt(x.Name.Span, fault.Errorf(fault.InvalidArgument, "%s is not a privilege on columns", privilege))
		}
		if g.Columns == nil {
			g.Columns = map[string]wire.Privileges{}
		}
		for _, column := range d.names(x.Columns) {
			g.Columns[column] |= privilege
		}
	}
	return all
}

func (d *definitionLowerer) privilege(name syntax.Ident) wire.Privileges {
	bit := slices.IndexFunc(wire.PrivilegeNames, name.Is)
	if bit < 0 {
		d.failAt(name.Span, wordError(name.Name, "the privileges are "+strings.Join(wire.PrivilegeNames, ", ")))
		return 0
	}
	return 1 << bit
}

// checkPrivileges expands ALL, and rejects privileges that the objects do not have.
func (d *definitionLowerer) checkPrivileges(g *objdef.GrantOn, all bool) {
	kind := "tables"
	possible := wire.TablePrivileges
	switch g.On {
	case objdef.OnSequences, objdef.OnAllSequences:
		kind = "sequences"
		possible = wire.SequencePrivileges
	case objdef.OnSchemas:
		kind = "schemas"
		possible = wire.SchemaPrivileges
	}
	if all {
		g.Privileges = possible
	}
	if wrong := g.Privileges &^ possible; wrong != 0 {
		d.failStatement(fault.Errorf(fault.InvalidArgument, "%s is not a privilege on %s", wrong, kind).
			WithHint("their privileges are %s", possible))
	}
	if g.Columns != nil && g.On != objdef.OnTables {
		d.failStatement(fault.Errorf(fault.InvalidArgument, "privileges on columns need the name of a table"))
	}
}

func (d *definitionLowerer) alterRules(x *syntax.AlterRules) *objdef.AlterRules {
	r := &objdef.AlterRules{IsSchema: x.IsSchema, IfExists: x.IfExists, Owner: x.Owner.Folded()}
	if x.IsSchema {
		r.Name = d.schemaName(x.Name.Last())
	} else {
		r.Name = d.tableName(x.Name)
	}

	if x.RowSecurity != nil {
		r.RowSecurity = new(*x.RowSecurity)
	}
	if x.Tags != nil {
		r.Tags = &objdef.ColumnTags{Column: d.name(x.Column), Unset: x.Unset, Names: foldedNames(x.Tags)}
	}
	return r
}

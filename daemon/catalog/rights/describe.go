package rights

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/schema"
)

// Object is a table, view or schema with its rules.
type Object struct {
	Type, Name string
	Rules      *wire.Rules    // nil: none
	Columns    *schema.Schema // nil: not a table
	Output     []string       // the column names of a view
	AsCaller   bool           // a view that runs as its caller
}

// List returns the roles and masks, and the rules of objects, that a subject may see. The subject must be able to see
// the objects.
func (s *State) List(who Subject, objects []Object) (list wire.RightsList) {
	list.Caller = s.describeCaller(who)
	list.ReadOnly = who.readOnly
	names := slices.Concat([]string{Reader, Writer, Admin, wire.Public}, slices.Collect(maps.Keys(s.Roles)))
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		if who.IsAdmin() || who.Is(name) {
			list.Roles = append(list.Roles, wire.RoleInfo{Name: name, Role: s.Roles[name]})
		}
	}

	for _, o := range objects {
		s.listRules(&list, who, o)
	}
	for _, d := range s.Defaults {
		if who.IsAdmin() || who.actsAs(d.Creator) {
			info := wire.GrantInfo{Type: "future tables", Object: d.Schema, Creator: d.Creator}
			list.Grants = appendGrants(list.Grants, info, d.Grant)
		}
	}
	for _, m := range s.Masks {
		list.Masks = append(list.Masks, wire.MaskInfo{
			Name:   m.Name,
			Tag:    m.Tag,
			Using:  policySQL(m.Using),
			Except: m.Except,
		})
	}
	return list
}

// describeCaller returns wire.RightsList.Caller.
func (s *State) describeCaller(who Subject) wire.RoleInfo {
	if who.Rank == "" || who.Roles[0] == who.User {
		return wire.RoleInfo{Name: who.User, Role: wire.Role{Login: true, MemberOf: s.Roles[who.User].MemberOf}}
	}
	return wire.RoleInfo{
		Name: wire.CredentialOwner + who.User,
		Role: wire.Role{Login: true, MemberOf: []string{string(who.Rank)}},
	}
}

func (s *State) listRules(list *wire.RightsList, who Subject, o Object) {
	rules := cmp.Or(o.Rules, &wire.Rules{})
	sees := func(role string) bool { return who.Owns(rules) || who.Is(role) }
	list.Grants = append(list.Grants, wire.GrantInfo{
		Type:      o.Type,
		Object:    o.Name,
		Grantee:   cmp.Or(rules.Owner, Admin),
		Privilege: "OWNER",
	})
	for _, g := range rules.Grants {
		column := o.column(g.Field)
		isDropped := g.Field != 0 && column == ""
		if sees(g.Role) && !isDropped && isInEffect(g, rules) {
			list.Grants = appendGrants(list.Grants, wire.GrantInfo{Type: o.Type, Object: o.Name, Column: column}, g)
		}
	}

	if rules.RowSecurity || len(rules.Policies) > 0 {
		list.RowSecurity = append(list.RowSecurity, o.Name)
	}
	for _, p := range rules.Policies {
		if slices.ContainsFunc(p.Roles, sees) {
			list.Policies = append(list.Policies, o.describePolicy(p))
		}
	}

	for _, tag := range rules.Tags {
		if column := o.column(tag.Field); column != "" {
			m, _ := s.MaskOf(tag.Name)
			list.Tags = append(list.Tags, wire.TagInfo{Table: o.Name, Column: column, Tag: tag.Name, Mask: m.Name})
		}
	}
}

// column returns the name of a column, or "" if it was dropped.
func (o Object) column(field int32) string {
	if field > 0 && int(field) <= len(o.Output) {
		return o.Output[field-1]
	}
	if o.Columns == nil || o.Columns.ByID(field) < 0 {
		return ""
	}
	return o.Columns.Fields[o.Columns.ByID(field)].Name
}

func (o Object) describePolicy(p wire.Policy) wire.PolicyInfo {
	command := p.Commands.String()
	if p.Commands == wire.PolicyCommands {
		command = "ALL"
	}
	return wire.PolicyInfo{
		Table:       o.Name,
		Name:        p.Name,
		Restrictive: p.Restrictive,
		Command:     command,
		Roles:       p.Roles,
		Using:       policySQL(WithNames(falseIfUnbound(p.Using, o.Columns), o.Columns)),
		Check:       policySQL(WithNames(falseIfUnbound(p.Check, o.Columns), o.Columns)),
		Stopped:     p.Stopped,
	}
}

func appendGrants(list []wire.GrantInfo, info wire.GrantInfo, g wire.Grant) []wire.GrantInfo {
	info.Grantee = g.Role
	for _, info.Privilege = range g.Privileges.Names() {
		list = append(list, info)
	}
	return list
}

// policySQL returns an expression, which may be nil, in the SQL of CREATE POLICY.
func policySQL(e *expr.Expr) string {
	if e == nil {
		return ""
	}
	rewritten := expr.Rewrite(e, func(e *expr.Expr) *expr.Expr {
		if e.Op == expr.Call && e.Name == wire.HasRole {
			e.Args = append(e.Args, expr.Str("member"))
		}
		return e
	})
	return strings.ReplaceAll(rewritten.String(), wire.CurrentUser+"()", wire.CurrentUser)
}

// Explain returns what a subject may do with a table or view, and why.
func (s *State) Explain(who Subject, o Object) wire.Access {
	a := s.Access(who, o.Name, o.Rules)
	out := wire.Access{User: who.User, Roles: who.Roles}
	last := wire.Truncate
	if o.Columns == nil {
		last = wire.Select // a view can only be read
	}
	for p := wire.Select; p <= last; p <<= 1 {
		c := wire.CommandAccess{Command: p.String(), Allowed: a.HasSome(p), Reason: a.reason(o, p)}
		if p == wire.Truncate && c.Allowed && a.IsRestricted() {
			c = wire.CommandAccess{Command: c.Command, Reason: "a row policy or mask applies"}
		}
		if c.Allowed && o.AsCaller {
			c.Reason += "; the view also needs privileges on its tables"
		}
		if c.Allowed && p != wire.Insert {
			c.Rows = policySQL(a.Using(o.Columns, p))
		}
		if c.Allowed && p&(wire.Insert|wire.Update) != 0 {
			c.Check = policySQL(a.Check(o.Columns, p))
		}
		out.Commands = append(out.Commands, c)
	}

	for _, f := range cmp.Or(o.Columns, &schema.Schema{}).Fields {
		c := wire.ColumnAccess{Name: f.Name, Mask: a.masks[f.ID].Name}
		for p := wire.Select; p <= wire.Update; p <<= 1 {
			if a.HasOn(f.ID, p) && (p != wire.Update || c.Mask == "") {
				c.Privileges = append(c.Privileges, p.String())
			}
		}
		out.Columns = append(out.Columns, c)
	}
	return out
}

// reason returns why the subject has a privilege, or why not.
func (a Access) reason(o Object, p wire.Privileges) string {
	switch {
	case a.noUsage:
		return "no USAGE on schema " + SchemaOf(o.Name)
	case a.hasTooManyTags:
		return "the view would inherit too many tags"
	case !a.HasSome(p) && a.needsGrant:
		return "not granted explicitly, and a source has a policy or tag"
	case !a.HasSome(p):
		return "not granted"
	case a.IsOwner && !a.Who.IsAdmin():
		return "owner"
	case a.Who.Rank != "" && !a.needsGrant && (p == wire.Select || a.Who.Rank != "reader"):
		return "role " + string(a.Who.Rank)
	}

	var roles []string
	for _, g := range o.Rules.Grants {
		if g.Privileges&p != 0 && a.Who.Is(g.Role) && !slices.Contains(roles, g.Role) {
			roles = append(roles, g.Role)
		}
	}
	if !a.Has(p) {
		return "granted on some columns to " + strings.Join(roles, ", ")
	}
	return "granted to " + strings.Join(roles, ", ")
}

package catalog

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/credential"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/duck"
	"github.com/tarnlake/tarn/internal/schema"
)

// rights is what SHOW ROLES, SHOW GRANTS and SHOW POLICIES tell the caller. It has all memberships and grants of each
// listed role.
type rights struct {
	list   wire.RightsList
	roles  map[string]*role // by the name in list
	owners map[objectKey]*role
	grants map[objectKey][]wire.GrantInfo // without owners

	secured map[string]bool // the tables with row-level security
}

type role struct {
	oid      int64
	name     string // a token or certificate has no prefix, as in current_user
	isListed bool   // otherwise the caller knows only its name
	login    bool
	memberOf []string
}

type objectKey struct {
	isSchema bool
	name     string
}

func (o object) key() objectKey { return objectKey{o.kind == "n", cmp.Or(o.info.Name, o.name)} }

// The built-in roles.
const (
	reader = string(credential.Reader)
	writer = string(credential.Writer)
	admin  = string(credential.Admin)
)

var includes = map[string][]string{admin: {writer}, writer: {reader}}

func newRights(list wire.RightsList) *rights {
	r := &rights{
		list:    list,
		owners:  map[objectKey]*role{},
		grants:  map[objectKey][]wire.GrantInfo{},
		secured: map[string]bool{},
	}
	r.roles = map[string]*role{wire.Public: {name: wire.Public}, admin: {oid: 10, name: admin}} // OIDs as in PostgreSQL
	ids := oids{}
	add := func(name string) *role {
		if r.roles[name] == nil {
			r.roles[name] = &role{oid: ids.next("role " + name), name: strings.TrimPrefix(name, wire.CredentialOwner)}
		}
		return r.roles[name]
	}

	// the caller is last, because a token may have the name of a role
	for _, info := range append(list.Roles, list.Caller) {
		next := add(info.Name)
		if other := r.roles[next.name]; other != nil {
			other.isListed = false
		}
		next.isListed = true
		next.login = info.Login
		next.memberOf = slices.Concat(info.MemberOf, includes[info.Name])
	}
	for _, g := range list.Grants {
		key := objectKey{g.Type == "schema", g.Object}
		switch grantee := add(g.Grantee); {
		case g.Privilege == "OWNER" && list.ReadOnly && g.Grantee == list.Caller.Name:
			// a former token of a writer had the same name
			r.owners[key] = add(wire.CredentialOwner + g.Grantee)
		case g.Privilege == "OWNER":
			r.owners[key] = grantee
		case g.Type != "future tables":
			r.grants[key] = append(r.grants[key], g)
		}
	}
	for _, p := range list.Policies {
		for _, name := range p.Roles {
			add(name)
		}
	}
	for _, name := range list.RowSecurity {
		r.secured[name] = true
	}
	return r
}

// closure returns the roles whose privileges a role has, including itself.
func (r *rights) closure(name string) []string {
	all := []string{name}
	for i := 0; i < len(all); i++ {
		for _, parent := range r.roles[all[i]].memberOf {
			if r.roles[parent] != nil && !slices.Contains(all, parent) {
				all = append(all, parent)
			}
		}
	}
	if slices.Contains(all, admin) {
		return slices.Collect(maps.Keys(r.roles))
	}
	if name == wire.Public || name == reader || (name == r.list.Caller.Name && r.list.ReadOnly) {
		return all
	}
	return append(all, wire.Public)
}

// owner returns an object's owner. An object that was dropped since it was listed belongs to admin.
func (r *rights) owner(o object) *role { return cmp.Or(r.owners[o.key()], r.roles[admin]) }

func (o object) privileges() wire.Privileges {
	switch o.kind {
	case "S":
		return wire.SequencePrivileges
	case "n":
		return wire.SchemaPrivileges
	}
	return wire.TablePrivileges
}

// aclLetters has PostgreSQL's letters for wire.PrivilegeNames.
const aclLetters = "rawdDUC"

var ownerLetters = map[wire.Privileges]string{
	wire.TablePrivileges:    "arwdD",
	wire.SchemaPrivileges:   "UC",
	wire.SequencePrivileges: "rwU",
}

// acl returns the access control list of an object or column, with an aclitem on each line, or "" if there are no
// grants. The grantor is always the owner, as in PostgreSQL for the grants of a superuser.
func (r *rights) acl(o object, column string) string {
	letters := map[*role]string{}
	var grantees []*role
	for _, g := range r.grants[o.key()] {
		if grantee := r.roles[g.Grantee]; g.Column == column {
			if letters[grantee] == "" {
				grantees = append(grantees, grantee)
			}
			letters[grantee] += string(aclLetters[slices.Index(wire.PrivilegeNames, g.Privilege)])
		}
	}
	owner := r.owner(o)
	if grantees != nil && column == "" {
		grantees = slices.Insert(slices.DeleteFunc(grantees, func(g *role) bool { return g == owner }), 0, owner)
		letters[owner] = ownerLetters[o.privileges()]
	}

	var items []string
	for _, g := range grantees {
		items = append(items, g.aclName()+"="+strings.Replace(letters[g], "ra", "ar", 1)+"/"+owner.aclName())
	}
	return strings.Join(items, "\n")
}

func (r *role) aclName() string {
	if r.oid == 0 {
		return ""
	}
	return identifier(r.name)
}

func (d *definer) roleTable() duck.Table {
	var rows [][]any
	for name, r := range d.rights.roles {
		rows = append(rows, []any{
			r.oid, r.name, r.aclName(), r.isListed, r.login, slices.Contains(d.rights.closure(name), admin),
		})
	}
	slices.SortFunc(rows, func(a, b []any) int { return cmp.Compare(a[1].(string), b[1].(string)) })
	return tableOf(
		[]string{"oid", "name", "quoted", "listed", "login", "super"},
		[]arrow.DataType{integers, texts, texts, bools, bools, bools},
		rows,
	)
}

// memberTable pairs each listed role with the roles whose privileges it has.
func (d *definer) memberTable() duck.Table {
	var rows [][]any
	for name, r := range d.rights.roles {
		for _, parent := range d.rights.closure(name) {
			rows = append(rows, []any{r.oid, d.rights.roles[parent].oid, slices.Contains(r.memberOf, parent)})
		}
	}
	return tableOf([]string{"member", "roleid", "direct"}, []arrow.DataType{integers, integers, bools}, rows)
}

// grantTable has the privileges of grantees and owners, and the privileges that reader and writer have without a grant.
// num is 0 for a whole object.
func (d *definer) grantTable() duck.Table {
	var rows [][]any
	for _, o := range d.objects {
		add := func(to *role, column string, isImplied bool, privileges ...string) {
			for _, p := range privileges {
				if to != nil {
					rows = append(rows, []any{o.oid, o.position(column), to.oid, p, isImplied})
				}
			}
		}
		add(d.rights.owner(o), "", false, o.privileges().Names()...)
		add(d.rights.roles[writer], "", true, o.privileges().Names()...)
		add(d.rights.roles[reader], "", true, cmp.Or(o.privileges()&wire.Select, wire.Usage).Names()...)
		for _, g := range d.rights.grants[o.key()] {
			if g.Column == "" || o.position(g.Column) > 0 {
				add(d.rights.roles[g.Grantee], g.Column, false, g.Privilege)
			}
		}
	}
	return tableOf(
		[]string{"objid", "num", "grantee", "privilege", "implied"},
		[]arrow.DataType{integers, integers, integers, texts, bools},
		rows,
	)
}

// position returns the number of a table's column, or 0.
func (o object) position(column string) int64 {
	return int64(1 + slices.IndexFunc(o.info.Schema.Fields, func(f schema.Field) bool { return f.Name == column }))
}

// policyTable has a row for each role of each policy.
func (d *definer) policyTable() duck.Table {
	tables := map[string]int64{}
	for _, o := range d.objects {
		tables[o.info.Name] = o.oid
	}
	ids := oids{}
	var rows [][]any
	for _, p := range d.rights.list.Policies {
		oid := ids.next(p.Table + " policy " + p.Name)
		for _, name := range p.Roles {
			rows = append(rows, []any{
				oid, tables[p.Table], p.Name, p.Command, !p.Restrictive, d.rights.roles[name].oid, portable(p.Using),
				portable(p.Check),
			})
		}
	}
	names := []string{"oid", "relid", "name", "command", "permissive", "roleid", "using_condition", "check_condition"}
	return tableOf(names, []arrow.DataType{integers, integers, texts, texts, bools, integers, texts, texts}, rows)
}

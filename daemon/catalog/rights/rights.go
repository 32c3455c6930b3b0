package rights

import (
	"cmp"
	"maps"
	"slices"

	"github.com/tarnlake/tarn/api/credential"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/objdef"
)

// State has the rules that belong to no single table or view. Its JSON is part of the disk format. Methods that change
// it are called on a copy, and replace its maps and slices instead of changing them.
type State struct {
	Roles    map[string]wire.Role   `json:"roles,omitempty"`   // a built-in role is listed only if it has limits
	Schemas  map[string]*wire.Rules `json:"schemas,omitempty"` // maps schema names to their rules; see Schema
	Masks    []objdef.Mask          `json:"masks,omitempty"`
	Defaults []Default              `json:"defaults,omitempty"`
	Audit    *wire.Rules            `json:"audit,omitempty"` // the rules of system.audit; nil: none
}

// Default is a grant for tables and views that are created later.
type Default struct {
	Creator string `json:"creator,omitempty"` // a name as in wire.Rules.Owner, or Admin; "": anyone
	Schema  string `json:"schema,omitempty"`  // "": all schemas
	wire.Grant
}

// Names of the built-in roles.
const (
	Reader = string(credential.Reader)
	Writer = string(credential.Writer)
	Admin  = string(credential.Admin)
)

// includes has the built-in roles, with the next lower role.
var includes = map[string][]string{Reader: nil, Writer: {Reader}, Admin: {Writer}, string(credential.Node): {Admin}}

// Subject is a caller with its roles.
type Subject struct {
	User       string          // current_user: the user, or else the name of the token or certificate
	Owner      string          // the owner of the objects that it creates; see wire.Rules.Owner
	Roles      []string        // all roles of which it is a member, directly or not, with wire.Public
	Rank       credential.Role // the highest built-in role among Roles; "": none
	attributes map[string]string
	readOnly   bool // grants to wire.Public do not make a reader's credential a writer
}

// Nobody is the subject of a context or a catalog command without a caller. It is not even a member of wire.Public.
var Nobody = Subject{User: "an anonymous caller"}

// Superuser is the subject of the cluster's own work, and of the clients of a node without logins.
var Superuser = Subject{User: Admin, Roles: []string{Admin, Writer, Reader, wire.Public}, Rank: credential.Admin}

// Subject returns the caller whose token or certificate has a name and a role, which is a built-in role or a user. It
// does not check whether the user may log in.
func (s *State) Subject(name string, role credential.Role) Subject {
	who := Subject{User: name, readOnly: role == credential.Reader}
	switch r, exists := s.Roles[string(role)]; {
	case role == credential.Writer:
		who.Owner = wire.CredentialOwner + name
	case role.IsUser() && exists:
		who.User = string(role)
		who.Owner = who.User
		who.attributes = r.Attributes
	case role.IsUser() || role.IsGateway():
		return Subject{User: name}
	}

	who.Roles = append(s.roleClosure(string(role)), wire.Public)
	for _, rank := range []string{Reader, Writer, Admin} {
		if who.Is(rank) {
			who.Rank = credential.Role(rank)
		}
	}
	return who
}

// roleClosure returns a role, followed by all roles of which it is a member.
func (s *State) roleClosure(role string) []string {
	all := append(make([]string, 0, 8), role)
	seen := map[string]bool{role: true}
	for i := 0; i < len(all); i++ {
		for _, parent := range slices.Concat(includes[all[i]], s.Roles[all[i]].MemberOf) {
			if !seen[parent] {
				seen[parent] = true
				all = append(all, parent)
			}
		}
	}
	return all
}

// Is reports whether the subject is a member of a role.
func (who Subject) Is(role string) bool { return slices.Contains(who.Roles, role) }

// IsAdmin reports whether the subject bypasses all rules.
func (who Subject) IsAdmin() bool { return who.Rank == credential.Admin }

// Owns reports whether the subject has the rights of an object's owner. rules may be nil.
func (who Subject) Owns(rules *wire.Rules) bool {
	return who.IsAdmin() || (rules != nil && who.actsAs(rules.Owner))
}

// actsAs reports whether the subject is an owner, as in wire.Rules.Owner, or a member of it. It is false for "".
func (who Subject) actsAs(owner string) bool {
	return owner != "" && (owner == who.Owner || who.Is(owner))
}

// Limits returns the lowest limits among the subject's roles. Administrators have none, so that they can always change
// them.
func (s *State) Limits(who Subject) (l wire.Limits) {
	if who.IsAdmin() {
		return l
	}
	for _, role := range who.Roles {
		of := s.Roles[role].Limits
		l = wire.Limits{
			Memory:  lowest(l.Memory, of.Memory),
			Queries: lowest(l.Queries, of.Queries),
			Timeout: lowest(l.Timeout, of.Timeout),
		}
	}
	return l
}

// lowest returns the lower of two limits, of which 0 is none.
func lowest[T ~int | ~int64](a, b T) T { return min(cmp.Or(a, b), cmp.Or(b, a)) }

// SchemaOf returns the name of the schema of a table or view.
func SchemaOf(name string) string {
	schema, _ := wire.SplitName(name)
	return SchemaName(schema)
}

// SchemaName returns the canonical name of a schema: the default schema has several.
func SchemaName(schema string) string {
	if schema == "" || wire.IsDefaultSchema(schema) {
		return wire.Public
	}
	return schema
}

// publicSchema has the initial rules of the default schema.
var publicSchema = &wire.Rules{Grants: []wire.Grant{{Role: wire.Public, Privileges: wire.Usage}}}

// Schema returns the rules of a schema with a canonical name, or nil.
func (s *State) Schema(name string) *wire.Rules {
	rules, isSet := s.Schemas[name]
	if !isSet && name == wire.Public {
		return publicSchema
	}
	return rules
}

// SetSchema replaces the rules of a schema.
func (s *State) SetSchema(name string, rules *wire.Rules) {
	s.Schemas = withKey(s.Schemas, name, rules)
}

// Mentions reports whether a schema has rules or default privileges.
func (s *State) Mentions(schema string) bool {
	return s.Schemas[schema] != nil ||
		slices.ContainsFunc(s.Defaults, func(d Default) bool { return d.Schema == schema })
}

// DropSchema removes the rules of a schema, and its default privileges.
func (s *State) DropSchema(name string) {
	s.Schemas = maps.Clone(s.Schemas)
	delete(s.Schemas, name)
	s.Defaults = withoutMatches(s.Defaults, func(d Default) bool { return d.Schema == name })
}

// CopySchema replaces the rules and the default privileges of a schema by those of another.
func (s *State) CopySchema(from, to string) {
	s.DropSchema(to)
	if rules := s.Schemas[from]; rules != nil {
		s.SetSchema(to, rules)
	}
	for _, d := range s.Defaults {
		if d.Schema == from {
			d.Schema = to
			s.Defaults = append(slices.Clip(s.Defaults), d)
		}
	}
}

// OnSchema returns the privileges of a subject on a schema with a canonical name.
func (s *State) OnSchema(who Subject, name string) wire.Privileges {
	rules := s.Schema(name)
	switch {
	case who.Rank.May(credential.Writer) || who.Owns(rules):
		return wire.SchemaPrivileges
	case who.readOnly:
		return wire.Usage
	case naming.IsTemporary(name) && s.CreatesTables(who):
		return wire.SchemaPrivileges
	case naming.IsTemporary(name) || who.Rank == credential.Reader:
		return wire.Usage | grantedPrivileges(who, rules, 0)
	}
	return grantedPrivileges(who, rules, 0)
}

// CreatesTables reports whether a subject has the privilege CREATE on some schema. Temporary tables need no more,
// because the subject can store rows anyway.
func (s *State) CreatesTables(who Subject) bool {
	for name := range s.Schemas {
		if !naming.IsTemporary(name) && s.OnSchema(who, name)&wire.Create != 0 {
			return true
		}
	}
	return who.Rank.May(credential.Writer)
}

// grantedPrivileges returns the privileges that grants give to a subject on a field, or with 0 on the whole object.
// rules may be nil.
func grantedPrivileges(who Subject, rules *wire.Rules, field int32) (p wire.Privileges) {
	if rules == nil {
		return 0
	}
	for _, g := range rules.Grants {
		if g.Field == field && who.Is(g.Role) && isInEffect(g, rules) {
			p |= g.Privileges
		}
	}
	return p
}

func isInEffect(g wire.Grant, rules *wire.Rules) bool { return !g.IsDefault || !rules.NeedsGrant }

// withKey returns a copy of m with a key set.
func withKey[V any](m map[string]V, key string, value V) map[string]V {
	next := map[string]V{}
	maps.Copy(next, m)
	next[key] = value
	return next
}

// withoutMatches returns a copy of list without the elements that match, or nil if none is left.
func withoutMatches[T any](list []T, match func(T) bool) (left []T) {
	for _, v := range list {
		if !match(v) {
			left = append(left, v)
		}
	}
	return left
}

package rights

import (
	"maps"
	"slices"

	"github.com/tarnlake/tarn/api/credential"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/objdef"
	"github.com/tarnlake/tarn/internal/pki"
)

// Limits that keep the state small, because each node has it in memory.
const (
	maxRoles          = 100_000
	maxAttributes     = 100
	maxAttributeBytes = 4 << 10
)

func invalid(format string, args ...any) *fault.Error {
	return fault.Errorf(fault.InvalidArgument, format, args...)
}

func isBuiltIn(role string) bool {
	return role == Reader || role == Writer || role == Admin || role == wire.Public
}

// CheckRoles rejects the names of roles that do not exist.
func (s *State) CheckRoles(names ...string) error {
	for _, name := range names {
		if _, ok := s.Roles[name]; !ok && !isBuiltIn(name) {
			return invalid("role %q does not exist", name).WithState(fault.UndefinedObject).
				WithHint("CREATE ROLE %s, or CREATE USER %[1]s", name)
		}
	}
	return nil
}

// CheckLogin rejects a role that a token or certificate cannot have.
func (s *State) CheckLogin(role credential.Role) error {
	if role.IsUser() && !s.Roles[string(role)].Login {
		return invalid("%q is neither a built-in role nor a user", role).
			WithHint("use reader, writer, admin, gateway or write-gateway; or create a user: " +
				"CREATE USER name [IN ROLE role]")
	}
	return nil
}

// CreateRole adds a role.
func (s *State) CreateRole(c objdef.CreateRole) error {
	_, exists := s.Roles[c.Name]
	switch {
	case !credential.IsName(c.Name):
		return invalid("%s is not a valid role name", credential.Quote(c.Name)).WithHint("%s", pki.NameRule)
	case !credential.Role(c.Name).IsUser():
		return invalid("the role name %q is reserved", c.Name)
	case exists && c.IfNotExists:
		return nil
	case exists:
		return invalid("role %q already exists", c.Name).WithState(fault.DuplicateObject).WithHint("SHOW ROLES")
	case len(s.Roles) >= maxRoles:
		return fault.Errorf(fault.LimitExceeded, "the cluster has %d roles, which is the limit", len(s.Roles))
	}

	r := c.Role
	r.MemberOf = nil
	if err := s.setRole(c.Name, r); err != nil {
		return err
	}
	return s.ChangeMembers(objdef.Membership{Roles: c.MemberOf, Members: []string{c.Name}})
}

// AlterRole changes a role. Of a built-in role only the limits can change.
func (s *State) AlterRole(c objdef.AlterRole) error {
	if err := s.CheckRoles(c.Name); err != nil {
		return err
	}
	changesMoreThanLimits := c.Login != nil || c.Attributes != nil
	if c.Name == Admin || (isBuiltIn(c.Name) && changesMoreThanLimits) {
		return invalid("the built-in role %q cannot be altered", c.Name).
			WithHint("only the limits of reader, writer and public can be set")
	}

	r := s.Roles[c.Name]
	assign(&r.Login, c.Login)
	assign(&r.Limits.Memory, c.Memory)
	assign(&r.Limits.Queries, c.Queries)
	assign(&r.Limits.Timeout, c.Timeout)
	r.Attributes = withAttributes(r.Attributes, c.Attributes)
	if len(c.Attributes) > 0 && !r.Login {
		return invalid("role %q is not a user, so it cannot have attributes", c.Name)
	}
	return s.setRole(c.Name, r)
}

func assign[T any](to, from *T) {
	if from != nil {
		*to = *from
	}
}

func (s *State) setRole(name string, r wire.Role) error {
	bytes := 0
	for key, value := range r.Attributes {
		bytes += len(key) + len(value)
	}
	if len(r.Attributes) > maxAttributes || bytes > maxAttributeBytes {
		return fault.Errorf(fault.LimitExceeded, "a user may have %d attributes with %d bytes in total",
			maxAttributes, maxAttributeBytes)
	}
	s.Roles = withKey(s.Roles, name, r)
	return nil
}

// ChangeMembers adds members to roles, or removes them.
func (s *State) ChangeMembers(c objdef.Membership) error {
	if err := s.CheckRoles(slices.Concat(c.Roles, c.Members)...); err != nil {
		return err
	}
	if len(c.Roles)*len(c.Members) > maxGrants {
		return fault.Errorf(fault.LimitExceeded, "a statement may change %d memberships", maxGrants).
			WithHint("split it into several statements")
	}

	s.Roles = maps.Clone(s.Roles)
	for _, member := range c.Members {
		for _, role := range c.Roles {
			r := s.Roles[member]
			r.MemberOf = withoutMatches(r.MemberOf, func(other string) bool { return other == role })
			switch {
			case isBuiltIn(member) || role == wire.Public:
				return invalid("the membership of %q in %q cannot be changed", member, role)
			case r.Account != (wire.Account{}):
				return invalid("the memberships of user %q are its groups at the identity provider", member).
					WithHint("change its groups there, or grant %s to the role of one of its groups", role)
			case c.Revoke:
			case slices.Contains(s.roleClosure(role), member):
				return invalid("role %q is a member of role %q, so the grant would form a cycle", role, member)
			default:
				r.MemberOf = append(r.MemberOf, role)
				slices.Sort(r.MemberOf)
			}
			s.Roles[member] = r
		}
	}
	return nil
}

// DropRole removes a role with its memberships, its privileges on schemas, its default privileges and its exceptions
// from masks. The caller has checked that nothing depends on it.
func (s *State) DropRole(name string) {
	is := func(role string) bool { return role == name }
	s.Roles = maps.Clone(s.Roles)
	delete(s.Roles, name)
	for other, r := range s.Roles {
		r.MemberOf = withoutMatches(r.MemberOf, is)
		s.Roles[other] = r
	}

	for _, schema := range slices.Sorted(maps.Keys(s.Schemas)) {
		s.SetSchema(schema, WithoutRole(s.Schemas[schema], name))
	}
	s.Audit = WithoutRole(s.Audit, name)
	s.Defaults = withoutMatches(s.Defaults, func(d Default) bool { return is(d.Role) || is(d.Creator) })

	s.Masks = slices.Clone(s.Masks)
	for i, m := range s.Masks {
		s.Masks[i].Except = withoutMatches(m.Except, is)
	}
}

// RolesOf returns the roles that a policy names, also in pg_has_role.
func RolesOf(p wire.Policy) []string {
	return slices.Concat(p.Roles, TestedRoles(p.Using), TestedRoles(p.Check))
}

// TestedRoles returns the arguments of pg_has_role in an expression, which may be nil.
func TestedRoles(condition *expr.Expr) (roles []string) {
	expr.Rewrite(condition, func(e *expr.Expr) *expr.Expr {
		isRoleTest := e.Op == expr.Call && e.Name == wire.HasRole
		if isRoleTest && len(e.Args) > 0 && e.Args[0].Lit != nil {
			roles = append(roles, e.Args[0].Lit.Text)
		}
		return e
	})
	return roles
}

// WithoutRole returns rules that do not name a role. It returns its argument, which may be nil, if that does not name
// the role.
func WithoutRole(rules *wire.Rules, role string) *wire.Rules {
	if !slices.Contains(RolesIn(rules), role) {
		return rules
	}
	next := *rules
	if next.Owner == role {
		next.Owner = ""
	}
	next.Grants = withoutMatches(next.Grants, func(g wire.Grant) bool { return g.Role == role })
	next.Policies = slices.Clone(next.Policies)
	for i, p := range next.Policies {
		next.Policies[i].Roles = withoutMatches(p.Roles, func(other string) bool { return other == role })
	}
	return &next
}

// RolesIn returns the roles that rules name, possibly more than once. rules may be nil.
func RolesIn(rules *wire.Rules) (roles []string) {
	if rules == nil {
		return nil
	}
	roles = append(roles, rules.Owner)
	for _, g := range rules.Grants {
		roles = append(roles, g.Role)
	}
	for _, p := range rules.Policies {
		roles = append(roles, p.Roles...)
	}
	return roles
}

package rights

import (
	"maps"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/api/credential"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/objdef"
)

// Add adds the roles, schema rules, default privileges and masks of a backup that s lacks. Existing rules stay
// unchanged.
func (s *State) Add(from *State) {
	s.Roles = union(from.Roles, s.Roles)
	s.Schemas = union(from.Schemas, s.Schemas)
	s.Defaults = slices.Clone(s.Defaults)
	for _, d := range from.Defaults {
		if !slices.Contains(s.Defaults, d) {
			s.changeDefault(d, false)
		}
	}

	for _, m := range from.Masks {
		if _, exists := s.MaskOf(m.Tag); exists {
			continue
		}
		for slices.ContainsFunc(s.Masks, func(other objdef.Mask) bool { return other.Name == m.Name }) {
			m.Name += "_restored"
		}
		m.Except = withoutMatches(m.Except, func(role string) bool { return s.CheckRoles(role) != nil })
		s.Masks = append(slices.Clip(s.Masks), m)
	}
}

// union returns the entries of both maps, and of preferred if both have a key.
func union[V any](other, preferred map[string]V) map[string]V {
	if len(other) == 0 {
		return preferred
	}
	all := maps.Clone(other)
	maps.Copy(all, preferred)
	return all
}

// WithKnownRoles returns the rules of a backup without the roles that do not exist, so that a later role with such a
// name gets no privileges. rules may be nil.
func (s *State) WithKnownRoles(rules *wire.Rules) *wire.Rules {
	for _, role := range RolesIn(rules) {
		if role != "" && !strings.HasPrefix(role, wire.CredentialOwner) && s.CheckRoles(role) != nil {
			rules = WithoutRole(rules, role)
		}
	}
	return rules
}

// Admins returns the sorted names of the users who are members of the role admin.
func (s *State) Admins() (users []string) {
	for _, name := range slices.Sorted(maps.Keys(s.Roles)) {
		if s.Roles[name].Login && slices.Contains(s.roleClosure(name), Admin) {
			users = append(users, name)
		}
	}
	return users
}

// CheckMemberships rejects memberships that no statement can create. A backup is not trusted.
func (s *State) CheckMemberships() error {
	for name, r := range s.Roles {
		changesBuiltIn := !credential.Role(name).IsUser() && r.MemberOf != nil
		if changesBuiltIn || slices.Contains(r.MemberOf, string(credential.Node)) {
			return invalid("the backup changes the memberships of a built-in role")
		}
	}
	return nil
}

package rights

import (
	"maps"
	"slices"

	"github.com/tarnlake/tarn/api/credential"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/objdef"
	"github.com/tarnlake/tarn/internal/pki"
	"github.com/tarnlake/tarn/internal/transport"
)

// UserFor returns the name of an account's user, which may not exist yet. A user keeps its name if the provider renames
// the account. An account never gets a role that already exists.
func (s *State) UserFor(c transport.Claims) (string, error) {
	named, isTaken := s.Roles[c.Name]
	switch {
	case c.Account.Subject == "":
		return "", invalid("the login has no account")
	case named.Account == c.Account:
		return c.Name, nil
	}
	for name, r := range s.Roles {
		if r.Account == c.Account && s.isFirstOf(c.Account, name) {
			return name, nil
		}
	}

	switch {
	case !credential.IsName(c.Name):
		return "", fault.Errorf(fault.Unauthenticated, "%s is not a valid user name", credential.Quote(c.Name)).
			WithHint("a name has %s; an administrator can choose another --user-claim", pki.NameRule)
	case isTaken || !credential.Role(c.Name).IsUser():
		return "", fault.Errorf(fault.Unauthenticated, "the name %s belongs to another user or role", c.Name).
			WithHint("an administrator can rename your account at the identity provider, or drop the other user")
	}
	return c.Name, nil
}

// isFirstOf reports whether no user of an account sorts before name. A restore can give an account a second user.
func (s *State) isFirstOf(a wire.Account, name string) bool {
	for other, r := range s.Roles {
		if r.Account == a && other < name {
			return false
		}
	}
	return true
}

// GroupRoles returns the sorted roles that a user gets from groups: the existing roles with these names, except
// built-in roles and users.
func (s *State) GroupRoles(user string, groups []string) []string {
	roles := withoutMatches(groups, func(name string) bool {
		r, exists := s.Roles[name]
		isReserved := !credential.Role(name).IsUser()
		isUser := r.Login || r.Account != (wire.Account{})
		if !exists || isReserved || isUser {
			return true
		}
		return slices.Contains(s.roleClosure(name), user) // the membership would form a cycle
	})
	slices.Sort(roles)
	return slices.Compact(roles)
}

// AfterLogin returns the state in which a user from UserFor exists, and has the memberships and attributes of the
// claims. It returns s itself if nothing differs.
func (s *State) AfterLogin(user string, c transport.Claims) (*State, error) {
	old, exists := s.Roles[user]
	if exists && !old.Login {
		return nil, fault.Errorf(fault.Unauthenticated, "user %s is not permitted to log in", user).
			WithHint("an administrator can run: ALTER USER %s LOGIN", user)
	}

	r := wire.Role{
		Login:      true,
		Account:    c.Account,
		MemberOf:   s.GroupRoles(user, c.Groups),
		Attributes: withAttributes(old.Attributes, c.Attributes),
		Limits:     old.Limits,
	}
	if exists && slices.Equal(r.MemberOf, old.MemberOf) && maps.Equal(r.Attributes, old.Attributes) {
		return s, nil
	}

	next := *s
	if err := next.CreateRole(objdef.CreateRole{Name: user, IfNotExists: true}); err != nil {
		return nil, err
	}
	err := next.setRole(user, r)
	return &next, err
}

// withAttributes returns attributes after changes, in which nil removes an attribute.
func withAttributes(attributes map[string]string, changes map[string]*string) map[string]string {
	next := map[string]string{}
	maps.Copy(next, attributes)
	for name, value := range changes {
		delete(next, name)
		if value != nil {
			next[name] = *value
		}
	}
	if len(next) == 0 {
		return nil
	}
	return next
}

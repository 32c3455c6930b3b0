package auth

import (
	"time"

	"github.com/tarnlake/tarn/api/fault"
)

// CheckAdminLeft returns fault.Conflict if the change from s to next removes the last valid certificate or token with
// the role admin, because nobody could then issue or revoke anything. Node certificates do not count.
func (s State) CheckAdminLeft(next State, now time.Time) error {
	if !s.hasAdmin(now) || next.hasAdmin(now) {
		return nil
	}
	return fault.Errorf(fault.Conflict,
		"cannot revoke the last admin: nobody could manage tokens or certificates afterwards").
		WithHint("first create another admin: tarn cluster cert create NAME --role admin --out FILE; " +
			"to revoke it anyway: --force")
}

// RolesNamed returns the roles of the valid tokens and certificates with a name, in any order.
func (s State) RolesNamed(now time.Time, name string) (roles []Role) {
	for _, t := range s.Tokens {
		if t.Name == name && !expired(t.Expires, now) {
			roles = append(roles, t.Role)
		}
	}
	for _, c := range s.Certificates {
		if c.Name == name && !c.Revoked && now.Before(c.Expires) {
			roles = append(roles, c.Role)
		}
	}
	return roles
}

func (s State) hasAdmin(now time.Time) bool {
	for _, c := range s.Certificates {
		if c.Role == Admin && !c.Revoked && now.Before(c.Expires) {
			return true
		}
	}
	for _, t := range s.Tokens {
		if t.Role == Admin && (t.Expires.IsZero() || now.Before(t.Expires)) {
			return true
		}
	}
	return false
}

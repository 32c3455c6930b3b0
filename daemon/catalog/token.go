package catalog

import (
	"slices"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
)

func init() { register(&CreateToken{}, &RevokeToken{}, &IssueCertificate{}, &RevokeCertificate{}) }

// CreateToken stores an access token.
type CreateToken auth.AccessToken

func (*CreateToken) kind() changeKind { return changeKind{"create_token", onFollower} }

func (c *CreateToken) audit(*State, Result) audit.Entry {
	return audit.Entry{Change: "token create", Object: c.Name, Detail: string(c.Role) + ", id " + c.ID}
}

func (c *CreateToken) apply(s *State) (Result, error) {
	if err := checkCredential(s, c.Name, c.Role); err != nil {
		return Result{}, err
	}
	return s.changeTrust(func(t auth.State) (auth.State, error) { return t.WithToken(s.time, auth.AccessToken(*c)) })
}

// RevokeToken revokes access tokens by id or name. Without Force, the tokens of the last admin
// cannot be revoked.
type RevokeToken struct {
	Token string `json:"token"`
	Force bool   `json:"force,omitempty"`
}

func (*RevokeToken) kind() changeKind { return changeKind{"revoke_token", onFollower | onFullDisk} }

func (c *RevokeToken) audit(*State, Result) audit.Entry {
	return audit.Entry{Change: "token revoke", Object: c.Token}
}

func (c *RevokeToken) apply(s *State) (Result, error) {
	revoke := func(t auth.State) (auth.State, error) { return t.WithoutToken(c.Token) }
	return s.changeTrust(keepingAdmin(s.time, c.Force, revoke))
}

// IssueCertificate records a client certificate that was signed before.
type IssueCertificate auth.Certificate

func (*IssueCertificate) kind() changeKind { return changeKind{"issue_certificate", onFollower} }

func (c *IssueCertificate) audit(*State, Result) audit.Entry {
	return audit.Entry{Change: "cluster cert create", Object: c.Name, Detail: string(c.Role) + ", serial " + c.Serial}
}

func (c *IssueCertificate) apply(s *State) (Result, error) {
	if err := checkCredential(s, c.Name, c.Role); err != nil {
		return Result{}, err
	}
	return s.changeTrust(func(t auth.State) (auth.State, error) {
		return t.WithCertificate(s.time, auth.Certificate(*c))
	})
}

// RevokeCertificate revokes client certificates by serial or name. Without Force, the certificates
// of the last admin cannot be revoked.
type RevokeCertificate struct {
	Certificate string `json:"certificate"`
	Force       bool   `json:"force,omitempty"`
}

func (*RevokeCertificate) kind() changeKind {
	return changeKind{"revoke_certificate", onFollower | onFullDisk}
}

func (c *RevokeCertificate) audit(*State, Result) audit.Entry {
	return audit.Entry{Change: "cluster cert revoke", Object: c.Certificate}
}

func (c *RevokeCertificate) apply(s *State) (Result, error) {
	revoke := func(t auth.State) (auth.State, error) { return t.WithoutCertificate(c.Certificate) }
	return s.changeTrust(keepingAdmin(s.time, c.Force, revoke))
}

// checkCredential rejects a new token or certificate whose role cannot log in, or whose name stands for another
// identity. The name of a credential with a built-in role is its current_user, and decides whose queries it sees.
func checkCredential(s *State, name string, role auth.Role) error {
	switch {
	case role.IsUser():
		return s.Rights.CheckLogin(role)
	case s.Rights.Roles[name].Login:
		return fault.Errorf(fault.Conflict, "%q is the name of a user", name).
			WithHint("for that user: --role %s; otherwise choose another name", name)
	case role != auth.Admin && slices.Contains(s.trust.RolesNamed(s.time, name), auth.Admin):
		return fault.Errorf(fault.Conflict, "%q is the name of an administrator's token or certificate", name).
			WithHint("choose another name")
	}
	return nil
}

// checkUserName rejects a user with the name of a credential that has a built-in role; see checkCredential.
func checkUserName(s *State, name string) error {
	isBuiltIn := func(role auth.Role) bool { return !role.IsUser() }
	if s.Rights.Roles[name].Login && slices.ContainsFunc(s.trust.RolesNamed(s.time, name), isBuiltIn) {
		return fault.Errorf(fault.InvalidArgument, "%q is the name of a token or certificate with a built-in role",
			name).
			WithState(fault.DuplicateObject).
			WithHint("choose another name, or first: tarn token revoke %s", name)
	}
	return nil
}

// keepingAdmin wraps the revocation of a token or certificate, so that it fails if no admin is left, unless force is
// set.
func keepingAdmin(now time.Time, force bool, revoke trustChange) trustChange {
	return func(t auth.State) (auth.State, error) {
		next, err := revoke(t)
		if err != nil || force {
			return next, err
		}
		return next, t.CheckAdminLeft(next, now)
	}
}

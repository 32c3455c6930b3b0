package catalog

import (
	"time"

	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
)

func init() { register(&CreateToken{}, &RevokeToken{}, &IssueCertificate{}, &RevokeCertificate{}) }

// CreateToken stores an access token.
type CreateToken auth.AccessToken

func (*CreateToken) kind() kind { return kind{"create_token", onFollower} }

func (c *CreateToken) audit(*State, Result) audit.Entry {
	return audit.Entry{Change: "token create", Object: c.Name, Detail: string(c.Role) + ", id " + c.ID}
}

func (c *CreateToken) apply(s *State) (Result, error) {
	if err := s.Rights.CheckLogin(c.Role); err != nil {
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

func (*RevokeToken) kind() kind { return kind{"revoke_token", onFollower | onFullDisk} }

func (c *RevokeToken) audit(*State, Result) audit.Entry {
	return audit.Entry{Change: "token revoke", Object: c.Token}
}

func (c *RevokeToken) apply(s *State) (Result, error) {
	return s.changeTrust(keepingAdmin(s.time, c.Force, func(t auth.State) (auth.State, error) { return t.WithoutToken(c.Token) }))
}

// IssueCertificate records a client certificate that was signed before.
type IssueCertificate auth.Certificate

func (*IssueCertificate) kind() kind { return kind{"issue_certificate", onFollower} }

func (c *IssueCertificate) audit(*State, Result) audit.Entry {
	return audit.Entry{Change: "cluster cert issue", Object: c.Name, Detail: string(c.Role) + ", serial " + c.Serial}
}

func (c *IssueCertificate) apply(s *State) (Result, error) {
	if err := s.Rights.CheckLogin(c.Role); err != nil {
		return Result{}, err
	}
	return s.changeTrust(func(t auth.State) (auth.State, error) { return t.WithCertificate(s.time, auth.Certificate(*c)) })
}

// RevokeCertificate revokes client certificates by serial or name. Without Force, the certificates
// of the last admin cannot be revoked.
type RevokeCertificate struct {
	Certificate string `json:"certificate"`
	Force       bool   `json:"force,omitempty"`
}

func (*RevokeCertificate) kind() kind { return kind{"revoke_certificate", onFollower | onFullDisk} }

func (c *RevokeCertificate) audit(*State, Result) audit.Entry {
	return audit.Entry{Change: "cluster cert revoke", Object: c.Certificate}
}

func (c *RevokeCertificate) apply(s *State) (Result, error) {
	return s.changeTrust(keepingAdmin(s.time, c.Force, func(t auth.State) (auth.State, error) { return t.WithoutCertificate(c.Certificate) }))
}

// keepingAdmin wraps the revocation of a token or certificate, so that it fails if no admin is left, unless force is set.
func keepingAdmin(now time.Time, force bool, revoke func(auth.State) (auth.State, error)) func(auth.State) (auth.State, error) {
	return func(t auth.State) (auth.State, error) {
		next, err := revoke(t)
		if err != nil || force {
			return next, err
		}
		return next, t.CheckAdminLeft(next, now)
	}
}

package catalog

import (
	"strings"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/internal/transport"
)

func init() { register(&SetProvider{}, &Login{}, &Logout{}) }

// SetProvider replaces or removes the identity provider. The proposer has validated it.
type SetProvider wire.SetProvider

func (*SetProvider) kind() changeKind { return changeKind{"set_provider", onFollower | onFullDisk} }

func (c *SetProvider) audit(*State, Result) audit.Entry {
	if c.Provider == nil {
		return audit.Entry{Change: "login provider drop"}
	}
	return audit.Entry{Change: "login provider set", Object: c.Provider.Issuer, Detail: "client " + c.Provider.ClientID}
}

func (c *SetProvider) apply(s *State) (Result, error) {
	return s.changeTrust(func(t auth.State) (auth.State, error) { return t.WithProvider(c.Provider), nil })
}

// Login creates or updates the user of an ID token that the proposer has verified, and stores or extends a login token.
// A renewal that changes only the token's expiry is a Result.Duplicate.
type Login struct {
	ClientID string           `json:"client_id"` // the audience of the ID token
	Claims   transport.Claims `json:"claims"`
	Token    auth.AccessToken `json:"token"`
	Renews   string           `json:"renews,omitempty"` // the id of a token, which must not have been revoked
}

func (*Login) kind() changeKind { return changeKind{"login", onFollower | onFullDisk | routine} }

func (c *Login) audit(before *State, _ Result) audit.Entry {
	detail := "token " + c.Token.ID
	if roles := before.Rights.GroupRoles(c.Token.Name, c.Claims.Groups); roles != nil {
		detail += ", roles " + strings.Join(roles, ", ")
	}
	return audit.Entry{Change: "user login", Object: c.Token.Name, Detail: detail}
}

func (c *Login) apply(s *State) (Result, error) {
	user, err := s.Rights.UserFor(c.Claims)
	if err != nil {
		return Result{}, err
	}

	p := s.trust.Provider
	isSameProvider := p != nil && p.Issuer == c.Claims.Account.Issuer && p.ClientID == c.ClientID
	switch {
	case !isSameProvider || user != string(c.Token.Role):
		return Result{}, fault.Errorf(fault.Conflict, "the identity provider or the user was changed during the login").
			WithHint("try again")
	case c.Renews != "" && s.trust.Tokens[c.Renews].Role != c.Token.Role:
		return Result{}, auth.ErrLoginRevoked
	}

	before := s.Rights
	if err := updateUser(s, user, c.Claims); err != nil {
		return Result{}, err
	}
	_, err = s.changeTrust(func(t auth.State) (auth.State, error) { return t.WithLogin(s.time, c.Token) })
	return Result{Duplicate: c.Renews == c.Token.ID && s.Rights == before}, err
}

// updateUser applies the claims of a login to a user. It changes s.Rights only if they differ, because that resets all
// watchers.
func updateUser(s *State, user string, claims transport.Claims) error {
	next, err := s.Rights.AfterLogin(user, claims)
	switch {
	case err != nil || next == s.Rights:
		return err
	case s.follow != nil:
		return fault.Errorf(fault.ReadOnly,
			"user %s is new or has other groups or attributes, and a read-only standby cannot change users", user).
			WithHint("log in at the primary cluster, and wait for its next backup")
	}
	*s.editRights() = *next
	return checkUserName(s, user)
}

// Logout revokes a login token.
type Logout struct {
	Token string `json:"token"` // its id
}

func (*Logout) kind() changeKind { return changeKind{"logout", onFollower | onFullDisk | routine} }

func (c *Logout) audit(before *State, _ Result) audit.Entry {
	return audit.Entry{Change: "user logout", Object: before.trust.Tokens[c.Token].Name, Detail: "token " + c.Token}
}

func (c *Logout) apply(s *State) (Result, error) {
	if !s.trust.Tokens[c.Token].Login {
		return Result{}, fault.Errorf(fault.InvalidArgument, "the caller has no login token").
			WithHint("tarn token revoke NAME")
	}
	return s.changeTrust(func(t auth.State) (auth.State, error) { return t.WithoutTokenID(c.Token), nil })
}

package admin

import (
	"context"
	"crypto/rand"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/auth/openid"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/replica"
	"github.com/tarnlake/tarn/daemon/cluster/peer"
	"github.com/tarnlake/tarn/daemon/sql/action"
	"github.com/tarnlake/tarn/internal/transport"
)

// Logins exchanges the ID tokens of an identity provider for login tokens. Until an ID token is verified, it reads only
// this node's catalog replica, so that anonymous callers cause no work on other nodes.
type Logins struct {
	tokens *tokens
	client *openid.Client
}

// NewLogins returns the Logins of the node with the UUID self. peers is nil without a cluster.
func NewLogins(c *replica.Catalog, self string, peers *peer.Client) *Logins {
	return &Logins{tokens: &tokens{catalog: c, self: self, peers: peers}, client: openid.New()}
}

func (s *Logins) register(h action.Handlers) {
	action.Handle(h, wire.ActionSetProvider, s.setProvider)
	action.Handle(h, wire.ActionProvider, s.newestProvider)
	action.Handle(h, wire.ActionLogout, s.logout)
}

func (s *Logins) setProvider(ctx context.Context, req wire.SetProvider) (none wire.None, err error) {
	if _, err := trustState(ctx, s.tokens.catalog); err != nil {
		return none, err
	}
	if req.Provider != nil {
		if err := openid.Check(ctx, *req.Provider); err != nil {
			return none, err
		}
	}
	return none, s.tokens.publish(ctx, (*catalog.SetProvider)(&req))
}

func (s *Logins) newestProvider(ctx context.Context, _ wire.None) (wire.Provider, error) {
	if _, err := trustState(ctx, s.tokens.catalog); err != nil {
		return wire.Provider{}, err
	}
	return s.Provider()
}

// Provider returns the identity provider. It fails with fault.Unsupported if there is none.
func (s *Logins) Provider() (wire.Provider, error) {
	if p := s.tokens.catalog.View().Trust().Provider; p != nil {
		return *p, nil
	}
	return wire.Provider{}, fault.Errorf(fault.Unsupported, "the cluster has no identity provider").
		WithHint("an administrator can run: tarn login provider set ISSUER --client-id ID")
}

func (s *Logins) logout(ctx context.Context, _ wire.None) (wire.None, error) {
	caller, _ := auth.PrincipalOf(ctx)
	if caller.Via != auth.ViaToken {
		return wire.None{}, fault.Errorf(fault.InvalidArgument, "the caller has no login token")
	}
	return wire.None{}, s.tokens.publish(ctx, &catalog.Logout{Token: caller.ID})
}

// Login verifies an ID token, and returns a login token. Without one, it describes the device flow of the provider.
func (s *Logins) Login(ctx context.Context, req transport.Login) (res transport.LoginResult, err error) {
	p, err := s.Provider()
	if err != nil {
		return res, err
	}
	if req == (transport.Login{}) {
		res.DeviceFlow, err = s.client.DeviceFlow(ctx, p)
		return res, err
	}

	claims, err := s.client.Verify(ctx, p, req.IDToken)
	if err != nil {
		return res, err
	}
	text, token, err := s.issue(ctx, p, claims, req.Renew)
	return transport.LoginResult{User: token.Name, Token: text, Lifetime: p.Lifetime}, err
}

// issue stores a login token for verified claims. If renew is a valid login token, that token is extended, so that its
// connections, statements and S3 key stay valid.
func (s *Logins) issue(
	ctx context.Context, p wire.Provider, claims transport.Claims, renew string,
) (text string, token auth.AccessToken, err error) {
	view, err := s.tokens.catalog.Read(ctx)
	if err != nil {
		return "", token, err
	}
	user, err := view.Rights.UserFor(claims)
	if err != nil {
		return "", token, err
	}
	now := s.tokens.catalog.Now()
	text, token, err = auth.NewLoginToken(now, rand.Reader, auth.Role(user), p.Lifetime)
	var old auth.AccessToken
	if err == nil && renew != "" {
		old, err = view.Trust().Renewable(auth.Role(user), renew)
	}
	if err != nil {
		return "", token, err
	}

	if now.Before(old.Expires) {
		old.Expires = token.Expires
		text = renew
		token = old
	}
	return text, token, s.tokens.publish(ctx, &catalog.Login{
		ClientID: p.ClientID,
		Claims:   claims,
		Token:    token,
		Renews:   old.ID,
	})
}

// LoginURL returns the provider's page at which a browser logs in.
func (s *Logins) LoginURL(ctx context.Context, r openid.Redirect) (string, error) {
	p, err := s.Provider()
	if err != nil {
		return "", err
	}
	return s.client.LoginURL(ctx, p, r)
}

// Exchange logs in a browser that has returned from the provider with an authorization code. Nobody learns the token's
// text.
func (s *Logins) Exchange(ctx context.Context, r openid.Redirect, code string) (auth.AccessToken, error) {
	p, err := s.Provider()
	if err != nil {
		return auth.AccessToken{}, err
	}
	claims, err := s.client.Exchange(ctx, p, r, code)
	if err != nil {
		return auth.AccessToken{}, err
	}
	_, token, err := s.issue(ctx, p, claims, "")
	return token, err
}

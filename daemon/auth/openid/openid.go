// Package openid is a node's client of an OpenID Connect provider. It verifies ID tokens, and runs the console's
// authorization code flow. Callers have no credentials yet, so their number never determines the load on the provider.
// See docs/internals/security.md#logging-in-with-openid-connect.
package openid

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"github.com/tarnlake/tarn/api/credential"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/pki"
	"github.com/tarnlake/tarn/internal/transport"
	"golang.org/x/oauth2"
)

// Limits of a login.
const (
	minLifetime  = 10 * time.Second
	maxLifetime  = 24 * time.Hour
	maxTokenAge  = 10 * time.Minute // an older ID token may have outdated groups, whatever its expiry
	maxExchanges = 8                // concurrent authorization codes
)

// Client calls identity providers. It is safe for concurrent use.
type Client struct {
	http      *http.Client
	exchanges chan struct{}
}

// New returns a client with an empty cache.
func New() *Client {
	return &Client{
		http:      &http.Client{Transport: &cachingTransport{cache: map[string]cached{}}},
		exchanges: make(chan struct{}, maxExchanges),
	}
}

// Check rejects invalid settings, and a provider that does not answer.
func Check(ctx context.Context, p wire.Provider) error {
	switch {
	case !isSecure(p.Issuer):
		return fault.Errorf(fault.InvalidArgument, "the issuer %s is neither an https URL nor an http URL on loopback",
			credential.Quote(p.Issuer))
	case p.ClientID == "" || p.UserClaim == "" || p.GroupsClaim == "":
		return fault.Errorf(fault.InvalidArgument,
			"the client id, the user claim and the groups claim must not be empty")
	case p.Lifetime < minLifetime || p.Lifetime > maxLifetime:
		return fault.Errorf(fault.InvalidArgument,
			"the lifetime of login tokens must be between 10 seconds and 24 hours")
	}
	for name, claim := range p.Attributes {
		if name == "" || claim == "" {
			return fault.Errorf(fault.InvalidArgument, "an attribute needs a name and a claim").
				WithHint("--attribute country=address.country")
		}
	}
	_, err := New().discover(ctx, p)
	return err
}

func isSecure(address string) bool {
	u, err := url.Parse(address)
	if err != nil {
		return false
	}
	ip, _ := netip.ParseAddr(u.Hostname())
	return u.Scheme == "https" || (u.Scheme == "http" && (ip.IsLoopback() || u.Hostname() == "localhost"))
}

func (c *Client) discover(ctx context.Context, p wire.Provider) (*oidc.Provider, error) {
	found, err := oidc.NewProvider(oidc.ClientContext(ctx, c.http), p.Issuer)
	if err != nil {
		return nil, fault.Errorf(fault.Unavailable, "the identity provider %s is unavailable: %.300s",
			p.Issuer, err.Error()).
			WithHint("check that the nodes can reach it and trust its certificate; existing tokens still work")
	}
	return found, nil
}

// DeviceFlow returns the parameters for tarn login.
func (c *Client) DeviceFlow(ctx context.Context, p wire.Provider) (transport.DeviceFlow, error) {
	found, err := c.discover(ctx, p)
	if err != nil {
		return transport.DeviceFlow{}, err
	}
	at := found.Endpoint()
	if !isSecure(at.DeviceAuthURL) || !isSecure(at.TokenURL) {
		return transport.DeviceFlow{}, fault.Errorf(fault.Unsupported,
			"the identity provider %s has no device authorization endpoint with TLS", p.Issuer).
			WithHint("an administrator can enable the device authorization grant at the provider")
	}
	flow := transport.DeviceFlow{
		ClientID:  p.ClientID,
		Scopes:    scopes(p),
		DeviceURL: at.DeviceAuthURL,
		TokenURL:  at.TokenURL,
	}
	var revocation struct {
		URL string `json:"revocation_endpoint"`
	}
	if found.Claims(&revocation) == nil && isSecure(revocation.URL) {
		flow.RevocationURL = revocation.URL
	}
	return flow, nil
}

func scopes(p wire.Provider) []string { return append([]string{oidc.ScopeOpenID}, p.Scopes...) }

// Verify returns the claims of an ID token. It fails with fault.Unauthenticated unless the provider has recently issued
// it to Tarn.
func (c *Client) Verify(ctx context.Context, p wire.Provider, idToken string) (transport.Claims, error) {
	return c.verify(ctx, p, idToken, "")
}

// verify also requires a nonce, unless that is empty.
func (c *Client) verify(ctx context.Context, p wire.Provider, idToken, nonce string) (transport.Claims, error) {
	found, err := c.discover(ctx, p)
	if err != nil {
		return transport.Claims{}, err
	}
	token, err := found.Verifier(&oidc.Config{ClientID: p.ClientID}).Verify(ctx, idToken)
	var all claims
	if err == nil {
		err = token.Claims(&all)
	}

	switch party, hasParty := all["azp"]; {
	case err != nil:
		return transport.Claims{}, refused("%.300s", err.Error())
	case hasParty && all.text("azp") != p.ClientID:
		return transport.Claims{}, refused("it was issued to the client %s", party)
	case time.Since(token.IssuedAt).Abs() > maxTokenAge:
		return transport.Claims{}, refused("it was issued at %s, which is not within ten minutes of the node's time",
			pki.Stamp(token.IssuedAt))
	case nonce != "" && token.Nonce != nonce:
		return transport.Claims{}, refused("its nonce belongs to another login")
	case token.Subject == "":
		return transport.Claims{}, refused("it has no subject")
	}
	return all.read(p, token.Subject)
}

func refused(format string, args ...any) error {
	return fault.Errorf(fault.Unauthenticated, "the ID token is refused: "+format, args...)
}

// Redirect is one browser's authorization code flow. The node stores nothing about it.
type Redirect struct {
	Callback string // the redirect URI
	State    string
	Verifier string // of PKCE (RFC 7636); it is secret, and the nonce is derived from it
}

func (r Redirect) nonce() string {
	sum := sha256.Sum256([]byte("nonce " + r.Verifier))
	return hex.EncodeToString(sum[:])
}

func (c *Client) codeFlow(ctx context.Context, p wire.Provider, r Redirect) (*oauth2.Config, error) {
	found, err := c.discover(ctx, p)
	if err != nil {
		return nil, err
	}
	flow := &oauth2.Config{ClientID: p.ClientID, Endpoint: found.Endpoint(), RedirectURL: r.Callback}
	flow.Endpoint.AuthStyle = oauth2.AuthStyleInParams
	// the console renews nothing
	flow.Scopes = slices.DeleteFunc(scopes(p), func(scope string) bool { return scope == oidc.ScopeOfflineAccess })
	return flow, nil
}

// LoginURL returns the provider's page to which the browser is redirected.
func (c *Client) LoginURL(ctx context.Context, p wire.Provider, r Redirect) (string, error) {
	flow, err := c.codeFlow(ctx, p, r)
	if err != nil {
		return "", err
	}
	return flow.AuthCodeURL(r.State, oauth2.S256ChallengeOption(r.Verifier), oidc.Nonce(r.nonce())), nil
}

// Exchange returns the claims for the authorization code with which a browser has returned.
func (c *Client) Exchange(ctx context.Context, p wire.Provider, r Redirect, code string) (transport.Claims, error) {
	select {
	case c.exchanges <- struct{}{}:
		defer func() { <-c.exchanges }()
	default:
		return transport.Claims{}, fault.Errorf(fault.Unavailable, "too many logins are in progress").
			WithHint("try again")
	}

	flow, err := c.codeFlow(ctx, p, r)
	if err != nil {
		return transport.Claims{}, err
	}
	tokens, err := flow.Exchange(oidc.ClientContext(ctx, c.http), code, oauth2.VerifierOption(r.Verifier))
	if err != nil {
		return transport.Claims{}, fault.Errorf(fault.Unauthenticated,
			"the identity provider did not complete the login: %.300s", err.Error())
	}
	idToken, _ := tokens.Extra("id_token").(string)
	return c.verify(ctx, p, idToken, r.nonce())
}

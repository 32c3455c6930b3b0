// Package login is the client side of tarn login: the device flow, the file with the saved login, and its renewal.
//
// A renewal gets a new ID token from the identity provider, with which a node extends the login token. The processes of
// a user share the file, and lock it, because a provider may accept each refresh token only once.
package login

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/retry"
	"github.com/tarnlake/tarn/internal/transport"
	"golang.org/x/oauth2"
)

// Login is a saved login. The Python package reads its JSON too.
type Login struct {
	User    string `json:"user"`
	Token   string `json:"token"`
	CA      string `json:"ca"`       // PEM
	Expires int64  `json:"expires"`  // Unix time
	RenewAt int64  `json:"renew_at"` // Unix time of the next attempt

	RefreshToken string               `json:"refresh_token,omitempty"`
	Provider     transport.DeviceFlow `json:"provider"`
}

// IsValid reports whether the token has not expired.
func (l Login) IsValid() bool { return time.Now().Unix() < l.Expires }

func (l Login) isDue() bool { return time.Now().Unix() >= l.RenewAt }

// Cluster is a cluster at which a user logs in.
type Cluster struct {
	Addr string // as for rpc.Dial
	CA   []byte // PEM; nil: the saved login's CA
	File string // of the saved login

	caFiles []string // the sources of CA
}

// Limits of a renewal.
const (
	requestTime = 5 * time.Second
	retryTime   = 30 * time.Second
	pollTime    = time.Second // for changes of the file by other processes, and for the end of a system suspend
)

func oauth(ctx context.Context, p transport.DeviceFlow) (context.Context, *oauth2.Config) {
	at := oauth2.Endpoint{DeviceAuthURL: p.DeviceURL, TokenURL: p.TokenURL, AuthStyle: oauth2.AuthStyleInParams}
	return context.WithValue(ctx, oauth2.HTTPClient, &http.Client{Timeout: requestTime}),
		&oauth2.Config{ClientID: p.ClientID, Scopes: p.Scopes, Endpoint: at}
}

// providerError distinguishes a refusal by the provider from an outage.
func providerError(ctx context.Context, err error) error {
	refusal, answered := errors.AsType[*oauth2.RetrieveError](err)
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case answered && refusal.ErrorCode != "" && refusal.Response.StatusCode < http.StatusInternalServerError:
		return fault.Errorf(fault.Unauthenticated, "the identity provider refused the login: %.300s",
			cmp.Or(refusal.ErrorDescription, refusal.ErrorCode)).
			WithHint("tarn login")
	}
	return fault.Errorf(fault.Unavailable, "the identity provider is unavailable: %.300s", err.Error()).
		WithHint("try again later")
}

// Start logs in by the device flow, and saves the login. show must tell the user to open a page and to confirm a code.
func (c Cluster) Start(ctx context.Context, show func(page, code string)) (Login, error) {
	l := Login{CA: string(c.CA)}
	found, err := c.call(ctx, l, transport.Login{})
	if err != nil {
		return l, err
	}
	l.Provider = found.DeviceFlow
	tokens, err := authorizeDevice(ctx, l.Provider, show)
	if err != nil {
		return l, err
	}

	l.RefreshToken = tokens.RefreshToken
	if err := c.exchange(ctx, &l, tokens); err != nil {
		return l, err
	}
	return l, c.locked(func() error { return c.save(l) })
}

func authorizeDevice(ctx context.Context, p transport.DeviceFlow, show func(page, code string)) (*oauth2.Token, error) {
	ctx, flow := oauth(ctx, p)
	verifier := oauth2.GenerateVerifier() // Keycloak requires PKCE in all flows of a client, or in none
	device, err := flow.DeviceAuth(ctx, oauth2.S256ChallengeOption(verifier))
	if err != nil {
		return nil, providerError(ctx, err)
	}

	show(cmp.Or(device.VerificationURIComplete, device.VerificationURI), device.UserCode)
	tokens, err := flow.DeviceAccessToken(ctx, device, oauth2.VerifierOption(verifier))
	switch {
	case err == nil:
		return tokens, nil
	case !device.Expiry.IsZero() && time.Now().After(device.Expiry):
		return nil, fault.Errorf(fault.Unauthenticated, "the code expired before it was confirmed").
			WithHint("tarn login")
	}
	return nil, providerError(ctx, err)
}

// Authorities returns the CA certificates with which the nodes are verified.
func (c Cluster) Authorities(l Login) []byte {
	if c.CA != nil {
		return c.CA
	}
	return []byte(l.CA)
}

// options returns the options for a client that follows the authorities in the files of CA, or else in the saved login.
func (c Cluster) options(l Login, token func() string) []rpc.Option {
	withToken := rpc.WithTokenSource(token, c.Authorities(l))
	if c.CA != nil {
		return []rpc.Option{withToken, rpc.WithReload(c.caFiles...)}
	}
	saved := func() []byte {
		pem, _ := c.SavedAuthorities() // the client ignores an empty result
		return pem
	}
	return []rpc.Option{withToken, rpc.WithAuthoritySource(saved)}
}

func (c Cluster) call(ctx context.Context, l Login, req transport.Login) (transport.LoginResult, error) {
	n, err := rpc.Dial(ctx, c.Addr, c.options(l, nil)...)
	if err != nil {
		return transport.LoginResult{}, err
	}
	defer n.Close()
	return n.Login(ctx, req)
}

// exchange gets or extends the login token of l with the provider's ID token.
func (c Cluster) exchange(ctx context.Context, l *Login, tokens *oauth2.Token) error {
	idToken, _ := tokens.Extra("id_token").(string)
	if idToken == "" {
		return fault.Errorf(fault.Unauthenticated, "the identity provider returned no ID token").WithHint("tarn login")
	}
	now := time.Now()
	got, err := c.call(ctx, *l, transport.Login{IDToken: idToken, Renew: l.Token})
	if err != nil {
		return err
	}
	l.User = got.User
	l.Token = got.Token
	l.Expires = now.Add(got.Lifetime).Unix()
	l.RenewAt = now.Add(got.Lifetime / 4).Unix() // early, so that the token outlasts an outage of the provider
	return nil
}

// Current returns the saved login, and renews it first if that is due. After a failed renewal it returns the error,
// together with the login, which may still be valid.
func (c Cluster) Current(ctx context.Context) (Login, error) {
	return c.renewIf(ctx, func(l Login) bool { return l.isDue() || !l.IsValid() })
}

func (c Cluster) renewIf(ctx context.Context, isNeeded func(Login) bool) (Login, error) {
	l, err := c.load()
	if err != nil || !isNeeded(l) {
		return l, err
	}
	err = c.locked(func() (err error) {
		l, err = c.load()
		if err != nil || !isNeeded(l) { // another process was faster
			return err
		}
		l.RenewAt = time.Now().Add(retryTime).Unix()
		failure := c.renew(ctx, &l)
		return cmp.Or(c.save(l), failure)
	})
	return l, err
}

func (c Cluster) renew(ctx context.Context, l *Login) error {
	if l.RefreshToken == "" {
		return fault.Errorf(fault.Unauthenticated,
			"the login cannot be renewed, because the identity provider has issued no refresh token").
			WithHint("tarn login")
	}
	whole, flow := oauth(context.WithoutCancel(ctx), l.Provider) // a cancellation would lose the next refresh token
	tokens, err := flow.TokenSource(whole, &oauth2.Token{RefreshToken: l.RefreshToken}).Token()
	if err != nil {
		return providerError(ctx, err)
	}
	l.RefreshToken = tokens.RefreshToken
	if err := c.save(*l); err != nil {
		return err
	}

	ctx, cancel := context.WithTimeout(ctx, 3*requestTime) // other processes wait for the lock
	defer cancel()
	return c.exchange(ctx, l, tokens)
}

// Keep renews a login in the background until ctx ends, and returns the source of its token. It adopts a new login of
// the same user. warn gets the failures, without repetitions.
func (c Cluster) Keep(ctx context.Context, first Login, warn func(error)) (token func() string) {
	var current atomic.Pointer[string]
	current.Store(&first.Token)
	go func() {
		warned := ""
		for retry.Sleep(ctx, pollTime) == nil {
			l, err := c.renewIf(ctx, Login.isDue)
			if l.User == first.User {
				current.Store(&l.Token)
			}
			if err != nil && ctx.Err() == nil && err.Error() != warned {
				warned = err.Error()
				warn(err)
			}
		}
	}()
	return func() string { return *current.Load() }
}

// End deletes the saved login, and then revokes its tokens. warn gets a failure to revoke the refresh token.
func (c Cluster) End(ctx context.Context, warn func(error)) error {
	var l Login
	err := c.locked(func() error {
		l, _ = c.load() // under the lock, because a renewal replaces the refresh token; a damaged file has no tokens
		return c.remove()
	})
	if err != nil {
		return err
	}
	err = c.revokeToken(ctx, l)
	if failure := l.revokeRefreshToken(ctx); failure != nil {
		warn(failure)
	}
	return err
}

// revokeRefreshToken implements RFC 7009.
func (l Login) revokeRefreshToken(ctx context.Context) error {
	if l.RefreshToken == "" || l.Provider.RevocationURL == "" {
		return nil
	}
	form := url.Values{
		"token":           {l.RefreshToken},
		"token_type_hint": {"refresh_token"},
		"client_id":       {l.Provider.ClientID},
	}
	req, err := http.NewRequestWithContext(
		ctx, http.MethodPost, l.Provider.RevocationURL, strings.NewReader(form.Encode()),
	)
	if err != nil {
		return err
	}
	req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	res, err := (&http.Client{Timeout: requestTime}).Do(req)
	if err != nil {
		return err
	}
	defer res.Body.Close()
	if res.StatusCode != http.StatusOK {
		return fault.Errorf(fault.Unavailable, "%s answered with status %d", l.Provider.RevocationURL, res.StatusCode)
	}
	return nil
}

func (c Cluster) revokeToken(ctx context.Context, l Login) error {
	if !l.IsValid() {
		return nil
	}
	n, err := rpc.Dial(ctx, c.Addr, rpc.WithToken(l.Token, c.Authorities(l)))
	if err == nil {
		defer n.Close()
		err = rpc.Do(ctx, n, wire.ActionLogout, wire.None{})
		if err == nil || fault.IsCode(err, fault.Unauthenticated) {
			return nil
		}
	}
	return fault.Errorf(fault.FromError(err).Code,
		"the saved login was deleted, but its token stays valid until it expires: %w", err)
}

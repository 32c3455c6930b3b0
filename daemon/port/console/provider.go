package console

import (
	"context"
	"crypto/rand"
	"net/http"
	"strings"

	"github.com/tarnlake/tarn/api/credential"
	"github.com/tarnlake/tarn/api/fault"
)

// Provider logs browsers in at the cluster's identity provider, by OpenID Connect's authorization code flow.
type Provider struct {
	Exists   func() bool // the other functions are called only after it has returned true
	LoginURL func(context.Context, Redirect) (string, error)
	Exchange func(ctx context.Context, r Redirect, code string) (Login, error)
}

// Redirect is one browser's login at the identity provider. Its state and verifier are stored only in a cookie, so that
// anonymous browsers take no memory.
type Redirect struct {
	Callback string // the redirect URI
	State    string
	Verifier string // of PKCE
}

const (
	callbackPath    = "/login/callback"
	redirectSeconds = 600
)

func (c *Console) hasProvider() bool { return c.cfg.Provider.Exists != nil && c.cfg.Provider.Exists() }

func callbackURL(r *http.Request) string {
	if r.TLS == nil {
		return "http://" + r.Host + callbackPath
	}
	return "https://" + r.Host + callbackPath
}

// redirectCookie returns the cookie of a Redirect. A negative maxAge deletes it.
func redirectCookie(r *http.Request, value string, maxAge int) *http.Cookie {
	c := cookie(r, value)
	c.Name += "-login"
	c.Path = callbackPath
	c.MaxAge = maxAge
	return c
}

// withProvider serves a step of the login, if the cluster has an identity provider.
func (c *Console) withProvider(step func(http.ResponseWriter, *http.Request) error) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		v := &visit{w: w, r: r, hasProvider: c.hasProvider()}
		if !v.hasProvider {
			v.fail(
				fault.Errorf(fault.Unauthenticated, "The cluster has no identity provider.").WithHint("tarn console"),
			)
		} else if err := step(w, r); err != nil {
			v.fail(err)
		}
	}
}

func (c *Console) redirectToProvider(w http.ResponseWriter, r *http.Request) error {
	flow := Redirect{Callback: callbackURL(r), State: rand.Text(), Verifier: rand.Text() + rand.Text()}
	page, err := c.cfg.Provider.LoginURL(r.Context(), flow)
	if err != nil {
		return err
	}
	http.SetCookie(w, redirectCookie(r, flow.State+"."+flow.Verifier, redirectSeconds))
	http.Redirect(w, r, page, http.StatusSeeOther)
	return nil
}

func (c *Console) returnFromProvider(w http.ResponseWriter, r *http.Request) error {
	flow := Redirect{Callback: callbackURL(r)}
	used := redirectCookie(r, "", -1)
	if sent, err := r.Cookie(used.Name); err == nil {
		flow.State, flow.Verifier, _ = strings.Cut(sent.Value, ".")
	}
	answer := r.URL.Query()
	if flow.State == "" || !sameSecret(flow.State, answer.Get("state")) {
		return fault.Errorf(fault.Unauthenticated,
			"This login was not started in this browser, or is older than ten minutes.")
	}

	http.SetCookie(w, used)
	if reason := answer.Get("error"); reason != "" {
		return fault.Errorf(fault.Unauthenticated, "The identity provider refused the login: %s",
			credential.Clip(reason))
	}
	login, err := c.cfg.Provider.Exchange(r.Context(), flow, answer.Get("code"))
	if err != nil {
		return err
	}
	return c.startSession(w, r, login)
}

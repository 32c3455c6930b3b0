// Package logintest has an identity provider for tests of logins.
package logintest

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/json"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"github.com/coreos/go-oidc/v3/oidc/oidctest"
	"golang.org/x/oauth2"
)

// Claims are the fields of an ID token.
type Claims = map[string]any

// Provider is an OpenID Connect provider at which one account is always logged in. Each code and refresh token
// works once. It is safe for concurrent use.
type Provider struct {
	*httptest.Server
	Key      *ecdsa.PrivateKey
	Requests atomic.Int64
	IsDown   atomic.Bool

	mu      sync.Mutex
	account Claims
	grants  map[string]url.Values // the request that has created each code or refresh token
}

// NewSigningKey returns a random key for Sign.
func NewSigningKey() *ecdsa.PrivateKey {
	key, _ := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	return key
}

// NewProvider starts a provider with the account ana, which runs until the test ends.
func NewProvider(t testing.TB) *Provider {
	p := &Provider{Key: NewSigningKey(), grants: map[string]url.Values{}}
	p.account = Claims{
		"sub":                "1",
		"preferred_username": "ana",
		"groups":             []string{"/analyst", "admin", "unknown"},
		"address":            Claims{"country": "DE"},
	}
	p.Server = httptest.NewServer(p)
	t.Cleanup(p.Close)
	return p
}

// Set changes claims of the account.
func (p *Provider) Set(changes Claims) {
	p.mu.Lock()
	defer p.mu.Unlock()
	maps.Copy(p.account, changes)
}

// Sign returns an ID token of the account, with some other claims.
func (p *Provider) Sign(key *ecdsa.PrivateKey, changes Claims) string {
	all := Claims{"iss": p.URL, "aud": "tarn", "iat": time.Now().Unix(), "exp": time.Now().Add(time.Hour).Unix()}
	p.mu.Lock()
	maps.Copy(all, p.account)
	p.mu.Unlock()
	maps.Copy(all, changes)
	payload, _ := json.Marshal(all)
	return oidctest.SignIDToken(key, "key", oidc.ES256, string(payload))
}

func (p *Provider) grant(request url.Values) string {
	p.mu.Lock()
	defer p.mu.Unlock()
	code := rand.Text()
	p.grants[code] = request
	return code
}

// Redeem uses up the code or refresh token of a form, and returns the request that has created it.
func (p *Provider) Redeem(form url.Values) (request url.Values, ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	code := form.Get("code") + form.Get("device_code") + form.Get("refresh_token")
	request, ok = p.grants[code]
	delete(p.grants, code)
	return request, ok &&
		(form.Has("refresh_token") ||
			request.Get("code_challenge") == oauth2.S256ChallengeFromVerifier(form.Get("code_verifier")))
}

// ServeHTTP serves the endpoints of the provider.
func (p *Provider) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	p.Requests.Add(1)
	_ = r.ParseForm()
	answer := func(status int, body Claims) {
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(status)
		_ = json.NewEncoder(w).Encode(body)
	}

	switch path := r.URL.Path; {
	case p.IsDown.Load():
		http.Error(w, "maintenance", http.StatusServiceUnavailable)
	case path == "/.well-known/openid-configuration":
		answer(200, Claims{
			"issuer":                                p.URL,
			"authorization_endpoint":                p.URL + "/authorize",
			"token_endpoint":                        p.URL + "/token",
			"jwks_uri":                              p.URL + "/keys",
			"device_authorization_endpoint":         p.URL + "/device",
			"revocation_endpoint":                   p.URL + "/revoke",
			"id_token_signing_alg_values_supported": []string{oidc.ES256},
		})
	case path == "/device":
		answer(200, Claims{
			"device_code":      p.grant(r.Form),
			"user_code":        "WDJB-MJHT",
			"verification_uri": p.URL + "/confirm",
			"interval":         1,
			"expires_in":       600,
		})
	case path == "/revoke" && r.PostForm.Get("client_id") == "tarn":
		p.Redeem(url.Values{"refresh_token": r.PostForm["token"]})
	case path == "/authorize":
		http.Redirect(
			w, r, r.Form.Get("redirect_uri")+"?state="+r.Form.Get("state")+"&code="+p.grant(r.Form), http.StatusFound,
		)
	case path != "/token":
		keys := oidctest.Server{PublicKeys: []oidctest.PublicKey{{
			PublicKey: p.Key.Public(),
			KeyID:     "key",
			Algorithm: oidc.ES256,
		}}}
		keys.ServeHTTP(w, r)
	default:
		request, ok := p.Redeem(r.Form)
		if !ok {
			answer(400, Claims{"error": "invalid_grant"})
			return
		}
		answer(200, Claims{
			"access_token":  "unused",
			"refresh_token": p.grant(nil),
			"id_token":      p.Sign(p.Key, Claims{"nonce": request.Get("nonce")}),
		})
	}
}

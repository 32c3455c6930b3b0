package gateway

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/port/gateway/iceberg"
	"github.com/tarnlake/tarn/daemon/port/gateway/s3"
)

// anyone is a placeholder credential for a cluster without tokens, because clients require one.
const anyone = "anyone"

// catalogUser authenticates an Iceberg REST catalog request by its bearer token or AWS signature, and returns the user.
func (g *Gateway) catalogUser(r *http.Request) (user wire.User, err error) {
	scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	switch {
	case g.cluster.Open:
		return user, nil
	case scheme == "":
		return user, notAuthorized(`the request has no token; "tarn token create NAME" prints one`)
	case strings.EqualFold(scheme, "bearer"):
		user, err = g.identify(r.Context(), wire.Claim{Bearer: cmp.Or(strings.TrimSpace(token), anyone)})
	default:
		user, err = g.catalogSigner(r)
	}

	if refusal, is := errors.AsType[*s3.Error](err); is {
		return user, notAuthorized(refusal.Reason())
	}
	if user.Table != "" {
		return user, notAuthorized("temporary credentials for a table's files are not valid for the catalog")
	}
	return user, err
}

func notAuthorized(message string) error {
	return &catalogError{http.StatusUnauthorized, "NotAuthorizedException", message}
}

// login issues a bearer token that is valid for an hour. It supports the client credentials grant (RFC 6749) and token
// exchange (RFC 8693).
func (g *Gateway) login(r *request) error {
	const maxForm = 16 << 10
	refuse := func(status int, code, description string) error {
		r.reason = description
		writeJSON(r.w, status, object{"error": code, "error_description": description})
		return nil
	}

	r.Body = http.MaxBytesReader(r.w, r.Body, maxForm)
	if err := r.ParseForm(); err != nil {
		return refuse(http.StatusBadRequest, "invalid_request", "the body is not a form: "+err.Error())
	}
	claim, known := claimOf(r.Request)
	if !known {
		return refuse(http.StatusBadRequest, "unsupported_grant_type",
			"grant_type must be client_credentials or token-exchange")
	}

	session, err := g.sessionFor(r, claim)
	if refusal, is := errors.AsType[*s3.Error](err); is {
		return refuse(http.StatusUnauthorized, "invalid_client", refusal.Reason())
	}
	if err != nil {
		return err
	}
	writeJSON(r.w, http.StatusOK, object{
		"access_token":      session.Token,
		"token_type":        "bearer",
		"issued_token_type": "urn:ietf:params:oauth:token-type:access_token",
		"expires_in":        int(session.Expires.Sub(g.cfg.now()).Seconds()),
	})
	return nil
}

// claimOf extracts the credentials of a login request. The client secret is an access token, with any client id, or the
// secret of an S3 key.
func claimOf(r *http.Request) (claim wire.Claim, known bool) {
	id, secret, isBasic := r.BasicAuth()
	if !isBasic {
		id = r.Form.Get("client_id")
		secret = r.Form.Get("client_secret")
	}
	switch grant := r.Form.Get("grant_type"); {
	case grant != "client_credentials" && grant != "urn:ietf:params:oauth:grant-type:token-exchange":
		return claim, false
	case secret == "": // a secret takes precedence, because Java sends one when it exchanges an expired token
		return wire.Claim{Bearer: cmp.Or(r.Form.Get("subject_token"), anyone)}, true
	case id == "" || strings.HasPrefix(secret, "tarn_token_"):
		return wire.Claim{Bearer: secret}, true
	}
	return wire.Claim{KeyID: id, Secret: secret}, true
}

func (g *Gateway) sessionFor(r *request, claim wire.Claim) (session wire.Session, err error) {
	if !g.cluster.Open {
		r.user, err = g.identify(r.Context(), claim)
	}
	if err != nil {
		return session, err
	}
	return g.newSession(r.Context(), wire.NewSession{Login: claim})
}

func (g *Gateway) newSession(ctx context.Context, req wire.NewSession) (wire.Session, error) {
	if g.cluster.Open {
		return wire.Session{
			Token:   anyone,
			Key:     wire.AccessKey{ID: anyone, Secret: anyone},
			Expires: g.cfg.now().Add(time.Hour),
		}, nil
	}
	return ask(ctx, wire.User{}, g.lake.NewSession, req)
}

// vend issues temporary S3 credentials for a table's files, as Iceberg client properties (credential vending).
func (c call) vend(t *iceberg.Table) (map[string]string, error) {
	session, err := c.newSession(c.Context(), wire.NewSession{User: c.user.ID, Table: t.Table})
	return map[string]string{
		"s3.access-key-id":               session.Key.ID,
		"s3.secret-access-key":           session.Key.Secret,
		"s3.session-token":               session.Token,
		"s3.session-token-expires-at-ms": fmt.Sprint(session.Expires.UnixMilli()),
		"s3.region":                      s3.Region,
		"client.region":                  s3.Region,
		"client.refresh-credentials-endpoint": "v1/namespaces/" + url.QueryEscape(c.namespace) + "/tables/" +
			url.QueryEscape(c.table) + "/credentials",
	}, err
}

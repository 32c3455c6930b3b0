package auth

import (
	"context"
	"crypto/hmac"
	"crypto/sha1"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/tarnlake/tarn/api/credential"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/pki"
	"github.com/tarnlake/tarn/internal/transport"
)

// Signatures of S3 need a secret that both sides know, but the state has only hashes of tokens. So all secrets are
// derived from State.S3Root:
//
//	key id          TARN + id of the token
//	its secret      HMAC(root, "key", id of the token)
//	session token   id of the token . id of a table . expiry . HMAC(root, "session", these)
//	its secret      HMAC(root, "session key", session token)
//
// Nothing else is stored, every node can verify all of them, and they end with the token.

const (
	s3RootSize    = 32
	keyPrefix     = "TARN"
	sessionPrefix = "tarn_session_"
	sessionLife   = time.Hour

	// A presigned URL is valid for up to a week, and the clock of a client may be ahead.
	scopeBefore = 8 * 24 * time.Hour
	scopeAfter  = time.Hour
)

// NewS3Root returns a random root secret, from which all S3 keys are derived (State.S3Root).
func NewS3Root(random io.Reader) ([]byte, error) { return randomBytes(random, s3RootSize) }

// WithS3Root returns s with the root secret for S3 keys. An existing root stays, so that concurrent proposals agree.
func (s State) WithS3Root(root []byte) (State, error) {
	if len(root) != s3RootSize {
		return s, fault.Errorf(fault.InvalidArgument, "the root secret for S3 keys must have %d bytes", s3RootSize)
	}
	if s.S3Root == nil {
		s.S3Root = root
	}
	return s, nil
}

func mac(key []byte, text string) []byte {
	h := hmac.New(sha256.New, key)
	h.Write([]byte(text))
	return h.Sum(nil)
}

// derive derives a 240-bit secret from the S3 root secret.
func (s State) derive(purpose, text string) string {
	if len(s.S3Root) != s3RootSize {
		panic("BUG: a secret is derived before the cluster has a root")
	}
	return base64.RawURLEncoding.EncodeToString(mac(s.S3Root, purpose+"\x00"+text)[:30])
}

func keyID(token string) string { return keyPrefix + strings.ToUpper(token) }

// AccessKey returns the S3 access key of a valid access token, found by id or name. It fails with
// fault.PermissionDenied unless the caller owns the token or is an admin. s.S3Root must be set.
func (s State) AccessKey(now time.Time, caller Principal, idOrName string) (wire.AccessKey, error) {
	own := caller.Via == ViaToken && (idOrName == "" || idOrName == caller.ID || idOrName == caller.Name)
	switch {
	case caller.Via == ViaGateway:
		return wire.AccessKey{}, fault.Errorf(fault.PermissionDenied,
			"a gateway may not read the permanent S3 keys of its users")
	case own:
		idOrName = caller.ID
	case idOrName == "":
		return wire.AccessKey{}, fault.Errorf(fault.InvalidArgument,
			"S3 keys belong to access tokens, and this call has a certificate").
			WithHint("tarn token create NAME, then tarn token key NAME")
	case !caller.Role.May(Admin):
		return wire.AccessKey{}, fault.Errorf(fault.PermissionDenied,
			"%s has the role %s; the key of another token needs the role admin", caller.Name, caller.Role)
	}

	for _, t := range s.Tokens {
		if (t.ID != idOrName && t.Name != idOrName) || expired(t.Expires, now) {
			continue
		}
		if refused := s.user(now, t.ID).Refusal; refused != "" {
			return wire.AccessKey{}, fault.Errorf(fault.InvalidArgument, "%s", refused).
				WithHint("tarn token create NAME --role reader")
		}
		return wire.AccessKey{ID: keyID(t.ID), Secret: s.derive("key", t.ID)}, nil
	}
	return wire.AccessKey{}, fault.Errorf(fault.InvalidArgument, "access token %s does not exist, or has expired",
		credential.Quote(idOrName)).
		WithHint("tarn token list")
}

// ServedBy returns the state with which a gateway authenticates its users. Without the role Gateway, it has no token
// but the gateway's own.
func (s State) ServedBy(gateway Principal) State {
	if gateway.Role.May(Gateway) {
		return s
	}
	own, isStored := s.Tokens[gateway.ID]
	s.Tokens = nil
	if isStored {
		s.Tokens = map[string]AccessToken{own.ID: own}
	}
	return s
}

// NewSession returns temporary credentials for a gateway's user: a session token and, if it is limited to one table, an
// S3 key. It fails with fault.Unauthenticated if the user's access token is invalid. s.S3Root must be set.
func (s State) NewSession(now time.Time, req wire.NewSession) (wire.Session, error) {
	user := s.user(now, req.User)
	if req.Table == "" {
		user = s.Identify(now, wire.Claim{Bearer: req.Login.Bearer, KeyID: req.Login.KeyID, Secret: req.Login.Secret})
	}
	if user.Refusal != "" {
		return wire.Session{}, fault.Errorf(fault.Unauthenticated, "%s", user.Refusal)
	}
	if strings.Trim(req.Table, "0123456789") != "" {
		return wire.Session{}, fault.Errorf(fault.InvalidArgument, "%s is not the id of a table",
			credential.Quote(req.Table))
	}

	out := wire.Session{Expires: now.Add(sessionLife).Truncate(time.Second).UTC()}
	fields := fmt.Sprintf("%s.%s.%d", user.ID, req.Table, out.Expires.Unix())
	out.Token = sessionPrefix + fields + "." + s.derive("session", fields)
	if req.Table != "" {
		out.Key = wire.AccessKey{ID: keyID(user.ID), Secret: s.derive("session key", out.Token)}
	}
	return out, nil
}

// Identify authenticates the user of an S3 key, session token or bearer token. A failure is in the result's Refusal,
// which contains no secret. s.S3Root must be set.
func (s State) Identify(now time.Time, c wire.Claim) wire.User {
	if c.Bearer != "" {
		return s.bearer(now, c.Bearer)
	}

	id := strings.ToLower(strings.TrimPrefix(c.KeyID, keyPrefix))
	if c.KeyID != keyID(id) {
		return refusal(`this is not a Tarn access key id; "tarn token key" prints the key of a token`)
	}
	user := s.user(now, id)
	secret := s.derive("key", id)
	if c.Session != "" {
		user = s.session(now, c.Session)
		secret = s.derive("session key", c.Session)
	}

	switch {
	case user.Refusal != "":
		return user
	case c.Session != "" && (user.ID != id || user.Table == ""):
		return refusal("the session token does not belong to key %s", c.KeyID)
	case c.SignatureV2 != "":
		return verifyV2(user, secret, c)
	case c.Scope != (wire.Scope{}):
		return withSigningKey(now, user, secret, c.Scope)
	case !hmac.Equal([]byte(c.Secret), []byte(secret)):
		return refusal("the secret of key %s is wrong", c.KeyID)
	}
	return user
}

// bearer authenticates a bearer token: an access token, or a session token for all tables. A session token for one
// table is rejected, because presigned URLs reveal it.
func (s State) bearer(now time.Time, text string) wire.User {
	if strings.HasPrefix(text, sessionPrefix) {
		user := s.session(now, text)
		if user.Table != "" {
			return refusal("an S3 session token is not a bearer token")
		}
		return user
	}
	p, err := s.Authenticate(now, text)
	if err != nil {
		return refusal("%s", fault.FromError(err).Message)
	}
	return s.user(now, p.ID)
}

func (s State) session(now time.Time, text string) wire.User {
	body, _ := strings.CutPrefix(text, sessionPrefix)
	fields := strings.SplitN(body, ".", 4)
	if body == text || len(fields) != 4 ||
		!hmac.Equal([]byte(fields[3]), []byte(s.derive("session", strings.Join(fields[:3], ".")))) {
		return refusal("the session token is damaged, or belongs to another cluster")
	}
	seconds, _ := strconv.ParseInt(fields[2], 10, 64) // NewSession has written it
	if end := time.Unix(seconds, 0); expired(end, now) {
		return wire.User{Refusal: "the session expired at " + pki.Stamp(end), Expired: true}
	}

	user := s.user(now, fields[0])
	if user.Refusal == "" {
		user.Table = fields[1]
	}
	return user
}

// user returns the owner of the access token with this id, if the token's role may read.
func (s State) user(now time.Time, id string) wire.User {
	t, known := s.Tokens[id]
	switch {
	case !known:
		return refusal("access token %s was revoked, or belongs to another cluster", credential.Quote(id))
	case expired(t.Expires, now):
		return wire.User{
			Refusal: fmt.Sprintf("access token %s expired at %s", id, pki.Stamp(t.Expires)),
			Expired: true,
		}
	case !t.Role.May(Reader) && !t.Role.IsUser():
		return refusal("access token %s has the role %s, which may not read", id, t.Role)
	}
	return wire.User{ID: id, Name: t.Name}
}

func refusal(format string, args ...any) wire.User {
	return wire.User{Refusal: fmt.Sprintf(format, args...)}
}

// verifyV2 returns the user if a claim has a valid AWS Signature Version 2.
func verifyV2(user wire.User, secret string, c wire.Claim) wire.User {
	for _, text := range c.SignedTexts {
		h := hmac.New(sha1.New, []byte(secret))
		h.Write([]byte(text))
		if hmac.Equal(base64.StdEncoding.AppendEncode(nil, h.Sum(nil)), []byte(c.SignatureV2)) {
			return user
		}
	}
	return wire.User{Refusal: "the signature does not match", Mismatch: true}
}

// withSigningKey adds an AWS Signature Version 4 signing key to a user. The key is valid for one day, so a gateway
// never learns a lasting secret.
func withSigningKey(now time.Time, user wire.User, secret string, scope wire.Scope) wire.User {
	day, err := time.Parse("20060102", scope.Date)
	if err != nil || day.Before(now.Add(-scopeBefore)) || day.After(now.Add(scopeAfter)) {
		return refusal("the signature date %s is too far from the current time, %s",
			credential.Quote(scope.Date), pki.Stamp(now))
	}
	user.SigningKey = []byte("AWS4" + secret)
	for _, step := range []string{scope.Date, scope.Region, scope.Service, "aws4_request"} {
		user.SigningKey = mac(user.SigningKey, step)
	}
	return user
}

// actFor returns the principal for a call that a gateway makes on behalf of an access token's owner. Its role is at
// most reader, unless the token is the gateway's own; see ForGatewayWrite.
func (s State) actFor(now time.Time, gateway Principal, token string) (Principal, error) {
	const what = "a call for another user"
	if !gateway.Role.May(Gateway) && gateway.Via == ViaToken && gateway.ID == token {
		return gateway, nil
	}
	if err := allow(gateway, Gateway, false, what); err != nil {
		return gateway, err
	}
	if token == transport.Anonymous { // the role gateway has no privilege, not even those of PUBLIC
		return Principal{Name: transport.Anonymous, Role: Gateway, Via: ViaGateway, ID: transport.Anonymous}, nil
	}
	user := s.user(now, token)
	if user.Refusal != "" {
		return gateway, fault.Errorf(fault.Unauthenticated, "%s", user.Refusal)
	}
	return Principal{
		Name:          user.Name,
		Role:          Reader,
		Via:           ViaGateway,
		ID:            user.ID,
		As:            s.Tokens[token].Role,
		GatewayWrites: gateway.Role.May(credential.WriteGateway),
	}, nil
}

// forGatewayWrite returns the principal for an operation on buckets or an Iceberg commit. The user of a writing gateway
// has its full role there.
func (g *Guard) forGatewayWrite(p Principal) Principal {
	if !p.GatewayWrites {
		return p
	}
	full, err := g.ranked(Principal{Name: p.Name, Role: p.Issued(), Via: ViaToken, ID: p.ID})
	if err != nil {
		return p
	}
	return full
}

// ForGatewayWrite returns the context for an operation on buckets or an Iceberg commit. In it, the user of a gateway
// with the role credential.WriteGateway is not limited to reading.
func ForGatewayWrite(ctx context.Context) context.Context {
	g, guarded := ctx.Value(guardKey{}).(*Guard)
	if p, _ := PrincipalOf(ctx); guarded && p.GatewayWrites {
		return Actor{g.forGatewayWrite(p)}.In(ctx)
	}
	return ctx
}

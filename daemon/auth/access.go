package auth

import (
	"cmp"
	"io"
	"time"

	"github.com/tarnlake/tarn/api/credential"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/pki"
	"github.com/tarnlake/tarn/internal/transport"
)

// AccessPrefix starts every access token.
const AccessPrefix = "tarn_token_"

var accessKind = tokenKind{name: "an access token", prefix: AccessPrefix, size: 1 + idSize + secretSize + checksumSize}

// AccessToken is the stored record of an access token. It has the token's hash, never its text.
type AccessToken struct {
	ID      string    `json:"id"` // part of the text, not secret
	Name    string    `json:"name"`
	Role    Role      `json:"role"`
	Hash    []byte    `json:"hash"` // SHA-256 of the text
	Created time.Time `json:"created"`
	Expires time.Time `json:"expires,omitzero"` // zero: never
	Login   bool      `json:"login,omitempty"`  // it is the result of a login; see State.WithLogin
}

// NewAccessToken creates an access token for a client. It returns the text, to be shown once and
// stored nowhere, and the record for State.WithToken. A zero life means that the token never
// expires.
func NewAccessToken(
	now time.Time, random io.Reader, name string, role Role, life time.Duration,
) (text string, t AccessToken, err error) {
	if life < 0 {
		return "", t, fault.Errorf(fault.InvalidArgument, "invalid access token lifetime %v", life)
	}
	fields, err := randomBytes(random, idSize+secretSize)
	if err != nil {
		return "", t, err
	}
	text = accessKind.write(fields)
	t = AccessToken{
		ID:      letters.EncodeToString(fields[:idSize]),
		Name:    name,
		Role:    role,
		Hash:    hashText(text),
		Created: now.UTC(),
	}
	if life > 0 {
		t.Expires = now.Add(life).UTC()
	}
	return text, t, t.check()
}

func (t AccessToken) check() error {
	if err := pki.CheckClientName(t.Name); err != nil {
		return err
	}
	_, err := credential.ParseClientRole(string(t.Role))
	return err
}

// WithToken returns s with a new access token. Names of unexpired tokens are unique, so that a token can be revoked by
// name.
func (s State) WithToken(now time.Time, t AccessToken) (State, error) {
	if err := t.check(); err != nil {
		return s, err
	}
	s = s.Pruned(now)
	for _, other := range s.Tokens {
		if other.ID == t.ID || (other.Name == t.Name && !expired(other.Expires, now)) {
			return s, fault.Errorf(fault.Conflict, "a token %s already exists", other.Name).
				WithHint("tarn token revoke %s, or use another name", other.Name)
		}
	}
	if len(s.Tokens) >= MaxTokens {
		return s, fault.Errorf(fault.LimitExceeded, "the cluster has %d access tokens, which is the limit",
			len(s.Tokens)).
			WithHint("revoke unused tokens with tarn token revoke")
	}
	s.Tokens = with(s.Tokens, t.ID, t)
	return s, nil
}

// WithoutToken returns s without the access tokens that have this id or name.
func (s State) WithoutToken(idOrName string) (State, error) {
	before := len(s.Tokens)
	s.Tokens = without(s.Tokens, func(t AccessToken) bool { return t.ID == idOrName || t.Name == idOrName })
	if len(s.Tokens) == before {
		return s, fault.Errorf(fault.InvalidArgument, "access token %s does not exist", credential.Quote(idOrName)).
			WithHint("tarn token list")
	}
	return s, nil
}

// AccessTokens returns the access tokens ordered by name, including those that expired in the last month.
func (s State) AccessTokens() []AccessToken {
	return sorted(s.Tokens, func(a, b AccessToken) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), a.Created.Compare(b.Created), cmp.Compare(a.ID, b.ID))
	})
}

// Authenticate returns the owner of an access token. Every error is fault.Unauthenticated and never
// contains the secret.
func (s State) Authenticate(now time.Time, text string) (Principal, error) {
	fields, err := accessKind.read(text)
	if err != nil {
		e := fault.FromError(err)
		return Principal{}, fault.Errorf(fault.Unauthenticated, "%s", e.Message).WithHint("%s", e.Hint)
	}
	id := letters.EncodeToString(fields[:idSize])
	t, known := s.Tokens[id]
	if !known || !hashMatches(text, t.Hash) {
		return Principal{}, fault.Errorf(fault.Unauthenticated,
			"access token %s was revoked, or belongs to another cluster", id).
			WithHint("create a new token with tarn token create, or run tarn login")
	}
	if expired(t.Expires, now) {
		return Principal{}, fault.Errorf(fault.Unauthenticated, "access token %s (%s) expired at %s",
			id, t.Name, pki.Stamp(t.Expires)).
			WithHint("%s", t.replacement())
	}
	return Principal{Name: t.Name, Role: t.Role, Via: ViaToken, ID: id}, nil
}

// HasToken reports whether the access token with this id is neither revoked nor expired.
func (s State) HasToken(now time.Time, id string) bool {
	t, ok := s.Tokens[id]
	return ok && !expired(t.Expires, now)
}

// Principal is the authenticated caller of an API.
type Principal struct {
	Name string // client name, token name or node UUID
	Role Role   // for a user: the highest built-in role of which the user is a member, or else the user's name
	Via  string // such as ViaToken
	ID   string // the certificate's serial, or the token's id
	As   Role   // the role of the token or certificate, if that is a user or a gateway has lowered it; otherwise ""
	For  string // with ViaView: the user who reads the view

	CurrentUser string // see WithCurrentUser

	IsJob         bool // see AsJob
	GatewayWrites bool // with ViaGateway: see ForGatewayWrite
}

// Issued returns the role of the principal's token or certificate.
func (p Principal) Issued() Role { return cmp.Or(p.As, p.Role) }

// IsPublicReader reports whether a gateway calls for a client without credentials.
func (p Principal) IsPublicReader() bool { return p.Via == ViaGateway && p.ID == transport.Anonymous }

// User returns the name of the principal's user, or else of its token or certificate.
func (p Principal) User() string {
	if role := p.Issued(); role.IsUser() && p.For == "" {
		return string(role)
	}
	return cmp.Or(p.For, p.Name)
}

// How a principal has authenticated.
const (
	ViaCertificate = "certificate"
	ViaToken       = "token"
	ViaGateway     = "gateway" // a gateway calls on behalf of a token's owner
	ViaView        = "view"    // the node runs the query of a view with the rights of the view's owner
)

package auth

import (
	"cmp"
	"context"
	"io"
	"maps"
	"slices"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/transport"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
)

// Limits of login tokens.
const (
	loginsPerUser = 16               // a further login revokes the token that expires first
	maxLogins     = MaxTokens - 1000 // administrators can always create tokens
)

// isLogin reports whether a call is a login, which needs no credentials and never reaches a handler of the service.
func (g *Guard) isLogin(ctx context.Context, method string) bool {
	return g.Login != nil && method == handshake &&
		len(metadata.ValueFromIncomingContext(ctx, transport.LoginHeader)) > 0
}

func (g *Guard) serveLogin(stream grpc.ServerStream) error {
	if err := g.Login(stream); err != nil {
		g.audit(stream.Context(), Principal{}, err)
		return g.refuse(stream.Context(), "a login", Principal{}, err)
	}
	return nil
}

// WithProvider returns s with another identity provider, or with none. Another issuer or client id revokes all login
// tokens.
func (s State) WithProvider(p *wire.Provider) State {
	if p == nil || s.Provider == nil || p.Issuer != s.Provider.Issuer || p.ClientID != s.Provider.ClientID {
		s.Tokens = without(s.Tokens, func(t AccessToken) bool { return t.Login })
	}
	s.Provider = p
	return s
}

// ErrLoginRevoked rejects the renewal of a login token that the cluster does not have.
var ErrLoginRevoked = fault.Errorf(fault.Unauthenticated,
	"the login was revoked, or belongs to another user or cluster").
	WithHint("tarn login")

// Renewable returns the record of a user's login token, even if it has expired.
func (s State) Renewable(user Role, text string) (AccessToken, error) {
	fields, err := accessKind.read(text)
	if err != nil {
		return AccessToken{}, ErrLoginRevoked
	}
	t := s.Tokens[letters.EncodeToString(fields[:idSize])]
	if !t.Login || t.Role != user || !hashMatches(text, t.Hash) {
		return AccessToken{}, ErrLoginRevoked
	}
	return t, nil
}

// NewLoginToken is NewAccessToken for State.WithLogin.
func NewLoginToken(now time.Time, random io.Reader, user Role, life time.Duration) (string, AccessToken, error) {
	text, t, err := NewAccessToken(now, random, string(user), user, life)
	t.Login = true
	return text, t, err
}

// WithLogin returns s with a new or extended login token. All login tokens of a user have the user's name.
func (s State) WithLogin(now time.Time, t AccessToken) (State, error) {
	old, isExtended := s.Tokens[t.ID]
	if !t.Login || !t.Role.IsUser() || t.Expires.IsZero() || (isExtended && !slices.Equal(old.Hash, t.Hash)) {
		return s, fault.Errorf(fault.InvalidArgument, "the login token is invalid")
	}
	s.Tokens = with(s.Tokens, t.ID, t)
	if isExtended {
		return s, nil
	}

	own := sorted(
		without(s.Tokens, func(other AccessToken) bool {
			return !other.Login || other.Role != t.Role || other.ID == t.ID
		}),
		byExpiry,
	)
	if len(own) >= loginsPerUser {
		delete(s.Tokens, own[0].ID)
	}
	if len(s.Tokens) > maxLogins {
		maps.DeleteFunc(s.Tokens, func(_ string, other AccessToken) bool {
			return other.Login && expired(other.Expires, now)
		})
	}
	if len(s.Tokens) > maxLogins {
		return s, fault.Errorf(fault.LimitExceeded, "the cluster has %d access tokens, which is the limit for logins",
			maxLogins).
			WithHint("an administrator can revoke unused tokens, or shorten the --lifetime of tarn login provider set")
	}
	return s, nil
}

func byExpiry(a, b AccessToken) int {
	return cmp.Or(a.Expires.Compare(b.Expires), cmp.Compare(a.ID, b.ID))
}

// replacement returns the hint for a token that has expired.
func (t AccessToken) replacement() string {
	if t.Login {
		return "tarn login"
	}
	return "create a new token with tarn token create"
}

// WithoutTokenID returns s without one access token. Unlike WithoutToken, it does not match names, which users may
// choose.
func (s State) WithoutTokenID(id string) State {
	s.Tokens = without(s.Tokens, func(t AccessToken) bool { return t.ID == id })
	return s
}

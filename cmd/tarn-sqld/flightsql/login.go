package flightsql

import (
	"cmp"
	"context"
	"encoding/base64"
	"net"
	"strings"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/share"
	"github.com/tarnlake/tarn/internal/transport"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
)

// login is a verified access token, with its own connection to a node.
type login struct {
	token string // "" on a server without tokens
	node  *rpc.Client
	user  share.User
}

type loginKey struct{}

func loginOf(ctx context.Context) *login { return ctx.Value(loginKey{}).(*login) }

// nodeOf returns the cluster client of a call's user.
func nodeOf(ctx context.Context) *rpc.Client { return loginOf(ctx).node }

// authenticate verifies a call's token, before any of its messages is read. The caller must call done when the call
// ends.
func (s *Server) authenticate(ctx context.Context) (_ context.Context, done func(), err error) {
	token, err := s.tokenOf(ctx)
	if err != nil {
		return nil, nil, err
	}
	session := sessionOf(ctx)
	l, err := s.logIn(ctx, session, token)
	if err != nil {
		return nil, nil, err
	}
	done, err = session.conn.Begin(l.user)
	ctx = share.WithCaller(ctx, share.Caller{User: l.user.Name, Conn: session.conn})
	ctx = rpc.Labeled(ctx, cmp.Or(transport.LabelOf(ctx), header(ctx, "user-agent")))
	return context.WithValue(ctx, loginKey{}, l), done, err
}

// tokenOf returns a call's access token: a bearer token, or the password of any user. It answers a password with the
// bearer token for later calls, as a handshake requires.
func (s *Server) tokenOf(ctx context.Context) (string, error) {
	scheme, text, _ := strings.Cut(strings.TrimSpace(header(ctx, "authorization")), " ")
	switch {
	case !s.cfg.Tokens:
		return "", nil
	case strings.EqualFold(scheme, "bearer"):
		token, _, _ := strings.Cut(text, zoneSeparator)
		return strings.TrimSpace(token), nil
	case strings.EqualFold(scheme, "basic"):
		pair, _ := base64.RawStdEncoding.DecodeString(strings.Trim(text, " =")) // a partly decoded password is no token
		_, password, _ := strings.Cut(string(pair), ":")
		token := strings.TrimSpace(password)
		return token, grpc.SetTrailer(ctx, metadata.Pairs("authorization", "Bearer "+token))
	}
	return "", fault.Errorf(fault.Unauthenticated, "the call has no token").
		WithHint("tarn token create NAME prints one; use it as the password")
}

// maxLogins limits the different tokens on one connection.
const maxLogins = 100

// logIn returns a connection's login for a token. A connection verifies one new token at a time.
func (s *Server) logIn(ctx context.Context, session *session, token string) (*login, error) {
	if known, ok := session.logins.Load(token); ok {
		return known.(*login), nil
	}
	if session.conn == nil {
		return nil, net.ErrClosed
	}

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	waiting := s.unverified.Open(session.conn.RemoteAddr().String(), cancel)
	defer waiting.Close()
	waiting.Set(1) // never fails, because no lease is busy
	select {
	case session.turn <- struct{}{}:
		defer func() { <-session.turn }()
	case <-ctx.Done():
		return nil, fault.Errorf(fault.Unavailable, "too many calls are waiting for the verification of their token").
			WithHint("try again")
	}

	if known, ok := session.logins.Load(token); ok {
		return known.(*login), nil
	}
	if session.count == maxLogins {
		err := fault.Errorf(fault.Unavailable, "the connection has used %d tokens, which is the limit", maxLogins).
			WithHint("connect again")
		session.conn.End(err)
		return nil, err
	}

	l, err := s.verify(ctx, token)
	if err != nil {
		return nil, err
	}
	context.AfterFunc(session.conn.Context(), func() { l.node.Close() })
	session.logins.Store(token, l)
	session.count++
	return l, nil
}

// verify connects to a node, and asks it who owns a token.
func (s *Server) verify(ctx context.Context, token string) (*login, error) {
	node, err := s.cfg.Dial(ctx, token)
	if fault.IsCode(err, fault.InvalidArgument) && s.cfg.Tokens { // it is not even well-formed
		err = fault.Errorf(fault.Unauthenticated, "%s", fault.FromError(err).Message).
			WithHint("tarn token create NAME prints a token")
	}
	if err != nil {
		return nil, err
	}

	user, err := node.WhoAmI(ctx)
	if err != nil {
		node.Close()
		return nil, err
	}
	return &login{token: token, node: node, user: share.UserOf(user, node.WhoAmI)}, nil
}

package auth

import (
	"cmp"
	"context"
	"strings"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/share"
	"github.com/tarnlake/tarn/internal/transport"
	"google.golang.org/grpc"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/tap"
)

// Guard authenticates and authorizes gRPC calls. Its tap handle (Tap) checks a call before gRPC allocates anything for
// it. Its interceptors check the Flight action name and revocations during long streams, and everything if Tap did not
// run. It is safe for concurrent use.
type Guard struct {
	State    func() State
	Ready    func() bool // whether State is up to date; nil: always
	Now      func() time.Time
	Refusals *Refusals

	// Check may reject a caller with a valid certificate; see Side.Check. It is called for each call,
	// so that a node is locked out at once and not only on its next connection. Nil accepts all.
	Check func(Peer) error

	// Rank returns the highest built-in role of which a user is a member, or "". mayLogin is false after ALTER USER …
	// NOLOGIN.
	Rank func(user Role) (rank Role, mayLogin bool)

	// Refused is told of each call that is rejected before its handler runs. The principal is zero if the caller is
	// unknown. It may be nil.
	Refused func(context.Context, Principal, error)

	// Login serves a Handshake call with transport.LoginHeader, whose caller has no credentials. If it is nil, such a
	// call is not special.
	Login func(grpc.ServerStream) error

	// Delegates is set only for the guard of calls from tarn-sqld, which have neither a certificate nor a token.
	Delegates *Delegates

	// Own is the principal for in-process calls. It is set only on the guard for these calls.
	Own *Principal
}

// Limits for one gRPC connection.
const (
	maxHeaderBytes = 64 << 10
	maxStreams     = 1024
	prefaceTime    = 10 * time.Second
	pingPause      = 5 * time.Second // the minimum between two keepalive pings; half of what clients use
)

// ServerOptions returns the gRPC server options for authentication, authorization and connection limits. The server
// then accepts only connections from the node's TLS listener (Splitter). Interceptors added before these options do not
// see calls that Tap rejects; Refusals counts all rejections.
func (g *Guard) ServerOptions() []grpc.ServerOption {
	return []grpc.ServerOption{
		grpc.Creds(Credentials()),
		grpc.InTapHandle(g.Tap),
		grpc.ChainUnaryInterceptor(g.Unary),
		grpc.ChainStreamInterceptor(g.Stream),
		grpc.MaxHeaderListSize(maxHeaderBytes),
		grpc.MaxConcurrentStreams(maxStreams),
		grpc.ConnectionTimeout(prefaceTime),
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: pingPause}),
	}
}

type guardKey struct{}

// PrincipalOf returns a gRPC call's authenticated caller. ok is false if the call did not pass authentication (Guard).
func PrincipalOf(ctx context.Context) (Principal, bool) {
	p, ok := ctx.Value(principalKey{}).(Principal)
	return p, ok
}

// Tap authenticates and authorizes a call before gRPC creates its stream. It implements tap.ServerInHandle.
func (g *Guard) Tap(ctx context.Context, info *tap.Info) (context.Context, error) {
	if g.isLogin(ctx, info.FullMethodName) {
		return ctx, nil
	}
	return g.authorize(ctx, info.FullMethodName)
}

// Unary is the gRPC interceptor that authenticates and authorizes unary calls.
func (g *Guard) Unary(ctx context.Context, req any, info *grpc.UnaryServerInfo, handle grpc.UnaryHandler) (any, error) {
	ctx, err := g.authorize(ctx, info.FullMethod)
	if err != nil {
		return nil, err
	}
	return handle(ctx, req)
}

// Stream is the gRPC interceptor that authenticates and authorizes streaming calls.
func (g *Guard) Stream(
	srv any, stream grpc.ServerStream, info *grpc.StreamServerInfo, handle grpc.StreamHandler,
) error {
	if g.isLogin(stream.Context(), info.FullMethod) {
		return g.serveLogin(stream)
	}
	ctx, err := g.authorize(stream.Context(), info.FullMethod)
	if err != nil {
		return err
	}
	p, _ := PrincipalOf(ctx)
	if p.Role != Node && p.Via != ViaGateway { // a gateway ends the calls of its users
		done, err := share.CallerOf(ctx).Conn.Begin(g.user(p))
		if err != nil {
			return err
		}
		defer done()
	}
	return handle(srv, &guarded{ServerStream: stream, ctx: ctx, guard: g, who: p, method: info.FullMethod})
}

// authorize authenticates the caller of method and checks its role. The returned context has the
// principal.
func (g *Guard) authorize(ctx context.Context, method string) (context.Context, error) {
	if _, done := PrincipalOf(ctx); done {
		return ctx, nil // Tap has checked the call
	}
	p, err := g.caller(ctx)
	conn := connOf(ctx).shared()
	if err == nil {
		p, err = g.ranked(p)
	}
	if err == nil && conn != nil && p.Role != Node {
		err = conn.Login(g.user(p))
	}
	if users := metadata.ValueFromIncomingContext(ctx, transport.ForHeader); err == nil && len(users) > 0 {
		p, err = g.known(g.State().actFor(g.Now(), p, users[0]))
		if err == nil {
			p, err = g.ranked(p)
		}
	}
	if err == nil {
		err = allowCall(ctx, p, method)
	}
	if err != nil {
		g.audit(ctx, p, err)
		return ctx, g.refuse(ctx, method, p, err)
	}
	return g.withPrincipal(ctx, p, conn), nil
}

func (g *Guard) withPrincipal(ctx context.Context, p Principal, conn *share.Conn) context.Context {
	ctx = share.WithCaller(ctx, share.Caller{User: p.User(), Conn: conn})
	return Actor{p}.In(context.WithValue(ctx, guardKey{}, g))
}

// ranked gives the principal of a user its current role.
func (g *Guard) ranked(p Principal) (Principal, error) {
	user := p.Issued()
	if !user.IsUser() || p.Via == ViaView {
		return p, nil
	}
	rank, mayLogin := g.Rank(user)
	if !mayLogin && !p.IsJob {
		return g.known(
			p,
			fault.Errorf(fault.Unauthenticated, "user %s is not permitted to log in", user).
				WithHint("an administrator can run: ALTER USER %s LOGIN", user),
		)
	}
	if p.Via == ViaGateway && rank != "" {
		rank = Reader
	}
	return p.withRank(rank), nil
}

// user returns a principal as the owner of shares.
func (g *Guard) user(p Principal) share.User {
	return share.User{Name: p.User(), Credential: p.ID, Verify: func(context.Context) error { return g.Recheck(p) }}
}

// UserOf returns the caller as the owner of shares, or the zero value for a call that bypasses authentication.
func UserOf(ctx context.Context) share.User {
	g, guarded := ctx.Value(guardKey{}).(*Guard)
	if !guarded {
		return share.User{}
	}
	p, _ := PrincipalOf(ctx)
	return g.user(p)
}

func (g *Guard) audit(ctx context.Context, p Principal, refusal error) {
	if g.Refused != nil {
		g.Refused(ctx, p, refusal)
	}
}

func (g *Guard) refuse(ctx context.Context, what string, p Principal, err error) error {
	from := "unknown"
	if at, ok := peer.FromContext(ctx); ok && at.Addr != nil {
		from = at.Addr.String()
	}
	g.Refusals.Note(what, from, err, p.Name)
	return err
}

// caller returns the principal of a call: the owner of its token if it has one, otherwise of its
// connection's certificate.
func (g *Guard) caller(ctx context.Context) (Principal, error) {
	if g.Own != nil {
		return *g.Own, nil
	}
	if g.Delegates != nil {
		return g.Delegates.caller(ctx)
	}

	conn := connOf(ctx)
	md, _ := metadata.FromIncomingContext(ctx)
	if header := md.Get("authorization"); len(header) > 0 {
		p, err := g.bearer(header)
		if err == nil && conn != nil {
			conn.markAuthenticated()
		}
		return p, err
	}

	switch {
	case conn == nil || (conn.refused == nil && !conn.known):
		return Principal{}, fault.Errorf(fault.Unauthenticated, "the call has neither a certificate nor a token").
			WithHint("create a token with tarn token create, or a certificate with tarn cluster cert create")
	case conn.refused != nil:
		return Principal{}, conn.refused
	}

	p, err := g.State().Recognize(conn.peer)
	if err == nil && g.Check != nil {
		err = g.Check(conn.peer)
	}

	return g.known(p, err)
}

// known passes an authentication result through, but turns rejections into fault.Unavailable while this node is
// catching up, because the caller's token or certificate may be new.
func (g *Guard) known(p Principal, err error) (Principal, error) {
	if err != nil && g.Ready != nil && !g.Ready() {
		err = fault.Errorf(fault.Unavailable, wire.Starting+" and does not know all tokens and certificates yet").
			WithHint("try again, or use another node")
	}
	return p, err
}

func (g *Guard) bearer(header []string) (Principal, error) {
	if len(header) > 1 {
		return Principal{}, fault.Errorf(fault.Unauthenticated, "the call has %d authorization headers; want one",
			len(header))
	}
	scheme, text, _ := strings.Cut(header[0], " ")
	if !strings.EqualFold(scheme, "bearer") {
		return Principal{}, fault.Errorf(fault.Unauthenticated, "the authorization header has no bearer token").
			WithHint("authorization: Bearer %s…", AccessPrefix)
	}
	return g.known(g.State().Authenticate(g.Now(), strings.TrimSpace(text)))
}

// guarded is a gRPC stream that authenticates its caller again with each message, so that a revoked writer cannot
// append more rows.
type guarded struct {
	grpc.ServerStream
	ctx    context.Context
	guard  *Guard
	who    Principal
	method string
}

func (s *guarded) Context() context.Context { return s.ctx }

// SendMsg sends a message, but ends a query whose caller's credentials were revoked. Other responses are still sent,
// because their work is done.
func (s *guarded) SendMsg(m any) error {
	if s.method == doGet || s.method == doExchange {
		if err := s.guard.recheckCall(s.who); err != nil {
			return s.guard.refuse(s.ctx, s.method, s.who, err)
		}
	}
	return s.ServerStream.SendMsg(m)
}

func (s *guarded) RecvMsg(m any) error {
	if err := s.ServerStream.RecvMsg(m); err != nil {
		return err
	}
	what := s.method
	err := s.guard.recheckCall(s.who)
	if err == nil && s.method == doAction {
		what, err = s.action(m)
	}
	if err != nil {
		return s.guard.refuse(s.ctx, what, s.who, err)
	}
	return nil
}

// action rejects a Flight DoAction message if the caller lacks the role that the action requires. It returns the
// action's name.
func (s *guarded) action(m any) (string, error) {
	named, ok := m.(interface{ GetType() string })
	if !ok {
		return s.method, fault.Errorf(fault.Internal, "the Flight action has no name")
	}
	a := wire.ActionNamed(named.GetType())
	who := s.who
	if a.IsGatewayWrite() {
		who = s.guard.forGatewayWrite(who)
	}
	servesOwnToken := a.Role == Gateway && a.ByGrants && who.Via == ViaToken // see State.ServedBy
	if servesOwnToken {
		return named.GetType(), nil
	}
	return named.GetType(), allow(who, a.Role, a.ByGrants, named.GetType())
}

// Recheck rejects an authenticated caller whose token or certificate is no longer valid, or whose user may not log in.
func (g *Guard) Recheck(p Principal) error {
	_, err := g.ranked(p)
	return cmp.Or(g.State().recheck(g.Now(), p), err)
}

// recheckCall is like Recheck, but also ends a call whose user has lost a built-in role since it began.
func (g *Guard) recheckCall(p Principal) error {
	now, err := g.ranked(p)
	if err == nil && p.As.IsUser() && p.Role.May(Reader) && !now.Role.May(p.Role) {
		err = fault.Errorf(fault.PermissionDenied, "the role %s was revoked from %s", p.Role, p.As)
	}
	return cmp.Or(g.State().recheck(g.Now(), p), err)
}

// recheck rejects an authenticated caller whose token or certificate has since been revoked, or whose token has
// expired.
func (s State) recheck(now time.Time, p Principal) error {
	switch {
	case p.Role == Node:
		return nil // Splitter.Recheck closes the connections of removed nodes
	case p.Via == ViaView:
		return nil // the call of the view's reader is checked
	case p.IsPublicReader():
		return nil // it has no credential
	case p.IsJob:
		return s.CheckOwner(now, p.Name, p.Issued())
	case p.Via == ViaToken || p.Via == ViaGateway:
		if !s.HasToken(now, p.ID) {
			return fault.Errorf(fault.Unauthenticated, "access token %s was revoked or has expired", p.ID)
		}
	default:
		if c, ok := s.Certificates[p.ID]; !ok || c.Revoked {
			return fault.Errorf(fault.Unauthenticated, "certificate %s of client %s was revoked", p.ID, p.Name)
		}
	}
	return nil
}

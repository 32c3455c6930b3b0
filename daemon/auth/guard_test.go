package auth

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow/flight"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/pki"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
)

// lake is a guarded Flight service that says who calls.
type lake struct {
	flight.BaseFlightServer
	*port
	state atomic.Pointer[State]
	guard *Guard
}

func newLake(t testing.TB, s State, withTap bool) *lake {
	t.Helper()
	l := &lake{port: newPort(t, sideOf(t, s, newNode(t, s)), SplitConfig{})}
	l.state.Store(&s)
	l.guard = &Guard{State: func() State { return *l.state.Load() }, Now: atNoon, Refusals: l.split.refusals}
	opts := []grpc.ServerOption{
		grpc.Creds(Credentials()), grpc.UnaryInterceptor(l.guard.Unary), grpc.StreamInterceptor(l.guard.Stream),
	}
	if withTap {
		opts = l.guard.ServerOptions()
	}
	server := grpc.NewServer(opts...)
	flight.RegisterFlightServiceServer(server, l)
	go server.Serve(l.split.Listener(ProtocolGRPC))
	t.Cleanup(server.Stop)
	return l
}

func whoCalls(ctx context.Context) []byte {
	p, ok := PrincipalOf(ctx)
	if !ok {
		return []byte("nobody")
	}
	return []byte(p.Name + " " + string(p.Role) + " " + p.Via)
}

func (l *lake) GetSchema(ctx context.Context, _ *flight.FlightDescriptor) (*flight.SchemaResult, error) {
	return &flight.SchemaResult{Schema: whoCalls(ctx)}, nil
}

func (l *lake) DoAction(_ *flight.Action, stream flight.FlightService_DoActionServer) error {
	return stream.Send(&flight.Result{Body: whoCalls(stream.Context())})
}

func (l *lake) DoPut(stream flight.FlightService_DoPutServer) error {
	for {
		if _, err := stream.Recv(); err != nil {
			if errors.Is(err, io.EOF) {
				return nil
			}
			return err
		}
		if err := stream.Send(&flight.PutResult{AppMetadata: whoCalls(stream.Context())}); err != nil {
			return err
		}
	}
}

func (l *lake) DoExchange(stream flight.FlightService_DoExchangeServer) (err error) {
	for err == nil {
		_, err = stream.Recv()
		if err == nil {
			err = stream.Send(&flight.FlightData{})
		}
	}
	return err
}

// dial connects as a client that shows cert, which may be nil, and believes s.
func (l *lake) dial(s State, cert *tls.Certificate) flight.FlightServiceClient {
	l.t.Helper()
	cfg := sideOf(l.t, s, cert).Client(ProtocolGRPC, "")
	conn, err := grpc.NewClient(l.addr, grpc.WithTransportCredentials(credentials.NewTLS(cfg)))
	if err != nil {
		l.t.Fatal(err)
	}
	l.t.Cleanup(func() { conn.Close() })
	return flight.NewFlightServiceClient(conn)
}

// as adds a token to the calls of a context.
func as(token string) context.Context {
	return metadata.AppendToOutgoingContext(context.Background(), "authorization", "Bearer "+token)
}

func callSchema(ctx context.Context, c flight.FlightServiceClient) (string, error) {
	r, err := c.GetSchema(ctx, &flight.FlightDescriptor{})
	return string(r.GetSchema()), err
}

func callAction(ctx context.Context, c flight.FlightServiceClient, action string) (string, error) {
	stream, err := c.DoAction(ctx, &flight.Action{Type: action})
	if err != nil {
		return "", err
	}
	r, err := stream.Recv()
	return string(r.GetBody()), err
}

func callPut(ctx context.Context, c flight.FlightServiceClient) (string, error) {
	stream, err := c.DoPut(ctx)
	if err != nil {
		return "", err
	}
	_ = stream.Send(&flight.FlightData{}) // Recv has the reason if that fails
	r, err := stream.Recv()
	return string(r.GetAppMetadata()), err
}

// eachGuard runs a test with and without the tap.
func eachGuard(t *testing.T, test func(t *testing.T, withTap bool)) {
	t.Run("tap", func(t *testing.T) { test(t, true) })
	t.Run("interceptors", func(t *testing.T) { test(t, false) })
}

func TestCallsKnowTheirCaller(t *testing.T) {
	eachGuard(t, func(t *testing.T, withTap bool) {
		s, token := withToken(t, newState(t), "etl", Writer, time.Hour)
		cert, s := withClient(t, s, "bi", Reader)
		node := newNode(t, s)
		l := newLake(t, s, withTap)
		id, err := pki.IdentityOf(node.Leaf)
		if err != nil {
			t.Fatal(err)
		}
		for want, c := range map[string]struct {
			ctx  context.Context
			cert *tls.Certificate
		}{
			"etl writer token":                {as(token), nil},
			"bi reader certificate":           {context.Background(), cert},
			id.Name + " node certificate":     {context.Background(), node},
			"etl writer token, over the cert": {as(token), cert},
		} {
			want, _, _ := strings.Cut(want, ",")
			client := l.dial(s, c.cert)
			if got, err := callSchema(c.ctx, client); got != want || err != nil {
				t.Errorf("unary call by %q, %v; want %q", got, err, want)
			}
			if got, err := callAction(c.ctx, client, wire.ActionStatus.Name); got != want || err != nil {
				t.Errorf("action by %q, %v; want %q", got, err, want)
			}
		}
		if got := l.split.established.Used(); got != 0 {
			t.Errorf("%d unauthenticated after calls with good tokens; want 0", got)
		}
	})
}

// withClient returns a client's certificate and the state that lists it.
func withClient(t testing.TB, s State, name string, role Role) (*tls.Certificate, State) {
	t.Helper()
	key, csr := newRequest(t)
	chain, record, err := s.SignClient(noon, csr, name, role, 0)
	if err != nil {
		t.Fatal(err)
	}
	s, err = s.WithCertificate(noon, record)
	if err != nil {
		t.Fatal(err)
	}
	cert, err := NewCertificate(key, chain)
	if err != nil {
		t.Fatal(err)
	}
	return cert, s
}

func TestAnonymousIsRefused(t *testing.T) {
	eachGuard(t, func(t *testing.T, withTap bool) {
		s, token := withToken(t, newState(t), "etl", Writer, time.Hour)
		other := newState(t)
		_, foreign := withToken(t, other, "etl", Admin, 0)
		unlisted := issue(t, s, noon, Admin, "ghost", time.Hour)
		old := issue(t, s, noon.Add(-2*time.Hour), Admin, "old", time.Hour)
		l := newLake(t, s, withTap)
		two := metadata.AppendToOutgoingContext(as(token), "authorization", "Bearer "+token)
		basic := metadata.AppendToOutgoingContext(context.Background(), "authorization", "Basic YTpi")
		for name, c := range map[string]struct {
			ctx  context.Context
			cert *tls.Certificate
			want string
		}{
			"nothing":             {context.Background(), nil, "neither a certificate nor a token"},
			"foreign token":       {as(foreign), nil, "revoked, or belongs to another cluster"},
			"cut token":           {as(token[:40]), nil, "cut short"},
			"empty token":         {as(""), nil, "this is not an access token"},
			"two tokens":          {two, nil, "2 authorization headers"},
			"basic":               {basic, nil, "has no bearer token"},
			"foreign certificate": {context.Background(), newNode(t, other), "this is cluster " + s.Cluster},
			"expired certificate": {context.Background(), old, "expired at 2026-03-01 11:00:00 UTC"},
			"not listed": {
				context.Background(), unlisted, "was revoked, or this node does not know it",
			},
			"bad token, good certificate": {as(foreign), newNode(t, s), "revoked, or belongs to another cluster"},
		} {
			client := l.dial(s, c.cert)
			for _, call := range []func(context.Context, flight.FlightServiceClient) (string, error){
				callSchema, callPut,
			} {
				_, err := call(c.ctx, client)
				t.Log(name)
				wantError(t, err, fault.Unauthenticated, c.want)
				if status.Code(err) != codes.Unauthenticated {
					t.Errorf("%s: gRPC code %v; want Unauthenticated", name, status.Code(err))
				}
			}
		}
		l.waitLog("msg=refused what=/arrow.flight.protocol.FlightService/")
		if said, _ := l.log.read(); strings.Contains(said, token[20:]) || strings.Contains(said, foreign[20:]) {
			t.Error("the log holds a token")
		}
	})
}

func TestRolesLimitCalls(t *testing.T) {
	eachGuard(t, func(t *testing.T, withTap bool) {
		s, reader := withToken(t, newState(t), "bi", Reader, 0)
		s, writer := withToken(t, s, "etl", Writer, 0)
		l := newLake(t, s, withTap)
		client := l.dial(s, nil)
		_, err := callPut(as(reader), client)
		wantError(t, err, fault.PermissionDenied, "bi has the role reader", "DoPut needs the role writer")
		_, err = callAction(as(reader), client, wire.ActionDropTable.Name)
		wantError(t, err, fault.PermissionDenied, "tarn.table.drop needs the role writer")
		_, err = callAction(as(writer), client, "tarn.secret")
		wantError(t, err, fault.PermissionDenied, `there is no permission for "tarn.secret"`)
		for _, call := range []func() (string, error){
			func() (string, error) { return callPut(as(writer), client) },
			func() (string, error) { return callAction(as(writer), client, wire.ActionDropTable.Name) },
		} {
			if got, err := call(); got != "etl writer token" {
				t.Errorf("%q, %v", got, err)
			}
		}
	})
}

// TestARevokedWriterAppendsNothingMore: not on a stream that lives, either.
func TestARevokedWriterAppendsNothingMore(t *testing.T) {
	s, token := withToken(t, newState(t), "etl", Writer, 0)
	cert, s := withClient(t, s, "loader", Writer)
	l := newLake(t, s, true)
	type put struct {
		ctx    context.Context
		client flight.FlightServiceClient
		stream flight.FlightService_DoPutClient
	}
	var puts []put
	for _, p := range []put{
		{ctx: as(token), client: l.dial(s, nil)},
		{ctx: context.Background(), client: l.dial(s, cert)},
	} {
		var err error
		p.stream, err = p.client.DoPut(p.ctx)
		if err != nil {
			t.Fatal(err)
		}
		if err := p.stream.Send(&flight.FlightData{}); err != nil {
			t.Fatal(err)
		}
		if _, err := p.stream.Recv(); err != nil {
			t.Fatal(err)
		}
		puts = append(puts, p)
	}
	after, err := s.WithoutToken("etl")
	if err != nil {
		t.Fatal(err)
	}
	after, err = after.WithoutCertificate("loader")
	if err != nil {
		t.Fatal(err)
	}
	l.state.Store(&after)
	for _, p := range puts {
		if err := p.stream.Send(&flight.FlightData{}); err != nil {
			t.Fatal(err)
		}
		_, err := p.stream.Recv()
		wantError(t, err, fault.Unauthenticated, "revoked")
		_, err = callSchema(p.ctx, p.client)
		wantError(t, err, fault.Unauthenticated, "revoked")
	}
}

func TestRevocationEndsReusedCall(t *testing.T) {
	s, token := withToken(t, newState(t), "bi", Reader, 0)
	l := newLake(t, s, true)
	stream, err := l.dial(s, nil).DoExchange(as(token))
	if err != nil {
		t.Fatal(err)
	}
	query := func() error {
		_ = stream.Send(&flight.FlightData{}) // Recv has the reason if that fails
		_, err := stream.Recv()
		return err
	}
	if err := query(); err != nil {
		t.Fatal(err)
	}

	after, err := s.WithoutToken("bi")
	if err != nil {
		t.Fatal(err)
	}
	l.state.Store(&after)
	wantError(t, query(), fault.Unauthenticated, "revoked")
}

// TestNothingOfAStrangersCallIsKept: a message over the limit is refused for
// its size when it is read; a stranger's is not read.
func TestNothingOfAStrangersCallIsKept(t *testing.T) {
	s, token := withToken(t, newState(t), "etl", Reader, 0)
	l := newLake(t, s, true)
	client := l.dial(s, nil)
	huge := &flight.FlightDescriptor{Cmd: make([]byte, 5<<20)}
	_, err := client.GetSchema(as(token), huge)
	wantError(t, err, fault.LimitExceeded)
	_, err = client.GetSchema(context.Background(), huge)
	wantError(t, err, fault.Unauthenticated, "neither a certificate nor a token")
	long := metadata.AppendToOutgoingContext(as(token), "x", strings.Repeat("x", 2*maxHeaderBytes))
	_, err = client.GetSchema(long, &flight.FlightDescriptor{})
	if err == nil {
		t.Error("a header over the limit was taken")
	}
}

// TestOnlySplitConnectionsAreServed: a listener that shakes no hands is no way
// around the checks.
func TestOnlySplitConnectionsAreServed(t *testing.T) {
	_, _, err := Credentials().ServerHandshake(nil)
	if !errors.Is(err, errNotSplit) {
		t.Errorf("%v; want %v", err, errNotSplit)
	}
	g := &Guard{
		State:    func() State { return State{} },
		Now:      atNoon,
		Refusals: NewRefusals(slog.New(slog.DiscardHandler), atNoon),
	}
	_, err = g.Unary(context.Background(), nil, &grpc.UnaryServerInfo{FullMethod: flightService + "GetSchema"}, nil)
	wantError(t, err, fault.Unauthenticated, "neither a certificate nor a token")
}

// TestEveryCallHasARule reads what there is: the service's methods, and the
// declarations of the actions. Package peer does so for the calls between nodes.
func TestEveryCallHasARule(t *testing.T) {
	server := grpc.NewServer()
	flight.RegisterFlightServiceServer(server, &flight.BaseFlightServer{})
	have := 0
	for service, info := range server.GetServiceInfo() {
		for _, m := range info.Methods {
			have++
			if _, ok := calls["/"+service+"/"+m.Name]; !ok {
				t.Errorf("call %s/%s has no rule", service, m.Name)
			}
		}
	}
	for call, least := range calls {
		if strings.HasPrefix(call, peerService) {
			have++
			if least != Node {
				t.Errorf("call %s is for a %s; want only nodes", call, least)
			}
		}
	}
	if have != len(calls) {
		t.Errorf("%d rules for %d calls", len(calls), have)
	}
	for _, a := range wire.Actions() {
		if !Admin.May(a.Role) {
			t.Errorf("action %s has the role %q; want a client role", a.Name, a.Role)
		}
	}
}

func TestAFloodOfRefusalsIsFewLines(t *testing.T) {
	now := noon
	var out strings.Builder
	r := NewRefusals(slog.New(slog.NewTextHandler(&out, nil)), func() time.Time { return now })
	for range 1000 {
		r.Note("a call", "192.0.2.1:5", errors.New("no"), "")
	}
	if got := strings.Count(out.String(), "\n"); got != refusalBurst {
		t.Errorf("%d lines for 1000 refusals at once; want %d", got, refusalBurst)
	}
	now = now.Add(refusalEvery)
	for range 10 {
		r.Note("a call", "192.0.2.1:5", errors.New("no"), "")
	}
	got := strings.Count(out.String(), "\n")
	if got != refusalBurst+1 || !strings.Contains(out.String(), "left_out=990") {
		t.Errorf("%d lines a second later; want one more, for 990: %s", got, out.String())
	}
	now = now.Add(-time.Hour) // a clock set back must not silence it for an hour
	r.Note("a call", "192.0.2.1:5", errors.New("no"), "")
	now = now.Add(time.Minute)
	r.Note("a call", "192.0.2.1:5", errors.New("again"), "")
	if !strings.Contains(out.String(), "again") {
		t.Error("nothing is logged after the clock was set back")
	}
	if got := r.Total(); got != 1012 {
		t.Errorf("%d refusals counted; want 1012", got)
	}
}

func TestLongNamesAreClipped(t *testing.T) {
	err := allow(Principal{Role: Node}, "", false, strings.Repeat("/x\n", 10_000))
	wantError(t, err, fault.PermissionDenied, "there is no permission")
	if len(err.Error()) > 300 || strings.Contains(err.Error(), "\n") {
		t.Errorf("the message is %d bytes: %q", len(err.Error()), err)
	}
}

// TestStartingNodeRefusesNobodyForGood: who is not known to a node that has not
// caught up is told to ask again.
func TestStartingNodeRefusesNobodyForGood(t *testing.T) {
	ready := false
	g := &Guard{Ready: func() bool { return ready }}
	stranger := State{}
	_, err := g.known(stranger.Recognize(Peer{Identity: Identity{Name: "admin", Role: Admin}, Serial: "1"}))
	wantError(t, err, fault.Unavailable, "the node is starting")
	ready = true
	_, err = g.known(stranger.Recognize(Peer{Identity: Identity{Name: "admin", Role: Admin}, Serial: "1"}))
	wantError(t, err, fault.Unauthenticated, "does not know it yet")
}

package flightsql

import (
	"cmp"
	"context"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/tarnlake/tarn/client"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/internal/share"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/stats"
)

// A Flight SQL session is a gRPC connection, and its only setting is the time zone. Drivers reconnect silently, so SET TimeZone
// also returns the zone as part of a new bearer token, which the ADBC and JDBC drivers send with all later calls.

// zoneSeparator is between the access token and the time zone in a bearer token.
const zoneSeparator = ";time-zone="

// sessions is a stats.Handler that gives each connection a session.
type sessions struct{ port *share.Port }

type sessionKey struct{}

// session is the state of a connection.
type session struct {
	conn   *share.Conn
	logins sync.Map      // of *login, by token
	turn   chan struct{} // held while a token is verified
	count  int           // of logins; guarded by turn

	zone        atomic.Value // string: from SET TimeZone
	transaction atomic.Value // string: the id of the open transaction that began last
}

func sessionOf(ctx context.Context) *session { return ctx.Value(sessionKey{}).(*session) }

func (s sessions) TagConn(ctx context.Context, info *stats.ConnTagInfo) context.Context {
	conn := s.port.Find(info.LocalAddr.String(), info.RemoteAddr.String())
	return context.WithValue(ctx, sessionKey{}, &session{conn: conn, turn: make(chan struct{}, 1)})
}

func (sessions) TagRPC(ctx context.Context, _ *stats.RPCTagInfo) context.Context { return ctx }
func (sessions) HandleConn(context.Context, stats.ConnStats)                     {}
func (sessions) HandleRPC(context.Context, stats.RPCStats)                       {}

// inSession returns a statement with the settings of the call's session. The zone defaults to wire.TimeZoneHeader.
func inSession(ctx context.Context, statement wire.Statement) wire.Statement {
	_, inToken, _ := strings.Cut(header(ctx, "authorization"), zoneSeparator)
	inConnection, _ := sessionOf(ctx).zone.Load().(string)
	statement.TimeZone = cmp.Or(inToken, inConnection, header(ctx, wire.TimeZoneHeader))
	statement.Session = true
	return statement
}

// adoptZone stores the time zone in the call's session if result is from SET TimeZone.
func adoptZone(ctx context.Context, result *client.Result) error {
	zone := result.TimeZone()
	if zone == "" {
		return nil
	}
	sessionOf(ctx).zone.Store(zone)
	return grpc.SetHeader(ctx, metadata.Pairs("authorization", "Bearer "+loginOf(ctx).token+zoneSeparator+zone))
}

func header(ctx context.Context, name string) string {
	if values := metadata.ValueFromIncomingContext(ctx, name); len(values) > 0 {
		return values[0]
	}
	return ""
}

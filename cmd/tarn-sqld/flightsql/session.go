package flightsql

import (
	"cmp"
	"context"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/share"
	"github.com/tarnlake/tarn/internal/transport"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/stats"
)

// A Flight SQL session is a gRPC connection, and its settings are the time zone and result_cache. Drivers reconnect
// silently, so SET also returns the settings as part of a new bearer token, which the ADBC and JDBC drivers send with
// all later calls.

// A bearer token is TOKEN;time-zone=ZONE;result-cache=VALUE after SET. An empty value was never set.
const (
	zoneSeparator  = ";time-zone="
	cacheSeparator = ";result-cache="
)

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
	resultCache atomic.Value // string: from SET result_cache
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

// settingsOf returns the values that SET has given the settings of the call's session, or "".
func settingsOf(ctx context.Context) (zone, resultCache string) {
	_, inToken, _ := strings.Cut(header(ctx, "authorization"), zoneSeparator)
	zone, resultCache, _ = strings.Cut(inToken, cacheSeparator)
	connectionZone, _ := sessionOf(ctx).zone.Load().(string)
	connectionCache, _ := sessionOf(ctx).resultCache.Load().(string)
	return cmp.Or(zone, connectionZone), cmp.Or(resultCache, connectionCache)
}

// inSession returns a statement with the settings of the call's session. The zone defaults to transport.TimeZoneHeader.
func inSession(ctx context.Context, statement wire.Statement) wire.Statement {
	zone, resultCache := settingsOf(ctx)
	statement.TimeZone = cmp.Or(zone, header(ctx, transport.TimeZoneHeader))
	statement.NoResultCache = resultCache == "off"
	statement.Session = true
	return statement
}

// adoptSetting stores a setting in the call's session if result is from SET or RESET.
func adoptSetting(ctx context.Context, result *rpc.Result) error {
	if result.TimeZone() == "" && result.ResultCache() == "" {
		return nil
	}
	zone, resultCache := settingsOf(ctx)
	zone = cmp.Or(result.TimeZone(), zone)
	resultCache = cmp.Or(result.ResultCache(), resultCache)
	sessionOf(ctx).zone.Store(zone)
	sessionOf(ctx).resultCache.Store(resultCache)
	return grpc.SetHeader(
		ctx,
		metadata.Pairs("authorization", "Bearer "+loginOf(ctx).token+zoneSeparator+zone+cacheSeparator+resultCache),
	)
}

func header(ctx context.Context, name string) string {
	if values := metadata.ValueFromIncomingContext(ctx, name); len(values) > 0 {
		return values[0]
	}
	return ""
}

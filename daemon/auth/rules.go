package auth

import (
	"cmp"
	"context"
	"strings"

	"github.com/tarnlake/tarn/api/credential"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/transport"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
)

const (
	flightService = "/arrow.flight.protocol.FlightService/"
	handshake     = flightService + "Handshake"
	doAction      = flightService + "DoAction"
	doGet         = flightService + "DoGet"
	doExchange    = flightService + "DoExchange"
	peerService   = "/tarn.peer.v1.Peer/"
)

// calls has the minimum role for each gRPC method; unlisted methods are rejected. Each Flight action also has its own
// role (wire.ActionInfo).
var calls = map[string]Role{
	handshake:                        Reader,
	flightService + "ListFlights":    Reader,
	flightService + "GetFlightInfo":  Reader,
	flightService + "PollFlightInfo": Reader,
	flightService + "GetSchema":      Reader,
	doGet:                            Reader,
	flightService + "DoPut":          Writer,
	doExchange:                       Reader,
	doAction:                         Reader,
	flightService + "ListActions":    Reader,

	peerService + "Ping":        Node,
	peerService + "Propose":     Node,
	peerService + "ReadIndex":   Node,
	peerService + "Manifest":    Node,
	peerService + "Hashes":      Node,
	peerService + "StatShard":   Node,
	peerService + "HashShard":   Node,
	peerService + "CheckRoom":   Node,
	peerService + "TrashShard":  Node,
	peerService + "CreateShard": Node,
	peerService + "ReadShard":   Node,
	peerService + "Scan":        Node,
	peerService + "Statement":   Node,
	peerService + "Report":      Node,
	peerService + "ScrubDisk":   Node,
	peerService + "AttachDisk":  Node,
	peerService + "Forward":     Node,
	peerService + "MovedRows":   Node,
	peerService + "Running":     Node,
	peerService + "Reclaim":     Node,
	peerService + "Activity":    Node,
}

// allowCall rejects a principal who may not call a gRPC method.
func allowCall(ctx context.Context, p Principal, method string) error {
	if !p.IsPublicReader() {
		return allow(p, calls[method], strings.HasPrefix(method, flightService), method)
	}
	header := metadata.ValueFromIncomingContext(ctx, transport.ObjectHeader)
	isObjectCall := method == doExchange && len(header) == 1 && header[0] != ""
	if !isObjectCall {
		return ErrOnlyPublicReads
	}
	return nil
}

// ErrOnlyPublicReads rejects all other calls of a public reader; see Principal.IsPublicReader.
var ErrOnlyPublicReads = fault.Errorf(fault.PermissionDenied, "an anonymous caller may only read public objects")

// IsPeerCall reports whether ctx belongs to a call of the service between nodes.
func IsPeerCall(ctx context.Context) bool {
	method, _ := grpc.Method(ctx)
	return strings.HasPrefix(method, peerService)
}

// CheckRole rejects a caller who lacks the minimum role (least) for an operation, or whose credentials were revoked
// during the call. The node's own work and its local clients pass; see IsAnonymous.
func CheckRole(ctx context.Context, least Role, operation string) error {
	return checkRole(ctx, least, false, operation)
}

// CheckRoleOrUser is like CheckRole, but also passes a user, whose privileges the caller must check.
func CheckRoleOrUser(ctx context.Context, least Role, operation string) error {
	return checkRole(ctx, least, true, operation)
}

func checkRole(ctx context.Context, least Role, byGrants bool, operation string) error {
	if IsAnonymous(ctx) {
		return fault.Errorf(fault.PermissionDenied, "%s needs an authenticated caller", operation)
	}
	p, hasPrincipal := PrincipalOf(ctx)
	if !hasPrincipal {
		return nil
	}
	g, guarded := ctx.Value(guardKey{}).(*Guard)
	if !guarded { // a job or a webhook
		if byGrants && least == Reader { // also for the role public, which is not a user
			return nil
		}
		return allow(p, least, byGrants, operation)
	}
	if err := cmp.Or(g.recheckCall(p), allow(p, least, byGrants, operation)); err != nil {
		return g.refuse(ctx, operation, p, err)
	}
	return nil
}

// HasRole is CheckRole for filtering a listing: it logs no refusal.
func HasRole(ctx context.Context, least Role) bool {
	if p, hasPrincipal := PrincipalOf(ctx); hasPrincipal {
		return p.Role.May(least)
	}
	return !IsAnonymous(ctx)
}

// allow rejects a principal who lacks an operation's minimum role. An empty role means an unknown operation, which is
// rejected too. With byGrants a user passes too, but only to read if it calls through a gateway or a view.
func allow(p Principal, least Role, byGrants bool, operation string) error {
	if least == "" {
		return fault.Errorf(fault.PermissionDenied, "there is no permission for %s", credential.Quote(operation))
	}
	if p.Role.May(least) || (operation == doAction && p.Role.IsGateway()) {
		return nil
	}
	if p.As.IsUser() && byGrants && (least == Reader || (least == Writer && p.Via != ViaGateway && p.Via != ViaView)) {
		return nil
	}
	if least == Writer && p.Via == ViaGateway && !p.GatewayWrites {
		return fault.Errorf(fault.PermissionDenied,
			"%s is not possible through this gateway, because its role %s is read-only", operation, Gateway).
			WithHint("for writes, give the gateway a token from: tarn token create NAME --role %s",
				credential.WriteGateway)
	}
	if p.As.IsUser() {
		return fault.Errorf(fault.PermissionDenied, "%s needs the role %s, which user %s does not have",
			operation, least, p.As).
			WithHint("ask an administrator; the role %s has privileges on all tables", least)
	}
	return fault.Errorf(fault.PermissionDenied, "%s has the role %s; %s needs the role %s",
		p.Name, p.Role, operation, least).
		WithHint("an admin can create a token with that role: tarn token create NAME --role %s", least)
}

package auth

import (
	"cmp"
	"context"

	"github.com/tarnlake/tarn/client/credential"
	"github.com/tarnlake/tarn/fault"
)

const (
	flightService = "/arrow.flight.protocol.FlightService/"
	handshake     = flightService + "Handshake"
	doAction      = flightService + "DoAction"
	doGet         = flightService + "DoGet"
	doExchange    = flightService + "DoExchange"
	peerService   = "/tarn.peer.v1.Peer/"
)

// calls has the minimum role for each gRPC method; unlisted methods are rejected. Each Flight action also has its own role
// (wire.ActionInfo).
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
	peerService + "StatShard":   Node,
	peerService + "HashShard":   Node,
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

// CheckRole rejects a caller who lacks the minimum role (least) for an operation, or whose credentials were revoked during the call.
// Calls that bypass authentication (Guard) pass, because they come from the node's own machine.
func CheckRole(ctx context.Context, least Role, operation string) error {
	return checkRole(ctx, least, false, operation)
}

// CheckRoleOrUser is like CheckRole, but also passes a user, whose privileges the caller must check.
func CheckRoleOrUser(ctx context.Context, least Role, operation string) error {
	return checkRole(ctx, least, true, operation)
}

func checkRole(ctx context.Context, least Role, byGrants bool, operation string) error {
	g, guarded := ctx.Value(guardKey{}).(*Guard)
	if !guarded {
		return nil
	}
	p, _ := PrincipalOf(ctx)
	if err := cmp.Or(g.recheckCall(p), allow(p, least, byGrants, operation)); err != nil {
		return g.refuse(ctx, operation, p, err)
	}
	return nil
}

// HasRole is CheckRole for filtering a listing: it logs no refusal.
func HasRole(ctx context.Context, least Role) bool {
	_, guarded := ctx.Value(guardKey{}).(*Guard)
	p, _ := PrincipalOf(ctx)
	return !guarded || p.Role.May(least)
}

// allow rejects a principal who lacks an operation's minimum role. An empty role means an unknown operation, which is rejected too.
// With byGrants a user passes too, but only to read if it calls through a gateway or a view.
func allow(p Principal, least Role, byGrants bool, operation string) error {
	if least == "" {
		return fault.Errorf(fault.PermissionDenied, "there is no permission for %s", credential.Quote(operation))
	}
	if p.Role.May(least) || operation == doAction && p.Role.IsGateway() {
		return nil
	}
	if p.As.IsUser() && byGrants && (least == Reader || least == Writer && p.Via != ViaGateway && p.Via != ViaView) {
		return nil
	}
	if least == Writer && p.Via == ViaGateway && !p.GatewayWrites {
		return fault.Errorf(fault.PermissionDenied, "%s is not possible through this gateway, because its role %s is read-only", operation, Gateway).
			WithHint("for writes, give the gateway a token from: tarn token create NAME --role %s", credential.WriteGateway)
	}
	if p.As.IsUser() {
		return fault.Errorf(fault.PermissionDenied, "%s needs the role %s, which user %s does not have", operation, least, p.As).
			WithHint("ask an administrator; the role %s has privileges on all tables", least)
	}
	return fault.Errorf(fault.PermissionDenied, "%s has the role %s; %s needs the role %s", p.Name, p.Role, operation, least).
		WithHint("an admin can create a token with that role: tarn token create NAME --role %s", least)
}

package auth

import (
	"context"

	"github.com/tarnlake/tarn/client/credential"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/fault"
)

const (
	flightService = "/arrow.flight.protocol.FlightService/"
	doAction      = flightService + "DoAction"
	doGet         = flightService + "DoGet"
	peerService   = "/tarn.peer.v1.Peer/"
)

// calls is the minimum role for each gRPC method. Other methods are rejected. For DoAction it is
// the lowest role of any action; see actions.
var calls = map[string]Role{
	flightService + "Handshake":      Reader,
	flightService + "ListFlights":    Reader,
	flightService + "GetFlightInfo":  Reader,
	flightService + "PollFlightInfo": Reader,
	flightService + "GetSchema":      Reader,
	doGet:                            Reader,
	flightService + "DoPut":          Writer,
	flightService + "DoExchange":     Writer,
	doAction:                         Reader,
	flightService + "ListActions":    Reader,

	peerService + "Ping":         Node,
	peerService + "Propose":      Node,
	peerService + "ReadIndex":    Node,
	peerService + "StatMember":   Node,
	peerService + "HashMember":   Node,
	peerService + "TrashMember":  Node,
	peerService + "CreateMember": Node,
	peerService + "ReadMember":   Node,
	peerService + "Scan":         Node,
	peerService + "Statement":    Node,
	peerService + "Report":       Node,
	peerService + "ScrubDisk":    Node,
	peerService + "PlugDisk":     Node,
	peerService + "MovedRows":    Node,
}

// actions is the minimum role for each action.
var actions = map[string]Role{
	wire.ActionCreateTable: Writer,
	wire.ActionListTables:  Reader,
	wire.ActionGetTable:    Reader,
	wire.ActionHistory:     Reader,
	wire.ActionAlterTable:  Writer,
	wire.ActionDropTable:   Writer,
	wire.ActionUndropTable: Writer,
	wire.ActionRollback:    Writer,
	wire.ActionClone:       Writer,
	wire.ActionDiff:        Reader,
	wire.ActionSegments:    Reader,
	wire.ActionLayout:      Reader,
	wire.ActionSegment:     Reader, // same data as a scan
	wire.ActionCancel:      Reader, // only calls of the same caller
	wire.ActionExplain:     Reader,
	wire.ActionBegin:       Reader, // the commit of changes needs a writer
	wire.ActionTransaction: Reader,
	wire.ActionProgress:    Reader,
	wire.ActionStatus:      Reader,
	wire.ActionDisks:       Reader,
	wire.ActionTiers:       Reader,
	wire.ActionTierReport:  Reader,
	wire.ActionSetDisk:     Admin,
	wire.ActionScrubDisk:   Admin,
	wire.ActionMeasureDisk: Admin,

	wire.ActionBackups:       Admin, // its paths are those of the node
	wire.ActionCreateBackup:  Admin,
	wire.ActionVerifyBackup:  Admin,
	wire.ActionPruneBackups:  Admin,
	wire.ActionRestoreBackup: Admin,
	wire.ActionFollow:        Admin,
	wire.ActionPromote:       Admin,
	wire.ActionVaults:        Writer, // it shows places
	wire.ActionAddVault:      Admin,
	wire.ActionRemoveVault:   Admin,
	wire.ActionRestoreRows:   Writer, // they need space on the disks

	wire.ActionSetHold:     Admin,
	wire.ActionHolds:       Reader, // who is refused must see why
	wire.ActionReleaseHold: Admin,

	wire.ActionAddDisk:     Admin,
	wire.ActionReplaceDisk: Admin,
	wire.ActionReplaceNode: Admin,
	wire.ActionStripes:     Reader,
	wire.ActionRetry:       Admin,
	wire.ActionNodes:       Reader,
	wire.ActionDrainNode:   Admin,
	wire.ActionEvictNode:   Admin,
	wire.ActionRemoveNode:  Admin,
	wire.ActionJoinToken:   Admin,
	wire.ActionListJoins:   Admin,
	wire.ActionRevokeJoin:  Admin,
	wire.ActionRekey:       Admin,
	wire.ActionClock:       Admin,
	wire.ActionRotate:      Admin,
	wire.ActionAuthorities: Reader,
	wire.ActionAudit:       Admin,
	wire.ActionCreateToken: Admin,
	wire.ActionListTokens:  Admin,
	wire.ActionRevokeToken: Admin,
	wire.ActionIssueCert:   Admin,
	wire.ActionListCerts:   Admin,
	wire.ActionRevokeCert:  Admin,

	wire.ActionAccessKey: Reader, // only an admin gets those of others
	wire.ActionLedger:    Reader,
	wire.ActionStored:    Reader,
	wire.ActionDeleted:   Reader,
	wire.ActionHello:     Gateway,
	wire.ActionIdentify:  Gateway,
	wire.ActionSession:   Gateway,
	wire.ActionKeep:      Gateway,
}

// CheckWriter rejects a statement of SQL if its caller may not write, or not any more. what names the
// statement. A node without a guard has only clients of its own machine, and they may.
func CheckWriter(ctx context.Context, what string) error {
	g, guarded := ctx.Value(guardKey{}).(*Guard)
	if !guarded {
		return nil
	}
	p, _ := PrincipalOf(ctx)
	if err := g.State().recheck(g.Now(), p); err != nil {
		return err
	}
	return allow(p, map[string]Role{what: Writer}, what)
}

// allow checks p against the minimum role in a table.
func allow(p Principal, rules map[string]Role, what string) error {
	least, listed := rules[what]
	if !listed {
		return fault.Errorf(fault.PermissionDenied, "there is no permission for %s", credential.Quote(what))
	}
	if p.Role.May(least) || what == doAction && p.Role == Gateway {
		return nil
	}
	return fault.Errorf(fault.PermissionDenied, "%s has the role %s; %s needs the role %s", p.Name, p.Role, what, least).
		WithHint("an admin can create a token with that role: tarn token create NAME --role %s", least)
}

// Package wire defines the messages between clients and nodes, and declares the actions of the API (see Action).
// Messages are JSON in the opaque bytes of Arrow Flight.
//
// The design is described in docs/internals/protocol.md.
//
// # Invariants
//
//   - Each action is declared once, beside its messages. The client's call, the node's dispatch and the role check all
//     follow from that declaration.
//   - Clients ignore unknown JSON members, so responses can grow. Nodes refuse them.
//
// # Files to read first
//
//   - action.go: how an action is declared. table.go has typical examples.
package wire

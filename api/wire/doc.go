// Package wire defines the messages between clients and nodes, and declares the actions of the API (see Action).
// Control messages are JSON in the opaque bytes of Arrow Flight. Rows are sent as Arrow record batches, or as stored
// pages if the client can decode them.
//
// The design is described in docs/internals/protocol.md.
//
// # Invariants
//
//   - Each action is declared once, beside its messages. The client's call, the node's dispatch and the role check all
//     follow from that declaration.
//   - Receivers ignore unknown JSON members, so messages can grow.
//   - [Codec] avoids copies of rows, but sends the bytes that protobuf would, so the peer can be any Flight
//     implementation.
//
// # Files to read first
//
//   - action.go: how an action is declared. table.go has typical examples.
//   - flight.go: tickets and headers.
//   - stream.go and block.go: rows as Arrow batches, and as stored pages.
package wire

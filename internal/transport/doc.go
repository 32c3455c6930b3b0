// Package transport has the parts of the protocol that only Tarn's own programs handle: headers, tickets, the messages
// of streams, and the encoding of rows. Rows are sent as Arrow record batches, or as stored pages if the client can
// decode them. Package wire has the actions and their messages.
//
// The design is described in docs/internals/protocol.md.
//
// # Invariants
//
//   - [Codec] avoids copies of rows, but sends the bytes that protobuf would, so the peer can be any Flight
//     implementation.
//   - The Go names may change. The bytes may not, because the clients of earlier releases send them.
//
// # Files to read first
//
//   - flight.go: tickets and headers.
//   - stream.go and block.go: rows as Arrow batches, and as stored pages.
package transport

// Package ingest is the way in for rows. It finds the table, checks the caller's rights, and then takes one of two
// paths:
//
//	a batch of Append or Change, a small statement   a group commit with others; see package group
//	any other rows, and all rows of a transaction    a Load
//
// A [Load] writes a stream of any length in bounded memory, and is one commit at its end. There is no write-ahead log
// of rows, because segments are durable before their commit. Both paths convert their batches with package conform,
// write files with package segment, and commit them with package commit.
//
// The design is described in docs/internals/writes.md.
//
// # Invariants
//
//   - A write is acknowledged only after its files are durable and its commit is applied.
//   - Rights, policies, defaults and constraints apply on both paths, so no protocol can bypass them.
//   - A load becomes visible completely or not at all. It ends with Commit or Abort, which free what it has not
//     committed.
//
// # Files to read first
//
//   - ingest.go and append.go: the [Ingester], and the choice of the path.
//   - load.go and load_commit.go: how a load takes rows, and builds its commit.
//   - deletion.go and load_transaction.go: deleted rows, and their claim in a transaction.
package ingest

// Package shards writes, finds and reads the shards of stripes: the files that hold the rows of a cluster, each on a
// disk of some node.
//
// Where a stripe is written:
//   - [Writer] (writer.go) writes one segment as a stripe of copies, for example 1+2: the
//     same file on three disks. Package ingest uses it for appends and loads.
//   - [StripeWriter] (stripe_writer.go) writes a stripe with parity, for example 4+2: four
//     segments and two parity files on six disks. Package merge uses it.
//
// When a node dies meanwhile, a Writer goes on without the copies on its disks, as long as two nodes have a copy (see
// quorumOf). A StripeWriter fails and trashes what it has written; its rows are still in the segments that were to be
// merged.
//
// [Segment] reads a segment from the best copy, then from the other copies, and then by decoding it from the other
// shards of its stripe.
//
// The package does not decide which disks a placement group has, or which shards are missing or garbage: its callers
// pass a catalog.State. Package repair rebuilds shards.
//
// See docs/internals/storage.md for the design.
//
// # Invariants
//
//   - [Writer.Commit] succeeds only with a write quorum of durable copies.
//   - A copy on another node counts only if its disk reports the size and hash of the bytes that were sent.
//   - [StripeWriter.Seal] succeeds only after all shards have been read back and verified.
//   - An error that wraps [ErrUnreachable] says nothing about the data, and is not reported as damage.
//   - Segments are encrypted before their parity is computed, so repair needs no keys.
//
// # Files to read first
//
//   - disk.go and store.go give local and remote disks one interface.
//   - writer.go writes copies, to a placement group that choose.go selects.
//   - reader.go reads a segment.
package shards

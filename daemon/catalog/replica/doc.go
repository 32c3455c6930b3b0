// Package replica replicates the catalog: Raft around the pure state of package catalog.
//
// Each node has one [Catalog]. It keeps the Raft log and snapshots in its own directory, and the
// newest state in memory. Five parts work together:
//
//   - proposals: [Catalog.Propose] sends a command to the leader and returns when it is applied
//     here;
//   - reads: [Catalog.View] is local and free, [Catalog.Read] is linearizable;
//   - voters: [Voters] plans which nodes vote, [Catalog.Promote] and others carry it out;
//   - storage: every log entry has a checksum; the first failed write stops the node;
//   - stopped nodes: [Inspect] reads a directory, [Rebuild] writes a new one.
//
// For example, an append on node B while node A leads: B encodes the command as an entry and sends
// it to A. A appends it to the log, and a majority of the voters syncs it. B then applies the entry
// and finds the result in its own state, so a lost answer from A does not matter.
//
// The package does not decide what a command means, and never contacts other nodes except through
// Config.Transport and Config.Peers.
// See docs/internals/catalog.md.
//
// # Invariants
//
//   - A proposal may be in the log more than once, but takes effect at most once. If it may still take effect, the
//     error is fault.OutcomeUnknown.
//   - Readers on a node see the state after a command before that node acknowledges the command.
//   - A sole voter acknowledges a command only when a learner or a second device has it, if the cluster has either.
//     The exceptions are in catalog.Command.AllowedWithOneCopy.
//   - A replica never skips an entry, and never retries a failed write to its log. It stops the node instead.
//   - A replica that joins with an empty log neither votes nor stands for election until it has caught up.
//   - The manifests of a snapshot are durable before the snapshot is.
//
// # Files to read first
//
//	replica.go  Config, Catalog and Open
//	propose.go  the path of a command to the leader, and its retries
//	fsm.go      applies entries and publishes states
//	read.go     linearizable reads
//	store.go    the directory, and the stop after a storage error
package replica

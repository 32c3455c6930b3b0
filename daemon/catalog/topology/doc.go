// Package topology is the part of the catalog that describes the cluster's machines, and where each file is on them. It
// knows nothing about tables.
//
//	Node ─has─▶ Disk ◀─slot i─ Group ◀─belongs to─ Stripe ─shard i─▶ a segment, or parity
//
// A change is a method with a value receiver, which returns the next [Topology] and leaves its receiver as it was:
//
//	top, err = top.SetDiskState(id, topology.DiskLost, topology.OperatorSaid, now)
//
// The private methods with a pointer receiver change such a copy. The design is described in docs/internals/storage.md.
//
// # Invariants
//
//   - Each disk belongs to a node, and the slots of a placement group have different disks.
//   - A stripe is admitted only if it is durable on enough disks and nodes; see [Topology.AdmitStripes].
//   - The shards on a lost disk count as missing. A slot that moves keeps its old disk until the move is complete.
//   - A stripe stays until each of its segments is released. It is then garbage until each of its files is forgotten.
//   - The totals of a placement group equal the sums over its stripes. [Topology.Check] verifies that.
//
// # Files to read first
//
//   - topology.go: the types.
//   - stripe.go, shard.go and garbage.go: the life of a stripe.
//   - group.go: how a slot moves to another disk.
//   - locate.go: where a segment is, and whether a file may be deleted.
package topology

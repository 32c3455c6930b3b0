// Package epochs is the part of the catalog that tracks the runs of nodes. A node allocates segment ids in its open
// epoch, and the epoch remembers the outcomes of its commits, so that a retry has no second effect. A change returns a
// new [Epochs]. See docs/internals/cluster.md#epochs.
//
// # Invariants
//
//   - A node has at most one open epoch.
//   - Numbers only grow, also across a recovery. A closed epoch never opens again.
package epochs

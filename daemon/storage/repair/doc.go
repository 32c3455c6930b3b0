// Package repair brings every shard to the disk where the catalog expects it. It has four parts:
//   - PlanPlacement decides which disks the placement groups should have (leader only).
//   - Rebuilder writes the shards that are missing on the disks of this node.
//   - Scrub reads all shards of a disk back and reports damage.
//   - Sweeper compares disks with the catalog and moves garbage to the trash.
//
// Example: a disk is lost. PlanPlacement assigns its slots (its shard positions in placement groups) to other disks;
// the catalog then calls the shards of these slots missing; the Rebuilder of each new disk's node copies or decodes
// them, most endangered stripes first, and confirms them in the catalog.
//
// HealthOf computes the fault tolerance. The package does not decide when a disk or node is lost; see package liveness.
//
// See docs/internals/storage.md for the design.
//
// # Invariants
//
//   - Plans are pure functions of a catalog state and the disks' fill levels. It is harmless to execute a plan twice or
//     in part.
//   - A shard is confirmed only after it has been read back with the size and hash that the catalog records.
//   - A damaged file goes to the trash only after a trial rebuild has succeeded, because it may be the last copy.
//   - The catalog decides what is garbage. Files that it has never known stay.
//   - Garbage goes to the trash only after a checkpoint that does not need it. [Sweeper.Reclaim] on full disks is the
//     only exception.
//
// # Files to read first
//
//   - placement.go plans the placement groups.
//   - rebuild.go writes missing shards.
//   - sweep.go collects garbage, and scrub.go finds damage.
package repair

// Package merge turns many small segments into few large, sorted ones, and stores the large ones in stripes with
// parity. It works in the background on every node; other systems call it compaction.
//
// One merge, step by step:
//  1. Policy.Next chooses the input segments from a snapshot of the table, for example eight
//     fresh segments of one partition.
//  2. Merger.rows reads the inputs block by block, in the order of the sort key.
//  3. output (output.go) writes the new segments. This is where stripes with parity are written,
//     for example 4+2, with a shards.StripeWriter that reads every shard back from its disk.
//     Segments that are too few for a stripe are stored as copies.
//  4. One commit replaces the inputs by the outputs (commit.go). If rows of the inputs were deleted
//     meanwhile, they are deleted from the outputs, too.
//
// Appended rows do not depend on a merge: their write has already stored them on two nodes. When the merging node
// dies before the commit, the inputs are still part of the table, no version refers to the outputs, and another node
// does the merge again (see owner.OfMerges). Two nodes that disagree on who is up may do the same merge; the second
// commit is rejected.
//
// The design is described in docs/internals/writes.md#merges.
//
// # Invariants
//
//   - A merge changes no visible row.
//   - Inputs are replaced only after the outputs are durable, and in one commit.
//   - Small and large merges have separate workers, so fresh segments never wait for a large merge.
//   - Merges that run at the same time on a node have no input in common.
//
// # Files to read first
//
//   - policy.go: which segments are merged.
//   - merger.go, worklist.go and round.go: the workers, how they find work, and how they run it concurrently.
//   - merge.go, output.go and commit.go: the steps of one merge.
package merge

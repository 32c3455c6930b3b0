// Package segment turns batches of rows into durable files, the first step of every write. Package commit makes them
// visible.
//
// A node has one [Writer], which has a way in for each shape of input:
//
//	Write                the batches of one partition, which are in memory     group commits, topics, buckets
//	NewPartitionWriter   a stream of any length, in bounded memory             loads, statements, transactions
//	Stage                the chunks of a large object                          buckets
//	NewOutput            large segments, as copies or in stripes with parity   merges, purges, restores
//	WriteDeletions       bitmaps of deleted rows                               all writes that delete
//
// The files of an [Output] are filled with [NewEncoder], [Copy], [Rewrite] or [Output.Restore].
//
// The design is described in docs/internals/writes.md.
//
// # Invariants
//
//   - A segment's id contains the node's epoch, and is never used twice.
//   - A returned stripe is durable, and no version refers to it. Its owner commits it, or passes it to
//     [Writer.Discard]. Otherwise it stays until the next start closes the epoch.
//   - An unfinished file is removed by the call that fails, or by the Abort that follows it.
//   - A new segment has only features that every node of the cluster reads.
package segment

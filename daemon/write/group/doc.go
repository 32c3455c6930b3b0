// Package group commits the appends, upserts and small statements of a table together.
//
// A request, step by step:
//  1. [Queue.Commit] forwards it to the table's owner if it could conflict with other nodes, and otherwise queues it.
//  2. Package pipeline gathers the requests of a table until a flush interval, 20 ms by default, after the last commit
//     began.
//  3. group.prepare checks each batch against the schema and splits it by partition. A resolver applies the requests in
//     order, and so decides which of them have duplicate keys or write conflicts.
//  4. group.writeFiles writes one segment for each partition, with copies on the disks of at least two nodes, if there
//     are two.
//  5. group.commit makes all segments one version of the table. Only then do the callers get their receipts.
//
// What happens to an append when a node dies:
//   - A node that only stores a copy: the write goes on without it, or starts again in another placement group.
//   - The node that received the append, before the commit: no version refers to its files, and they go to the trash.
//     The client has no receipt, and sends the batch again to another node with the same producer and sequence.
//   - The same node, after the commit: the rows are there, on at least one other node. The retry is recognized by
//     producer and sequence, and gets a receipt that says "duplicate".
//
// The design is described in docs/internals/writes.md#the-path-of-an-append.
//
// # Invariants
//
//   - A request is acknowledged only after its files are durable and its commit is applied.
//   - A bad request fails alone, not with its group.
//   - A batch with a producer is committed at most once. Its retry waits for the first attempt.
//   - The caller has authorized the request. Neither this node nor the table's owner checks rights here.
package group

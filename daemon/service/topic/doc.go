// Package topic stores Kafka topics as tables. A record is a row, and the bounds of the partitions and the offsets of
// consumer groups are positions of the table:
//
//	start/3          the first offset of partition 3; absent: 0
//	end/3            its next offset
//	group/billing/3  the committed offset of the consumer group billing
//
// One node leads all partitions of a topic. It assigns offsets, and commits the rows together with the moves of end. So
// a second leader only loses a commit, and a new leader needs no data. Package kafka has the protocol.
//
// The design is described in docs/internals/streams.md#topics.
//
// # Invariants
//
//   - Each acknowledged record of an idempotent producer is stored once, in that producer's order.
//   - A typed topic's records, rows and rejected records are in one transaction.
//   - An empty fetch needs a linearizable read, so a node that is cut off cannot starve a consumer.
//
// # Files to read first
//
//   - topic.go: a topic and its positions.
//   - append.go and group_commit.go: how records get their offsets.
//   - read.go and tail.go: fetches, and the cache of recent batches.
//   - typed_commit.go: the rows of a typed topic.
package topic

// Package pipeline forms the group commits of appends, small statements, topics and buckets. It queues the requests of
// each table, decides when a group is due, and passes it to a [Committer]. That is all that a feature supplies: how its
// requests become a change.
//
//	Submit ─▶ the table's queue ─▶ pacing ─▶ a commit slot ─▶ Committer ─▶ Ticket.Finish
//	          └────── later requests still join the group ─┘
//
// The design is described in docs/internals/writes.md#the-commit-pipeline.
//
// # Invariants
//
//   - A table has one group in progress. Groups have their requests in the order of submission.
//   - Each submitted request is finished exactly once, also after a panic and when the node stops.
//   - The pipeline itself fails a request with a definite error only if no commit can contain it.
//   - A table whose commit is stuck delays the others for a bounded time.
//
// # Files to read first
//
//   - pipeline.go and ticket.go: what a feature sees.
//   - queue.go: the goroutine of a table.
//   - pacing.go and slots.go: when a group starts.
package pipeline

// Package replica keeps the tables of a schema equal to the tables of a cdc.Source:
//
//	pending ──▶ copying ──▶ catching up ──▶ following ──▶ stopped, or pending again
//	            (into a hidden table)       (one commit has all tables and the source's position)
//
// All state is in the lake. A session loads it, and ends with the first error or change of plan; the next session loads
// it again. So recovery from a failure is the same code as a start.
//
// The design is described in docs/internals/streams.md#replication.
//
// # Invariants
//
//   - Rows and the source's position are in one commit, and the source gets its confirmation only afterwards.
//   - One commit is open at a time. It saves the state by compare-and-set, which fences a second process.
//   - A copy stays hidden until it is consistent. A later copy replaces the rows and not the table, so grants and masks
//     remain.
//
// # Files to read first
//
//   - replica.go: [Replication.Run] and its sessions.
//   - state.go and commit.go: the state, and the transactions that save it.
//   - copy.go, follow.go and publish.go: the stages of a table.
package replica

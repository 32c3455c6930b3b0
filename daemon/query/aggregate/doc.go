// Package aggregate implements GROUP BY, DISTINCT, aggregate functions and HAVING. A [Plan] is made once for a query.
// In each run, all workers add blocks to one [Grouping], which then finishes the groups, or exports them to the
// Grouping of another node.
//
// The package reads no blocks. A new aggregate function goes into aggregate.go: see aggregate and Spec. The design is
// described in docs/internals/scans.md.
//
// # Invariants
//
//   - Rows are added, and states merged, in any order. So groups have no order, and the last digits of float aggregates
//     may vary.
//   - An overflow is an error, never a wrong number. It comes before the first group leaves Grouping.Finish.
//   - Groups and states copy what they keep of a block, and the query is charged for them.
//   - The schemas of exported groups are part of the protocol between nodes, and must not change.
//
// # Files to read first
//
//	aggregate.go      the functions and their states
//	group_packed.go   packs the keys of a row into integers
//	group_local.go    collects the groups of all workers, in partitions if they are many
//	vector.go         the fast path for dictionary codes and narrow integers
//	finish.go         the results of the aggregates, HAVING, and the candidates for LIMIT
package aggregate

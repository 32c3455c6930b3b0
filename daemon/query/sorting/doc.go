// Package sorting implements ORDER BY, in two steps that both use all workers. Each block becomes a run: its output
// [Rows], sorted by their normalized keys. Then a [Sorter] merges the runs, or [MergeStreams] those of several nodes.
// With a small LIMIT, a [TopKey] and a [Bound] drop most rows before their keys are encoded.
//
// The package reads no blocks. See docs/internals/scans.md for the design.
//
// # Invariants
//
//   - The byte order of keys is the order of ORDER BY. Nodes exchange keys, so their encoding must not change.
//   - Sorting is stable: equal keys keep the order of their runs, and then of their positions.
//   - A bound only tightens, and never excludes a row of the result, in whatever order blocks arrive.
//   - The query is charged for the runs that a sorter holds. Nothing spills.
package sorting

// Package lake runs SQL over the tables of a Tarn cluster: DuckDB executes the statement, and the nodes scan the tables
// for it, with filters and join keys pushed down.
//
// The design is described in docs/internals/sql.md#duckdb-beside-the-node.
//
// # Invariants
//
//   - Scans use the statement's context, which identifies the caller. The nodes enforce that caller's rights.
//   - DuckDB checks every condition again, so a scan's filter may be omitted, but must never drop a row that the
//     statement needs.
//   - No scan changes the filter of another, because DuckDB runs them in any order.
//   - Column names and error positions are those of the user's text, however the statement was edited.
//   - A statement starts again only before its first row.
//
// # Files to read first
//
//   - lake.go: [Engine.Query].
//   - relations.go and table.go: how table references become scans.
//   - plan.go and filter.go: the steps of planning, and the filters that DuckDB gives to a scan.
//   - lineage.go, analysis.go, join.go and topn.go: the join keys and cutoffs that follow from the syntax tree.
//   - keys.go: how join keys become filters before DuckDB starts.
//   - pushdown.go: the fragments that the nodes compute.
package lake

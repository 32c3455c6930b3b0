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
//   - Column names and error positions are those of the user's text, however the statement was edited.
//   - A statement starts again only before its first row.
//
// # Files to read first
//
//   - lake.go: [Engine.Query].
//   - relations.go and table.go: how table references become scans.
//   - plan.go, filter.go and join.go: the filters and join keys in DuckDB's plan.
//   - pushdown.go: the fragments that the nodes compute.
package lake

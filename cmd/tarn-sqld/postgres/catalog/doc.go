// Package catalog emulates PostgreSQL's system catalogs, for commands such as \d in psql. DuckDB runs the queries on
// views that have PostgreSQL's names and columns and describe the cluster's tables.
//
// The PostgreSQL port translates a query with a Catalog, and sends it to a node. The user's tarn-sqld process runs it
// with Extend.
//
// The design is described in docs/internals/sql.md#the-postgresql-port.
//
// # Invariants
//
//   - The catalogs store nothing. The views and functions that a statement names are added to its own DuckDB
//     connection.
//   - They are filled with the caller's rights, and so show only what the caller may see.
//   - Definitions are shown in PostgreSQL's dialect, so that a dump restores into PostgreSQL.
//
// # Files to read first
//
//   - catalog.go: which statements need the catalogs, and how they get them.
//   - translate.go: the rewriting of schemas, OID types and functions that DuckDB lacks.
//   - relation.go: which relations exist, and their columns.
//   - table.go: the rows that describe tables.
package catalog

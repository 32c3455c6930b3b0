// Package sql parses the statements that a node runs itself: a SELECT over one table into an expr.Query (and back), and
// DDL and DML into a Change. It knows no schema; column names and types are checked where the query runs.
//
// It is a recursive-descent parser over the tokens of package syntax. The dialect is a subset of DuckDB's; other
// queries are refused, and run in tarn-sqld. All functions are safe for concurrent use. Every error is a *fault.Error:
// fault.InvalidArgument for invalid SQL, fault.Unsupported for unsupported SQL.
//
// The design is described in docs/internals/sql.md#parsing.
//
// # Invariants
//
//   - [ParseStatement] returns an error only if neither engine can run the statement.
//   - The parser's first error moves it to the end of the input, so only the entry points check for errors.
//   - Generated queries consist of constant templates, and of parts that quote or enclose themselves.
//
// # Files to read first
//
//   - statement.go and sql.go: the entry points.
//   - parser.go: the primitives of all grammar rules.
//   - select.go and expr.go: queries and expressions.
//   - change.go and build.go: DDL and DML, and the queries that they generate.
package sql

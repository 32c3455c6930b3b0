// Package statement executes SQL statements that change tables (DML and DDL):
//
//	parsed, err := sql.ParseStatement(wire.Statement{SQL: "INSERT INTO t SELECT …"})
//	receipt, err := node.Run(ctx, parsed.Change, sent)
//
// A statement's query runs like a client query, but its rows go into the table without leaving the node. Each statement
// but COPY is one commit, and is idempotent under its id; see wire.Sent.
//
// The design is described in docs/internals/sql.md#statements-that-write.
//
// # Invariants
//
//   - A query only computes values, in either engine. Package assign converts them to the column types.
//   - All queries of a statement see the same now().
//   - RETURNING is evaluated before the commit, so an error in it changes nothing.
//
// # Files to read first
//
//   - statement.go: [Node.Run], and the registration of services.
//   - insert.go, modify.go and merge.go: INSERT, UPDATE and DELETE, and MERGE.
//   - repeat.go: statements with many rows of parameters.
//   - restricted.go: changes under row policies and masks.
package statement

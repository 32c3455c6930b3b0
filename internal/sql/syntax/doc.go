// Package syntax is Tarn's only SQL scanner. It splits text into statements and tokens as DuckDB does, and reads a
// statement's outline: its verb, tables and parameters. It accepts any text, and all functions are safe for concurrent
// use.
//
//	for _, s := range syntax.Split("BEGIN; DELETE FROM orders WHERE id = ?") {
//		s.Verb()       // BEGIN, DELETE
//		s.Parameters() // 0, 1
//	}
//
// The design is described in docs/internals/sql.md#parsing.
//
// # Invariants
//
//   - The node, the shell and tarn-sqld all use these tokens, so they agree on where a comment, a string or a statement
//     ends.
//   - Scanning never fails. An unterminated string, identifier or comment extends to the end of the text.
//   - Access control does not rest on the outline: a missed reference is a table that DuckDB does not find.
//
// # Files to read first
//
//   - token.go and scan.go: tokens, and the scanner.
//   - statement.go: statements, and edits of their tokens.
//   - outline.go and tables.go: a statement's outline, and its table references.
package syntax

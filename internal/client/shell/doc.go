// Package shell is the interactive SQL shell and script runner. It also has meta-commands such as \d:
//
//	s := shell.New(shell.Options{Client: c, Printer: printer, …})
//	err := s.RunScript(ctx, "report.sql", file) // stops at the first error
//	err := s.Interact(ctx)                      // reads from the terminal until \q
//
// Statements are sent to the node unchanged; the shell only finds their boundaries.
//
// Statements are split by the node's own scanner; see docs/internals/sql.md#parsing.
//
// # Invariants
//
//   - A script's statements run in order, each as soon as it is complete. The first error ends the script.
//   - Line numbers in errors are those of the script.
//   - A transaction that is still open at the end of a session is rolled back.
//
// # Files to read first
//
//   - shell.go: the session and its settings.
//   - script.go and interact.go: input from a script, and from a terminal.
//   - statement.go and command.go: SQL statements, and meta-commands.
package shell

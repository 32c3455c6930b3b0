// Package duck runs statements in DuckDB, on tables whose rows come from Go. It knows nothing of clusters.
//
//	db, err := duck.Open(duck.Options{MemoryBytes: 1 << 30, SpillDir: dir, SpillBytes: 10 << 30})
//	conn, err := db.Connect(ctx)
//	err = conn.AddTable("orders", duck.Table{…})
//	statement, err := conn.Prepare("SELECT country, count(*) FROM orders GROUP BY ALL")
//	rows, err := statement.Run()
//
// A statement cannot read or write files, install extensions or change tables.
//
// The design is described in docs/internals/sql.md#isolation.
//
// # Invariants
//
//   - A user's statement is checked against allowed.txt before DuckDB prepares it, because preparing already has side
//     effects. [Conn.Define] is only for trusted text.
//   - A [Conn] runs one statement at a time, and no other connection sees its tables.
//   - Rows are closed before their statement, statements before their connection, and connections before the [DB].
//
// # Files to read first
//
//   - duck.go, session.go and conn.go: the instance, its connections and their statements.
//   - check.go and allow.go: what a statement may use.
//   - table.go, binding.go and scan.go: how DuckDB asks for rows, and gets them from Go.
package duck

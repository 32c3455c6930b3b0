// Package postgres serves the PostgreSQL wire protocol, so that psql, BI tools and drivers can query a cluster.
//
//	s := postgres.New(postgres.Config{Dial: dial, MaxSessions: 100})
//	err := s.Serve(listener)
//
// All statements are forwarded to the nodes, even queries of the system catalogs, so this process runs no query.
// Each session has its own node connection, which uses the session's password as its access token.
//
// The design is described in docs/internals/sql.md#the-postgresql-port.
//
// # Invariants
//
//   - A session belongs to one goroutine. Others may call only its methods interrupt and end.
//   - The types of parameters are inferred before their values are read, so data never decides what a statement means.
//   - A setting that could change an outcome is either honored or refused.
//   - A cached translation carries the node's schema version, and is made again after DDL.
//
// # Files to read first
//
//   - server.go and greet.go: connections and logins.
//   - session.go: the loop over a client's messages.
//   - command.go and statement.go: the plans of session commands, and of statements for a node.
//   - prepared.go and portal.go: the extended query protocol.
//   - transaction.go: explicit and implicit transactions.
//   - batch.go: many executions of a write in one call.
//   - insert_run.go and insert_parts.go: many small INSERT statements, and one long one.
package postgres

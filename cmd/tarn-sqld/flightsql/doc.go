// Package flightsql lets programs query and load tables through Arrow Flight SQL, with drivers for ADBC or JDBC:
//
//	s := flightsql.New(flightsql.Config{Dial: dial, Version: "v1.2.3"})
//	err := s.Serve(listener)
//
// Nodes answer the statements; see docs/guides/sql-clients.md. The server keeps no statements: the handle of a prepared
// statement carries its text and bound parameters.
//
// The protocol: https://arrow.apache.org/docs/format/FlightSql.html
//
// The design is described in docs/internals/sql.md#the-postgresql-port.
//
// # Invariants
//
//   - The server has no rights of its own. It calls the nodes with its client's token.
//   - A session's settings are also in its bearer token, so they survive when a driver silently reconnects.
//   - A prepared update with several rows of parameters runs in one transaction.
//
// # Files to read first
//
//   - server.go and login.go: the server, and its connections to the nodes.
//   - statement.go and prepared.go: plain and prepared statements.
//   - session.go: settings.
package flightsql

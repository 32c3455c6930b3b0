// Package flight serves the Arrow Flight API of a node: queries, writes, SQL statements and administrative actions.
//
// A call passes the gate (gate.go), authentication (package auth) and the lookup of its transaction. Then service
// (flight.go) routes it to a part, such as tables, queries or disks. Each part has only the dependencies that it needs,
// and its register method connects the actions of package wire to their handlers. Handlers get tables only from package
// access, which checks the caller.
//
// The design is described in docs/internals/protocol.md.
//
// # Invariants
//
//   - Every declared action has a handler, and no handler looks up a table in the catalog directly. Tests check both.
//   - A client that sends no Tarn header gets standard Flight, and no client gets an encoding that it has not
//     announced.
//   - A cached result has passed the same privilege checks as an execution, and never misses an acknowledged write.
//   - A failed write has changed nothing, unless its code is fault.OutcomeUnknown.
//
// # Files to read first
//
//   - api.go: the parts and their dependencies.
//   - flight.go and action.go: the routing of calls, and the dispatch of actions.
//   - query.go, fallback.go and send.go: the choice of the engine, and results.
//   - put.go and statement.go: appends, loads and statements that write.
//   - table.go: typical action handlers.
package flight

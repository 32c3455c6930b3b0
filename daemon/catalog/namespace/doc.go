// Package namespace is the part of the catalog with the names of tables, views, sequences and schemas, and with the
// definitions of views. It knows a table or a sequence only by its id. A change returns a new [Namespace].
//
// # Invariants
//
//   - Tables, views and sequences share one set of names. Call [Namespace.CheckFree] before you assign one.
//   - Views have no cycle; see [Namespace.CheckCycles].
//   - Only a change replaces a map, so two namespaces that compare equal with == have the same content.
//   - No result depends on Unicode tables: only ASCII letters have a case.
package namespace

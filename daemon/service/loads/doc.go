// Package loads keeps the load history of tables, for tarn ingest and COPY.
//
// The history of table t is its companion t$files, with a record for each load of a file. Each loaded row has the id of
// its load in a hidden column. So the rows themselves tell whether a load still has an effect, and reverts, rollbacks
// and their undoing need not change the history.
//
// The design is described in docs/internals/load-history.md.
//
// # Invariants
//
//   - A file's rows and its record are in one commit.
//   - A file is identified by its key and its URL. Equal content never makes two files one, unless the caller says that
//     the file has moved.
//   - A file does not load a second time while the table may have its rows, unless the caller asks for that.
//
// # Files to read first
//
//   - history.go: the records, as one caller sees them.
//   - state.go: whether a file loads.
//   - stream.go and check.go: the two calls of tarn ingest.
package loads

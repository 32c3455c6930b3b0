// Package load loads files into a table. It infers the schema of a new table, evolves the schema of an existing table,
// writes rejected rows to a file, and uses idempotency keys to load each file only once.
//
//	l, err := load.Open(ctx, lake, load.Options{Table: "orders", Files: files, Create: true})
//	…
//	result, err := l.Run(ctx)
//
// The package prints nothing: progress goes to the callbacks in Options. Error hints name options by their flags in
// "tarn ingest".
//
// The design is described in docs/internals/files.md#the-loader.
//
// # Invariants
//
//   - A file's rows are in one commit. An atomic load has one commit for all files.
//   - Files are loaded in order, up to the first error. Earlier commits remain.
//   - With an idempotency key, a file that was already loaded is skipped, and a file that has changed since is an
//     error.
//
// # Files to read first
//
//   - load.go: the options, and the loop over the files.
//   - infer.go and evolve.go: the schema of a new table, and of an existing one.
//   - once.go: idempotency keys.
package load

// Package sink writes Arrow batches as files and text: table, CSV, NDJSON,
// JSON, Arrow IPC, Parquet.
//
//	out, err := sink.New("csv", os.Stdout, rows.Schema(), sink.Options{})
//	…
//	err = out.Write(rows)
//	…
//	err = out.Close()
//
// The same batches give the same bytes on every host and in every time zone,
// because the mount reports the size of a file before anybody reads it. Package
// source reads every format except the table back without loss, given the
// schema. docs/reference/file-formats.md says how each type is written.
//
// # Invariants
//
//   - New converts all values to result types, so the writer of a format sees no others.
//   - A Sink never closes the underlying writer.
//   - Package part renders its CSV and NDJSON files with [Lines]. A change to that text needs a new part.Revision, and
//     must agree with the text sizes that segments store.
//
// # Files to read first
//
//   - sink.go has the interface, and selects the format.
//   - lines.go and cells.go render CSV and NDJSON.
//   - printer.go prints results for the command line.
//
// See docs/internals/files.md for the design.
package sink

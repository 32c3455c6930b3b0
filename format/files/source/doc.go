// Package source reads CSV, NDJSON, JSON, Parquet, Avro, Arrow and Excel files into Arrow batches of canonical types.
// It explains what it has inferred, reports bad rows with their line, and needs little memory for files of any size.
//
// The sample is the first bytes of a text file, from which the dialect and the types are inferred. A finding is one
// inferred fact. A reject is a row that could not be read.
//
// The package does not connect to a cluster; see package internal/client/load.
//
// # Invariants
//
//   - A value that its column cannot hold is an error or a reject. It is not truncated or rounded, except for the
//     elements of vectors; package convert has the rules.
//   - An appender adds exactly one value, even if it fails, so that all columns keep the same length. Rejected rows are
//     removed when the batch is finished.
//   - Files are untrusted. Their sizes are limited (see [Reservation]), and a decoder's panic becomes an error.
//   - The fast paths for CSV and Parquet produce the same values as the general readers, to which they fall back.
//
// # Files to read first
//
//   - source.go has the options, and selects the reader.
//   - input.go detects compression and format, and archive.go goes through the members of an archive.
//   - csv.go is a typical reader. It infers types with csv_infer.go and infer.go, and parses cells with spelling.go.
//   - evolution.go and widen.go change a table's schema so that values fit, for files and topics.
//     evolution_sample.go plans the columns of a new table.
//   - conform.go and cast.go convert the columns of binary formats.
//
// See docs/internals/files.md for the design.
package source

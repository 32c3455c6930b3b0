// Package parquetfile encodes Parquet: the schema, column chunks and the footer.
//
// A [Writer] streams batches into a compressed file. Package part plans uncompressed files instead: [Schema.Chunks]
// derives the encoding and the exact size of a column chunk from statistics, before any value is read.
//
// # Invariants
//
//   - A chunk has at most a dictionary page and one data page of version 1.
//   - Values that contradict the statistics of their chunk are an error.
//   - A change to the bytes of planned chunks or of the footer needs a new part.Revision.
//
// # Files to read first
//
//   - plan.go chooses the encodings, and chunk.go writes the pages.
//   - writer.go writes whole files.
//
// See docs/internals/files.md for the design.
package parquetfile

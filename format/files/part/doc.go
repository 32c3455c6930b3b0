// Package part presents a segment as a Parquet, CSV, NDJSON or Arrow file. The file size is known in advance, and each
// piece of a file (a block, or one column of a block) is rendered on demand.
//
//	files, err := part.NewFiles(part.Parquet, table.Schema.Schema())
//	…
//	size, known := files.Size(segment) // for a listing
//	file, err := files.Open(ctx, lake, part.Part{…}, cache)
//	…
//	n, err := file.ReadAt(ctx, buffer, offset)
//
// Files are uncompressed, so the size of each piece follows from the segment's layout: stored statistics about value
// sizes. Parquet and Arrow files are padded to an upper bound that is computed from the catalog.
//
// # Invariants
//
//   - A file depends on nothing but the segment, its deleted rows, the table's columns and the reader's restriction, so
//     it has the same bytes on every node. A change to the rendered bytes needs a new [Revision].
//   - A piece has exactly the size that the plan predicts. Otherwise the read fails with fault.Corrupt.
//   - The memory of a piece is reserved in the cache before it is rendered, and is not reused while a [Loan] refers to
//     it.
//   - Rendering continues if its first reader is canceled, because others may be waiting for it.
//
// # Files to read first
//
//   - part.go opens a file.
//   - file.go maps offsets to pieces.
//   - render.go fills pieces from a scan.
//   - text.go is the simplest format; parquet.go and arrow.go have the others.
//
// See docs/internals/files.md for the design.
package part

// Package dialect detects the dialect of a CSV file, and splits it into rows.
//
// A candidate is a possible dialect, with the sample's rows. A look is the rough class of a field, such as number or
// word, before types are inferred. A preamble is the lines above the header or the first row.
//
// # Invariants
//
//   - Detection reads only the sample. The same [Splitter] then applies the dialect to the whole file.
//   - A row with invalid quotes costs one line: splitting resumes at the next line.
//   - The package knows no column types. The caller classifies fields; see Options.Look.
//
// # Files to read first
//
//   - find.go has the steps of detection.
//   - sniff.go scores the candidates.
//   - header.go decides whether the first row has names.
//   - split.go splits rows.
//
// See docs/internals/files.md for the design.
package dialect

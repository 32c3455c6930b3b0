// Package index finds out which rows of a segment can match a filter, before any data is read.
//
// For example, country = 'DE' AND amount > 100 is first checked against the zone maps of a block, the smallest and
// largest value of each column. If no amount is above 100, the block is skipped. Otherwise the value directory of
// country may return exactly the rows with DE.
//
// Kinds of indexes, by question:
//
//	Zone       can a block or segment have a value of this range?
//	Values     which blocks or rows have this value, and how many?
//	Bloom      can the segment have this key at all?
//	Locator    which rows have this key?
//	TextIndex  which rows have this word?
//
// A filter is a Pred. Prune evaluates it with zone maps alone, FindRows with all indexes of a segment; the result is a
// Match for each block. Values are compared by their keys, byte strings of the same order (see AppendKey). The package
// does no I/O: package format stores the indexes in segment files, and the scan reads the rows.
//
// docs/internals/indexes.md explains the design, and docs/internals/segment-format.md describes the bytes.
//
// # Invariants
//
//   - There are no false negatives. An index may return rows that do not match, and then the result is [Candidates] or
//     [Unknown]. It never omits a row that matches.
//   - Filters follow SQL's three-valued logic. Evaluation tracks where a predicate may be true, false and null, so that
//     NOT is correct for nulls and for inexact answers.
//   - Builders are deterministic, so an index can be verified by building it again.
//   - Serialized indexes are untrusted input. An index of an unknown version opens as nil, and is not used.
//   - An open index is immutable and safe for concurrent use. A builder belongs to one goroutine.
//
// # Files to read first
//
//   - zone.go defines keys and zone maps.
//   - prune.go defines filters, and evaluates them with zone maps.
//   - rows.go combines the answers of all indexes for one block.
//   - values.go, locate.go and textindex.go each read one kind of index. Their builders are in the _build.go files.
package index

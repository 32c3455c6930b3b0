// Package schema defines columns, their types, and partitions. All other packages use it.
//
// For example, a table has the fields ts TIMESTAMP, country VARCHAR and amount BIGINT. The transforms day(ts) and
// country divide its rows into partitions, such as ts_day=2026-03-01, country=DE.
//
//	Field      one column; its id never changes, its name and position may
//	Schema     an ordered list of fields, with a number
//	Transform  one partition expression, such as day(ts)
//	SortKey    one column of the sort order
//	canonical  the one Arrow type in which Tarn stores all its variants (see Canonical)
//
// The package also converts Arrow arrays to canonical types, and computes partition values. Package convert has the
// other conversions. Neither does I/O.
//
// The design is described in docs/internals/sql.md#types.
//
// # Invariants
//
//   - A published [Schema] is immutable.
//   - A field id is never reused. A renamed column keeps its data, and a new column with a dropped column's name is
//     empty.
//   - Tables have only canonical types, so each kind of value has one physical form.
//   - A type change that [Widens] allows keeps the meaning and order of each value, so old segments need no rewrite.
//
// # Files to read first
//
//   - schema.go: fields and schemas.
//   - canonical.go: the types that Tarn stores.
//   - type_parse.go and type_text.go: the names of types.
//   - evolve.go and convert.go: which types convert without loss.
//   - transform.go: partition expressions.
package schema

// Package assign converts SQL values to the types of the columns that store them, like PostgreSQL's assignment casts:
//
//	19.995                     DECIMAL(10,2)  20.00
//	300                        TINYINT        an error
//	'2024-05-06 12:00'         TIMESTAMPTZ    noon in the session's time zone
//	{'b': [1.5]}               STRUCT(a INT, b INT[])  {'a': NULL, 'b': [2]}
//
// A value is rounded to the column's scale, and is an error if it is out of range. Text is read and written in DuckDB's
// formats. Loads do not use this package, because they never round; see source.Convert.
//
// The design is described in docs/internals/sql.md#assignment.
//
// # Invariants
//
//   - The stored value depends only on the source value, the column's type and the time zone, not on the engine that
//     computed it.
//   - The input is not changed, but the result may share its memory.
//
// # Files to read first
//
//   - assign.go: [To], and the choice of a converter.
//   - number.go, time.go and nested.go: the converters.
package assign

// Package pgmath has PostgreSQL's arithmetic on Tarn's types. The PostgreSQL port translates operators and aggregates
// into its functions without knowing the types of their operands. The node's engine and DuckDB both bind them here, so
// their types and values agree.
//
//	f, err := pgmath.Bind(pgmath.Divide, arrow.PrimitiveTypes.Int32, arrow.PrimitiveTypes.Int32)
//	v, err := f.Apply(convert.Int(7), convert.Int(2)) // 3, of the type f.Type
//
// The design is described in docs/internals/sql.md#arithmetic.
//
// # Invariants
//
//   - A result's type depends only on the types of the operands.
//   - An exact result is rounded at most once, half away from zero. One that does not fit its type is an error.
package pgmath

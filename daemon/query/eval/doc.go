// Package eval computes expressions over the columns of a batch.
//
// A Binder turns an expression of package expr into a tree of nodes with types. For the filter "price * 2 > 10" over a
// column of type decimal(9,2), it returns
//
//	CmpNode{>, ArithNode{*, ColNode price, ConstNode 2}, ConstNode 10.00}
//
// Types, values and errors are those of DuckDB: see coerce.go for implicit casts, and sargable.go for comparisons.
//
// Node.Eval then computes a batch at once and returns a Vec, the values of one expression. Values have one of seven
// physical types, so that each operation is written once for integers, once for strings, and so on, not once for each
// Arrow type. Logic has three values: true, false and null. PredOf describes a condition to the indexes, which skip
// blocks without a matching row.
//
// To add an SQL function, start in call.go: functionOf names the method that checks the arguments and returns a node.
// docs/internals/extending.md lists the other files.
//
// Nodes are immutable and safe for concurrent use. A Batch belongs to one goroutine. The package does no I/O. Tables,
// segments and aggregates belong to package scan.
//
// The design is described in docs/internals/scans.md#expressions.
//
// # Invariants
//
//   - The binder rejects an expression for which it cannot give DuckDB's result, before any row is read.
//   - An overflow is an error, never a wrong number.
//   - The predicate of [PredOf] may admit too many rows, but never excludes a matching row.
//
// # Files to read first
//
//   - node.go and vec.go: nodes, batches and vectors.
//   - bind.go and coerce.go: the binder, and implicit casts.
//   - call.go: the functions.
package eval

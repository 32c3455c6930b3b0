// Package convert parses values and converts them between types. Every way into a table uses it, and so does the
// engine's CAST. A result depends only on the value, the type and the [Rules]:
//
//	value                      type           Exact      Assign   Cast
//	'1.50'                     DECIMAL(9,1)   1.5        1.5      1.5
//	'1.005'                    DECIMAL(9,2)   an error   1.01     1.01
//	1.005e0                    DECIMAL(9,2)   an error   1.01     1.00
//
// The [Mode] decides what happens to the parts of a value that the type cannot hold. The [Dialect] decides which
// spellings a text may have. The design is described in docs/internals/sql.md#conversion.
//
// # Invariants
//
//   - Each type has one parser. A dialect is a condition inside it, never a second parser.
//   - If Exact and Assign both accept a text, they give the same value.
//   - A load reads the export of every value (see schema.CellOf) as that value.
//   - The input is not changed, but the result may share its memory.
//
// # Files to read first
//
//   - rules.go: the modes, the dialects and the errors.
//   - scalar.go: the choice of a parser or a conversion for a type.
//   - array.go: the conversion of Arrow arrays.
package convert

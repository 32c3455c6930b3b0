// Package value converts between Arrow arrays and PostgreSQL's text and binary formats.
//
//	column := value.TypeOf(arrow.PrimitiveTypes.Int64) // int8
//	cell := style.Cells(values, value.BinaryFormat)
//	row = cell(row, 0)
//
//	ids, err := value.Parameter{OID: value.ArrayOf(value.Int8)}.Decode(value.TextFormat, []byte("{7,9}"), rules)
//
// The design is described in docs/internals/sql.md#the-postgresql-port.
//
// # Invariants
//
//   - A parameter keeps all digits of a decimal or a time. Package convert parses all text.
//   - Every result type has a PostgreSQL type. Structs and nested lists are sent as JSON.
//
// # Files to read first
//
//   - type.go: the PostgreSQL type of each Arrow type.
//   - text.go and binary.go: the two formats of results.
//   - decode.go and parameter.go: values from the client.
package value

package pgfunc

import (
	"cmp"
	"strconv"

	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// internalTypes maps SQL's type names to the names in pg_type.
var internalTypes = map[string]string{
	"smallint":          "int2",
	"int":               "int4",
	"integer":           "int4",
	"bigint":            "int8",
	"real":              "float4",
	"float":             "float8",
	"double":            "float8",
	"double precision":  "float8",
	"boolean":           "bool",
	"decimal":           "numeric",
	"dec":               "numeric",
	"char":              "bpchar",
	"character":         "bpchar",
	"char varying":      "varchar",
	"character varying": "varchar",
	"bit varying":       "varbit",
}

// InternalTypeName returns the name in pg_type of a type, or of an array's elements.
func InternalTypeName(n *syntax.TypeName) string {
	const realBits = 24
	switch bits, hasModifier := TypeModifier(n); {
	case n.Quoted:
		return n.Name
	case n.Name == "float" && hasModifier && bits <= realBits:
		return "float4"
	case n.Suffix == "with time zone":
		return n.Name + "tz"
	}
	return cmp.Or(internalTypes[n.Name], n.Name)
}

// TypeModifier returns the number in a type such as varchar(10).
func TypeModifier(n *syntax.TypeName) (number int, ok bool) {
	if len(n.Args) != 1 {
		return 0, false
	}
	literal, ok := n.Args[0].(*syntax.Literal)
	if !ok {
		return 0, false
	}
	number, err := strconv.Atoi(literal.Value)
	return number, err == nil
}

// internalType is InternalTypeName for the input of regtype, with [] after an array's elements. It returns nil unless
// the text can name a built-in type.
func internalType(text string) *string {
	if len(text) > maxTemplateBytes {
		return nil
	}
	n, err := syntax.ParseType(text)
	if err != nil || (len(n.Schema) > 0 && !n.Schema.Is("pg_catalog")) {
		return nil
	}
	if len(n.Bounds) > 0 {
		return new(InternalTypeName(n) + "[]")
	}
	return new(InternalTypeName(n))
}

package sql

import (
	"strings"

	"github.com/tarnlake/tarn/schema"
)

// typeLength returns the token count of the type at the start of in: a name, and its bracketed arguments if it takes any.
func typeLength(in []token) int {
	if len(in) == 0 || in[0].kind != word {
		return 0
	}
	n := 1
	if len(in) > 1 && in[0].is("DOUBLE") && in[1].is("PRECISION") {
		n = 2
	}
	if n == len(in) {
		return n
	}
	closing := map[string]string{"(": ")", "[": "]", "<": ">"}[in[n].text]
	nested := in[0].is("LIST") || in[0].is("MAP") || in[0].is("STRUCT")
	if closing == "" || in[n].text == "<" && !nested {
		return n
	}
	opening := in[n].text
	for depth := 0; n < len(in); n++ {
		switch {
		case in[n].is(opening):
			depth++
		case in[n].is(closing):
			depth--
		case in[n].is(">>") && closing == ">":
			depth -= 2
		}
		if depth <= 0 {
			return n + 1
		}
	}
	return n
}

// typeOf returns the canonical spelling of a type in the query.
func (p *parser) typeOf(tokens []token) (string, error) {
	start, end := tokens[0].start, tokens[len(tokens)-1].end
	t, err := schema.ParseType(typeText(p.text[start:end]))
	if err != nil {
		return "", errorAt(p.text, start, end, "%v", err)
	}
	return schema.TypeText(t), nil
}

// typeText translates SQL type names into spellings that schema.ParseType accepts.
func typeText(sql string) string {
	name, args, _ := strings.Cut(strings.Join(strings.Fields(sql), " "), "(")
	if as, ok := sqlTypes[upper(strings.TrimSpace(name))]; ok {
		return as
	}
	if args == "" {
		return name
	}
	return name + "(" + args
}

// sqlTypes maps SQL type names to Tarn types. Lengths are omitted, because Tarn's strings are unbounded.
var sqlTypes = map[string]string{
	"SIGNED": "int64", "SIGNED INTEGER": "int64", "UNSIGNED": "uint64", "UNSIGNED INTEGER": "uint64",
	"INT": "int32", "HUGEINT": "decimal(38,0)", "LONG": "int64",
	"CHAR": "string", "CHARACTER": "string", "CHARACTER VARYING": "string", "VARCHAR": "string", "TEXT": "string",
	"DOUBLE PRECISION": "float64", "BYTEA": "binary", "VARBINARY": "binary",
	"UTINYINT": "uint8", "USMALLINT": "uint16", "UINTEGER": "uint32", "UBIGINT": "uint64", "FLOAT4": "float32", "FLOAT8": "float64",
	"TIMESTAMP_S": "timestamp[s]", "TIMESTAMP_MS": "timestamp[ms]", "TIMESTAMP_NS": "timestamp[ns]",
	"DATETIME": "timestamp[us]", "TIMESTAMP": "timestamp[us]", "TIMESTAMP WITHOUT TIME ZONE": "timestamp[us]",
	"TIMESTAMPTZ": "timestamp[us, UTC]", "TIMESTAMP WITH TIME ZONE": "timestamp[us, UTC]", "TIME": "time[us]",
}

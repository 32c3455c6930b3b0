package sql

import (
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/schema"
)

// columnType reads a type up to a comma, a closing bracket or a constraint, in the spelling of Tarn or DuckDB:
//
//	list<int64>             BIGINT[]
//	struct<a: int32>        STRUCT(a INTEGER)
//	map<string, int64>      MAP(VARCHAR, BIGINT)
func (p *parser) columnType() arrow.DataType {
	tokens := p.typeTokens()
	if p.err != nil {
		return nil
	}

	t := p.nestedType(tokens, 0)
	if p.err != nil {
		return nil
	}

	t, err := schema.Canonical(t)
	if err != nil {
		p.failType(tokens, err.Error())
	}
	return t
}

// typeTokens consumes a column type's tokens, up to a comma, a closing parenthesis or a constraint.
func (p *parser) typeTokens() []token {
	start := p.pos
	for depth := 0; !p.ended(); p.next() {
		t := p.at(0)
		if depth == 0 && (t.is(",") || t.is(")") || t.is(";") || p.seesWord(constraints)) {
			break
		}
		depth += bracketDepth(t)
	}
	if p.pos == start {
		p.syntaxError()
	}
	return p.in[start:p.pos]
}

// bracketDepth returns how token t changes the bracket nesting in a type name: 1 for (, [ or <, and negative for closing
// brackets.
func bracketDepth(t token) int {
	switch {
	case t.is("(") || t.is("[") || t.is("<"):
		return 1
	case t.is(")") || t.is("]") || t.is(">"):
		return -1
	case t.is(">>"):
		return -2
	}
	return 0
}

func (p *parser) nestedType(tokens []token, depth int) arrow.DataType {
	n := len(tokens)
	last := tokens[n-1]
	switch {
	case depth > schema.MaxDepth:
		p.failType(tokens, "the type is nested too deeply")
	case n > 2 && tokens[n-2].is("[") && last.is("]"):
		if elem := p.nestedType(tokens[:n-2], depth+1); elem != nil {
			return arrow.ListOf(elem)
		}
	case n > 3 && tokens[0].is("STRUCT") && tokens[1].is("(") && last.is(")"):
		return p.structType(tokens[2:n-1], depth+1)
	case n > 3 && tokens[0].is("MAP") && tokens[1].is("(") && last.is(")"):
		return p.mapType(tokens[2:n-1], depth+1)
	default:
		return p.simpleType(tokens)
	}
	return nil
}

// structType parses a STRUCT's field list, such as a INTEGER, b VARCHAR.
func (p *parser) structType(tokens []token, depth int) arrow.DataType {
	var fields []arrow.Field
	for _, part := range typeParts(tokens) {
		if len(part) < 2 || !part[0].isName() {
			p.failType(tokens, "a struct field needs a name and a type, as in STRUCT(a INTEGER, b VARCHAR)")
			return nil
		}
		t := p.nestedType(part[1:], depth)
		if t == nil {
			return nil
		}
		fields = append(fields, arrow.Field{Name: part[0].text, Type: t, Nullable: true})
	}
	return arrow.StructOf(fields...)
}

// mapType parses a MAP's key and value types, such as VARCHAR, INTEGER.
func (p *parser) mapType(tokens []token, depth int) arrow.DataType {
	parts := typeParts(tokens)
	if len(parts) != 2 || len(parts[0]) == 0 || len(parts[1]) == 0 {
		p.failType(tokens, "a map needs a key type and a value type, as in MAP(VARCHAR, INTEGER)")
		return nil
	}
	key := p.nestedType(parts[0], depth)
	value := p.nestedType(parts[1], depth)
	if key == nil || value == nil {
		return nil
	}
	return arrow.MapOf(key, value)
}

// typeParts splits a STRUCT's or MAP's argument tokens at the top-level commas.
func typeParts(tokens []token) (parts [][]token) {
	start := 0
	depth := 0
	for i, t := range tokens {
		depth += bracketDepth(t)
		if depth == 0 && t.is(",") {
			parts = append(parts, tokens[start:i])
			start = i + 1
		}
	}
	return append(parts, tokens[start:])
}

// resultTypes can occur in query results but not in tables. Casting them to text is lossless.
var resultTypes = map[string]bool{"INTERVAL": true, "TIMETZ": true, "UHUGEINT": true, "BIGNUM": true, "BIT": true, "VARIANT": true}

func (p *parser) simpleType(tokens []token) arrow.DataType {
	if name := tokens[0].text; len(tokens) == 1 && resultTypes[upper(name)] {
		p.failType(tokens, "table columns cannot have the type "+name+": use VARCHAR, and read it with CAST(… AS "+name+")")
		return nil
	}

	if name := tokens[0].text; len(tokens) == 1 && strings.HasSuffix(upper(name), "SERIAL") {
		p.failType(tokens, "auto-increment columns are not supported: use BIGINT and compute the value, for example (SELECT max(id) FROM t) + row_number() OVER ()")
		return nil
	}

	text, err := p.typeOf(tokens)
	if err != nil {
		p.fail(err)
		return nil
	}
	t, err := schema.ParseType(text)
	if err != nil {
		p.fail(err)
	}
	return t
}

func (p *parser) failType(tokens []token, message string) {
	p.fail(errorAt(p.text, tokens[0].start, tokens[len(tokens)-1].end, "%s", message))
}

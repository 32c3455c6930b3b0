package sql

import (
	"errors"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/schema"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// columnType reads the type of a table's column. It returns nil after an error.
func (p *parser) columnType() arrow.DataType {
	if p.sees("INTERVAL") && (p.at(1).is("(") || (p.at(1).kind == word && intervalFields[upper(p.at(1).text)])) {
		p.fail(unsupported("INTERVAL with fields or a precision").
			WithHint("write only INTERVAL, which keeps months, days and microseconds"))
	}
	return p.typeName().Type
}

var intervalFields = syntax.WordSet("YEAR MONTH DAY HOUR MINUTE SECOND")

// castType reads the target of a cast, and returns its name and its spelling. DuckDB decides about spellings that it
// does not share with Tarn.
func (p *parser) castType() (name, spelled string) {
	if p.sees("HUGEINT") && !p.at(1).is("[") && !p.at(1).is("ARRAY") { // tables do not have this type
		return "HUGEINT", p.next().text
	}

	start := p.pos
	t := p.typeName()
	if p.err != nil {
		return "", ""
	}
	if !t.InDuckDB {
		p.fail(Lacks("this spelling of " + schema.TypeText(t.Type) + " in a cast").
			WithHint("casts take DuckDB's types, such as BIGINT, FLOAT and TIMESTAMPTZ"))
	}
	return schema.TypeText(t.Type), typeSpelling(p.in[start:p.pos], t.Type)
}

// typeName reads a type with the grammar of schema.ParseType.
func (p *parser) typeName() schema.ParsedType {
	if p.err != nil || !p.at(0).isName() {
		p.syntaxError()
		return schema.ParsedType{}
	}

	first := p.at(0)
	text, ends := p.typeText()
	t, err := schema.CutType(text)
	if err != nil {
		refusal := errorAt(p.text, first.start, first.end, "%v", err)
		if errors.Is(err, schema.ErrTypeNotStored) {
			refusal.Code = fault.Unsupported
		}
		p.fail(refusal)
	}

	for _, end := range ends {
		if end <= t.Length {
			p.next()
		}
	}
	return t
}

// typeText returns the words and bracketed groups at the current position without comments, and the end of each token
// in that text.
func (p *parser) typeText() (string, []int) {
	var text strings.Builder
	var ends []int
	depth := 0
	for i, t := range p.in[p.pos:] {
		if i > 0 && t.start > p.at(i-1).end {
			text.WriteByte(' ')
		}
		step := bracketStep(t, i > 0 && (p.at(i-1).is("LIST") || p.at(i-1).is("MAP") || p.at(i-1).is("STRUCT")))
		if depth == 0 && step <= 0 && !t.isName() {
			break
		}
		depth = max(0, depth+step)
		text.WriteString(p.text[t.start:t.end])
		ends = append(ends, text.Len())
	}
	return text.String(), ends
}

// bracketStep returns how t changes the nesting of brackets in a type. "<" is a bracket only after LIST, MAP or STRUCT.
func bracketStep(t token, afterNested bool) int {
	switch {
	case t.is("(") || t.is("[") || (t.is("<") && afterNested):
		return 1
	case t.is(")") || t.is("]") || t.is(">"):
		return -1
	case t.is(">>"):
		return -2
	}
	return 0
}

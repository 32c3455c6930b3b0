package sql

import (
	"errors"
	"strconv"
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

// declaredType is like columnType. For PostgreSQL's clients it also returns what the stored type does not say. In
// DuckDB's dialect, VARCHAR(50) is only a synonym of VARCHAR.
func (p *parser) declaredType() (arrow.DataType, schema.DeclaredType) {
	if !p.isPostgreSQL || p.err != nil {
		return p.columnType(), schema.DeclaredType{}
	}
	if p.acceptTypeName(schema.DeclaredJSONB) {
		return p.listsOf(schema.JSON), schema.DeclaredType{Name: schema.DeclaredJSONB}
	}

	declared := p.characterType()
	if declared.Name == "" {
		return p.columnType(), declared
	}
	if p.accept("(") {
		declared.Length, _ = strconv.Atoi(p.next().text)
		if declared.Length < 1 || declared.Length > schema.MaxDeclaredLength {
			p.fail(fault.Errorf(fault.InvalidArgument, "the length for type %s must be 1 to %d",
				declared.Name, schema.MaxDeclaredLength))
		}
		p.expect(")")
	}
	return p.listsOf(arrow.BinaryTypes.String), declared
}

// characterType parses any spelling of varchar or char, with its default length. Otherwise it returns the zero value.
func (p *parser) characterType() schema.DeclaredType {
	p.accept("NATIONAL")
	isChar := p.accept("CHAR") || p.accept("CHARACTER") || p.accept("NCHAR")
	switch {
	case isChar && !p.accept("VARYING"):
		return schema.DeclaredType{Name: schema.DeclaredChar, Length: 1}
	case isChar || p.acceptTypeName(schema.DeclaredVarchar):
		return schema.DeclaredType{Name: schema.DeclaredVarchar}
	case p.acceptTypeName(schema.DeclaredChar):
		return schema.DeclaredType{Name: schema.DeclaredChar}
	}
	return schema.DeclaredType{}
}

// acceptTypeName is like accept, for a name in pg_type, which may be quoted.
func (p *parser) acceptTypeName(name string) bool {
	if p.at(0).kind == quoted && p.at(0).text == name {
		p.next()
		return true
	}
	return p.accept(name)
}

// listsOf parses the array dimensions that may follow the name of t.
func (p *parser) listsOf(t arrow.DataType) arrow.DataType {
	for depth := 0; depth < schema.MaxDepth && (p.accept("[", "]") || p.accept("ARRAY")); depth++ {
		t = arrow.ListOf(t)
	}
	return t
}

var intervalFields = syntax.WordSet("YEAR MONTH DAY HOUR MINUTE SECOND")

// typeErrorCode returns the code for an error of schema.CutType.
func typeErrorCode(err error) fault.Code {
	if errors.Is(err, schema.ErrTypeNotStored) {
		return fault.Unsupported
	}
	return fault.InvalidArgument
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
		refusal.Code = typeErrorCode(err)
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

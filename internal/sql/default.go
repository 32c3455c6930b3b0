package sql

import (
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/expr"
	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/schema"
)

// Default is a column's parsed default. If it has neither Function nor Literal, it is a constant that needs DuckDB, such as [1, 2].
type Default struct {
	Function string // schema.DefaultNow, DefaultToday or DefaultUUID

	Literal *expr.Value
	Casts   []arrow.DataType // of Literal, innermost first
}

// ParseDefault parses the expression after DEFAULT. It rejects expressions that are neither constants nor known functions.
func ParseDefault(text string) (Default, error) {
	base, err := newParser(text)
	if err != nil {
		return Default{}, err
	}
	p := ddlParser{base}
	if function := defaultFunctions[strings.Join(p.words(), "")]; function != "" {
		return Default{Function: function}, nil
	}

	d := p.castLiteral()
	if p.err == nil && p.ended() {
		return d, nil
	}
	return Default{}, p.checkConstant()
}

// defaultFunctions maps the spellings of non-constant defaults, without brackets, to their stored form.
var defaultFunctions = map[string]string{
	"NOW": schema.DefaultNow, "CURRENT_TIMESTAMP": schema.DefaultNow, "LOCALTIMESTAMP": schema.DefaultNow,
	"GET_CURRENT_TIMESTAMP": schema.DefaultNow, "TRANSACTION_TIMESTAMP": schema.DefaultNow, "STATEMENT_TIMESTAMP": schema.DefaultNow,
	"CURRENT_DATE": schema.DefaultToday, "TODAY": schema.DefaultToday,
	"UUID": schema.DefaultUUID, "GEN_RANDOM_UUID": schema.DefaultUUID, "UUIDV4": schema.DefaultUUID, "UUID_GENERATE_V4": schema.DefaultUUID,
}

// words returns all tokens except parentheses, as written but in upper case.
func (p ddlParser) words() (all []string) {
	for _, t := range p.in {
		if !t.is("(") && !t.is(")") {
			all = append(all, upper(p.text[t.start:t.end]))
		}
	}
	return all
}

// columnDefault consumes the expression after DEFAULT. The node evaluates it; see ParseDefault.
func (p ddlParser) columnDefault() schema.Default {
	tokens := p.tokensUntil(constraints)
	if len(tokens) == 0 {
		return schema.Default{}
	}
	text := p.text[tokens[0].start:tokens[len(tokens)-1].end]
	if _, err := ParseDefault(text); err != nil {
		p.fail(err)
	}
	return schema.Default{SQL: text}
}

// castLiteral parses a literal with a sign, brackets and casts, such as (-1)::BIGINT or CAST('a' AS VARCHAR).
func (p ddlParser) castLiteral() (d Default) {
	switch {
	case p.accept("("):
		d = p.castLiteral()
		p.expect(")")
	case p.accept("CAST", "("):
		d = p.castLiteral()
		p.expect("AS")
		d.Casts = append(d.Casts, p.columnType())
		p.expect(")")
	case p.at(0).kind == word && p.at(1).kind == str: // DATE '2024-05-06'
		t, err := schema.ParseType(p.next().text)
		if err != nil {
			p.syntaxError()
		}
		d = Default{Literal: &expr.Value{Kind: expr.String, Text: p.next().text}, Casts: []arrow.DataType{t}}
	case (p.sees("-") || p.sees("+")) && p.at(1).kind == number:
		d.Literal = &expr.Value{Kind: expr.Number, Text: strings.TrimPrefix(p.next().text, "+") + p.next().text}
	default:
		d.Literal = p.literal()
		if d.Literal == nil {
			p.syntaxError()
		}
	}

	for p.accept("::") {
		d.Casts = append(d.Casts, p.columnType())
	}
	return d
}

// checkConstant rejects function calls, subqueries and session values anywhere in the input.
func (p ddlParser) checkConstant() error {
	for i, t := range p.in {
		name := upper(t.text)
		isCall := t.isName() && i+1 < len(p.in) && p.in[i+1].is("(") && !constantSyntax[name]
		if isCall || t.kind == word && variables[name] || t.kind == parameter || t.is(";") {
			return fault.Errorf(fault.Unsupported, "the default %s is not supported, because of %s", p.text, t.text).
				WithHint("a default is a constant, now(), current_date or uuid()")
		}
	}
	return nil
}

var (
	// constantSyntax has the keywords and type names that may precede a bracket in a constant.
	constantSyntax = wordSet("CAST ROW STRUCT MAP DECIMAL NUMERIC FLOAT VARCHAR CHAR CHARACTER VARYING TIME TIMESTAMP TIMESTAMPTZ")

	variables = wordSet(`SELECT FROM TABLE VALUES USER SESSION_USER CURRENT_USER CURRENT_ROLE CURRENT_SCHEMA CURRENT_CATALOG
		CURRENT_DATE CURRENT_TIME CURRENT_TIMESTAMP LOCALTIME LOCALTIMESTAMP`)
)

package sql

import (
	"maps"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/schema"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// Default is a column's parsed default: a function, or else a constant expression.
type Default struct {
	Function string // schema.DefaultNow, DefaultToday or DefaultUUID
	Constant Expression
}

// ParseDefault parses the expression after DEFAULT. It rejects expressions that are neither constants nor known
// functions.
func ParseDefault(text string) (Default, error) {
	base, err := newParser(text)
	if err != nil {
		return Default{}, err
	}
	p := ddlParser{base}
	if function := defaultFunctions[strings.Join(p.words(), "")]; function != "" {
		return Default{Function: function}, nil
	}
	return Default{Constant: Expression{rangeOf(snippet(text))}}, p.checkConstant()
}

// defaultFunctions maps the spellings of non-constant defaults, without brackets, to their stored form.
var defaultFunctions = map[string]string{
	"NOW":                   schema.DefaultNow,
	"CURRENT_TIMESTAMP":     schema.DefaultNow,
	"LOCALTIMESTAMP":        schema.DefaultNow,
	"GET_CURRENT_TIMESTAMP": schema.DefaultNow,
	"TRANSACTION_TIMESTAMP": schema.DefaultNow,
	"STATEMENT_TIMESTAMP":   schema.DefaultNow,
	"CURRENT_DATE":          schema.DefaultToday,
	"TODAY":                 schema.DefaultToday,
	"UUID":                  schema.DefaultUUID,
	"GEN_RANDOM_UUID":       schema.DefaultUUID,
	"UUIDV4":                schema.DefaultUUID,
	"UUID_GENERATE_V4":      schema.DefaultUUID,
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
	tokens := p.tokensUntil(afterDefault)
	if len(tokens) == 0 {
		return schema.Default{}
	}
	text := p.text[tokens[0].start:tokens[len(tokens)-1].end]
	if _, err := ParseDefault(text); err != nil {
		p.fail(err)
	}
	return schema.Default{SQL: text}
}

// checkConstant rejects function calls, subqueries and session values anywhere in the input.
func (p ddlParser) checkConstant() error {
	for i, t := range p.in {
		name := upper(t.text)
		isCall := t.isName() && i+1 < len(p.in) && p.in[i+1].is("(") && !constantSyntax[name]
		if isCall || (t.kind == word && variables[name]) || t.kind == parameter || t.is(";") {
			found := t.text
			if isCall {
				found += "()"
			}
			return fault.Errorf(fault.Unsupported, "%s is not allowed in a default", found).
				WithHint("a default is a constant, now(), current_date or uuid()")
		}
	}
	return nil
}

var (
	// afterDefault has the keywords that end a default.
	afterDefault = syntax.WordSet("FIRST AFTER " + strings.Join(slices.Collect(maps.Keys(constraints)), " "))

	// constantSyntax has the keywords and type names that may precede a bracket in a constant.
	constantSyntax = syntax.WordSet(
		"CAST ROW STRUCT MAP DECIMAL NUMERIC FLOAT VARCHAR CHAR CHARACTER VARYING TIME TIMESTAMP TIMESTAMPTZ",
	)

	variables = syntax.WordSet(`
		SELECT FROM TABLE VALUES USER SESSION_USER CURRENT_USER CURRENT_ROLE CURRENT_SCHEMA CURRENT_CATALOG CURRENT_DATE
		CURRENT_TIME CURRENT_TIMESTAMP LOCALTIME LOCALTIMESTAMP`)
)

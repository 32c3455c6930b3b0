package dialect

import (
	"encoding/hex"
	"math/big"
	"strconv"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/postgres/value"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// typedLiterals translates strings that are cast to a type with another input format in DuckDB, or are the default of
// such a column.
func typedLiterals(e *editor, i int) {
	c, isCast := e.castTo(i)
	if !isCast && e.isColumnType(i) {
		c.target = span{i, e.typeEnd(i)}
		c.operand = e.columnDefault(i)
	}
	text, isText := e.text(c.operand)
	switch {
	case !isText:
	case e.isArrayType(c.target) && isArray(text):
		e.replace(c.operand.start, c.operand.end, e.arrayLiteral(text, e.elementFormat(e.spelling(i))))
	case e.Is(i, "bytea") && !e.isArrayType(c.target) && isCast:
		e.replace(c.whole.start, c.whole.end, e.byteaLiteral(text))
	case e.Is(i, "bytea") && !e.isArrayType(c.target):
		e.replace(c.operand.start, c.operand.end, e.byteaLiteral(text))
	case needsRespelling(text):
		e.respell(e.bare(c.operand).start, namedTypes[e.internalTypeName(i)])
	case isCast && strings.HasPrefix(e.spelling(i), "time") && namedTypes[e.internalTypeName(i)] != 0:
		e.roundFraction(c, text)
	}
}

// namedTypes has the types on which a translation depends, by their names in pg_type.
var namedTypes = map[string]uint32{
	"bool":        value.Bool,
	"bytea":       value.Bytea,
	"date":        value.Date,
	"timestamp":   value.Timestamp,
	"timestamptz": value.TimestampTZ,
	"interval":    value.Interval,
}

// columnDefault returns the term after DEFAULT in the column definition whose type starts at token i.
func (o *outline) columnDefault(i int) span {
	for ; i < len(o.Tokens) && !o.isOneOf(i, ",", ")"); i = max(i+1, o.after(i)) {
		if o.Is(i, "default") {
			return o.termFrom(i + 1)
		}
	}
	return span{}
}

// quantifiedLiterals rewrites x = ANY('{a,b}') as x IN ('a', 'b'), and <> ALL as NOT IN. Unlike array elements, the
// values of IN take the left operand's type, and the node's engine supports them.
func quantifiedLiterals(e *editor, i int) {
	if !e.isQuantifier(i) || !e.isOneOf(i-1, "=", "<>", "!=") {
		return
	}
	operand := e.inside(i + 1)
	text, isText := e.text(operand)
	if e.IsSymbol(i-1, "=") == e.Is(i, "all") {
		return
	}
	if e.isInCheck(i) && e.Is(operand.start, "array") && e.after(operand.start+1) == operand.end {
		// as pg_dump writes IN
		e.replace(i-1, operand.start+2, map[bool]string{false: "IN (", true: "NOT IN ("}[e.Is(i, "all")])
		e.set(operand.end-1, "")
	}
	if !isText || !isArray(text) {
		return
	}

	list := e.arrayLiteral(text, syntax.QuoteText)
	values := strings.TrimSuffix(strings.TrimPrefix(list, "ARRAY["), "]")
	if values != "" && !strings.HasPrefix(values, "ARRAY") {
		list = values
		e.replace(i-1, i+1, map[bool]string{false: "IN", true: "NOT IN"}[e.Is(i, "all")])
	}
	e.replace(operand.start, operand.end, list)
}

// typeLiterals translates the untyped strings whose translation depends on the type that their context gives them.
// It finds the types by replacing the strings with parameters.
func typeLiterals(st syntax.Statement, s Session) (syntax.Statement, error) {
	probe := newEditor(st)
	var open []int
	first := st.Parameters()
	isContainer := func(i int) bool {
		return probe.isDocumentOperand(i) || (probe.isAmbiguous(i) && isArray(st.Tokens[i].Value()))
	}
	for i := range st.Tokens {
		if probe.isAmbiguous(i) {
			open = append(open, i)
			probe.set(i, "$"+strconv.Itoa(first+len(open)))
		}
		if probe.isOneOf(i, "||", "@>", "<@") && (isContainer(i-1) || isContainer(i+1)) {
			probe.asCall("coalesce", span{i, i + 1})
		}
	}
	if len(open) == 0 {
		return st, nil
	}
	types, err := s.Infer(asQuery(probe.result()))
	if err != nil {
		return st, err
	}

	e := newEditor(st)
	types = append(types, make([]uint32, first+len(open))...)
	for n, i := range open {
		e.typeLiteral(i, types[first+n])
	}
	return e.result(), e.err
}

// isAmbiguous reports whether token i is an untyped string that DuckDB would not read like PostgreSQL for some type.
func (o *outline) isAmbiguous(i int) bool {
	if !o.isKind(i, syntax.Text) || o.termFrom(i).len() != 1 ||
		o.isOneOf(i-1, "like", "ilike", "escape", "to", "is", "~", "~*", "!~", "!~*") ||
		(o.Is(i+1, "as") && o.Is(i-2, "cast")) || o.isColumnDefault(i) {
		return false
	}
	text := o.Tokens[i].Value()
	if needsRespelling(text) || o.isDocumentOperand(i) {
		return true
	}
	if strings.Contains(text, `\`) {
		if _, err := value.ParseBytea([]byte(text)); err == nil {
			return true
		}
	}
	if !isArray(text) {
		return false
	}
	_, err := parseArray(text)
	return err == nil
}

// isDocumentOperand reports whether token i is a string with a JSON document, and may be the operand of an operator on
// jsonb.
func (o *outline) isDocumentOperand(i int) bool {
	if !o.isKind(i, syntax.Text) || o.termFrom(i).len() != 1 || !isDocument(o.Tokens[i].Value()) {
		return false
	}
	_, right := o.equated(max(i-1, 0))
	return (right.start == i && right.len() > 0) || o.Is(i-2, "distinct", "from") || o.Is(o.parent[i]-1, "in") ||
		o.isOneOf(i-1, "||", "@>", "<@", "<", "<=", ">", ">=") ||
		o.isOneOf(i+1, "||", "@>", "<@", "=", "<>", "!=", "is", "in")
}

// isColumnDefault reports whether token i is the default in a column definition, whose type typedLiterals has seen.
func (o *outline) isColumnDefault(i int) bool { return o.Is(i-1, "default") && !o.Is(i-2, "set") }

// asQuery returns a query with the expression of ALTER TABLE t ALTER COLUMN c SET DEFAULT x, and other statements
// unchanged.
func asQuery(st syntax.Statement) syntax.Statement {
	last := len(st.Tokens) - 1
	tables := st.Tables()
	if !st.Is(0, "alter") || !st.Is(last-2, "set", "default") || len(tables) == 0 {
		return st
	}
	return syntax.First("SELECT " + st.Tokens[last-3].Text + " = " + st.Tokens[last].Text + " FROM " +
		st.Until(tables[0].End).From(tables[0].Start).String())
}

// typeLiteral translates the string at token i for a type, which is 0 if it is unknown.
func (e *editor) typeLiteral(i int, oid uint32) {
	text := e.Tokens[i].Value()
	switch {
	case oid == value.Bytea:
		e.set(i, e.byteaLiteral(text))
	case value.IsArray(oid) && isArray(text):
		e.set(i, e.typedArray(text, oid))
	case oid == value.JSON && e.isDocumentOperand(i):
		e.wrap(span{i, i + 1}, "", "::json")
	case needsRespelling(text):
		e.respell(i, oid)
	case oid != 0 || !strings.HasPrefix(text, `\x`): // DuckDB rejects the other forms as a BLOB or a list
	case e.IsWrite() || e.IsSymbol(i-1, "||") || e.IsSymbol(i+1, "||"):
		e.err = unsupported("cannot determine whether %.40s is bytea or text", e.Tokens[i].Text).
			WithHint("add ::bytea or ::text")
	default:
		e.wrap(span{i, i + 1}, "", "::text") // which cannot be compared with a BLOB
	}
}

func (e *editor) typedArray(text string, oid uint32) string {
	switch oid {
	case value.ArrayOf(value.Numeric):
		return e.arrayLiteral(text, e.elementFormat("numeric"))
	case value.ArrayOf(value.Bytea):
		return e.arrayLiteral(text, e.byteaLiteral)
	}
	return e.arrayLiteral(text, syntax.QuoteText) + "::" + value.Parameter{OID: oid}.Name()
}

func (e *editor) byteaLiteral(text string) string {
	bytes, err := value.ParseBytea([]byte(text))
	if err != nil {
		e.err = fault.Errorf(fault.BadInput, "invalid input syntax for type bytea: %.40q", text).
			WithHint(`write '\x00ff'`)
	}
	return "X'" + hex.EncodeToString(bytes) + "'"
}

// elementFormat returns the function that formats an array element of the named type as a literal.
func (e *editor) elementFormat(name string) func(string) string {
	switch name {
	case "bytea":
		return e.byteaLiteral
	case "numeric", "decimal", "dec":
		return func(text string) string {
			if number, ok := exactNumber(text); ok {
				return number
			}
			return "pg_numeric(" + syntax.QuoteText(text) + ")"
		}
	}
	return syntax.QuoteText
}

// maxDigits is the greatest precision of a DECIMAL.
const maxDigits = 38

// exactNumber returns a DECIMAL constant with all digits of a number without an exponent.
func exactNumber(text string) (constant string, ok bool) {
	text = strings.TrimSpace(text)
	whole, fraction, _ := strings.Cut(text, ".")
	digits := len(strings.TrimLeft(whole, "+-0")) + len(fraction)
	if digits > maxDigits || strings.ContainsAny(fraction, "+-") {
		return "", false
	}
	_, ok = new(big.Int).SetString(whole+fraction, 10)
	return syntax.QuoteText(text) + "::numeric(" + strconv.Itoa(max(digits, 1)) + "," + strconv.Itoa(len(fraction)) +
		")", ok
}

func isArray(text string) bool { return strings.HasPrefix(strings.TrimSpace(text), "{") }

func parseArray(text string) (arrow.Array, error) {
	return value.Parameter{OID: value.TextArray}.Decode(value.TextFormat, []byte(text), nil)
}

// arrayLiteral translates {a,"b c",NULL} into ARRAY['a', 'b c', NULL].
func (e *editor) arrayLiteral(text string, element func(string) string) string {
	list, err := parseArray(text)
	if err != nil {
		e.err = fault.Errorf(fault.BadInput, "malformed array literal: %.40q", text).
			WithHint(`write '{1,2}' or '{a,"b c"}'`)
		return ""
	}
	return formatElement(list, 0, element)
}

func formatElement(values arrow.Array, i int, element func(string) string) string {
	list, isList := values.(*array.List)
	switch {
	case values.IsNull(i):
		return "NULL"
	case !isList:
		return element(values.ValueStr(i))
	}
	var elements []string
	for k, end := list.ValueOffsets(i); k < end; k++ {
		elements = append(elements, formatElement(list.ListValues(), int(k), element))
	}
	return "ARRAY[" + strings.Join(elements, ", ") + "]"
}

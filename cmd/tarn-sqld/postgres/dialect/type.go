package dialect

import (
	"strconv"

	"github.com/apache/arrow-go/v18/arrow"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// cast is operand::type, CAST(operand AS type) or type 'operand'.
type cast struct {
	whole, operand, target span
}

// castTo returns the cast whose type name starts at token i.
func (o *outline) castTo(i int) (c cast, ok bool) {
	if !o.isName(i) {
		return c, false
	}
	c.target = span{i, o.typeEnd(i)}
	switch open := o.parent[i]; {
	case o.IsSymbol(i-1, "::"):
		c.operand = o.termUpTo(i - 1)
		c.whole = span{c.operand.start, c.target.end}
	case o.Is(i-1, "as") && o.isOneOf(open-1, "cast", "try_cast") && o.after(open) == c.target.end+1:
		c.operand = span{open + 1, i - 1}
		c.whole = span{open - 1, c.target.end + 1}
	case o.isKind(c.target.end, syntax.Text) && o.termFrom(i).end > c.target.end:
		c.operand = span{c.target.end, c.target.end + 1}
		c.whole = span{i, c.operand.end}
	}
	return c, c.operand.len() > 0
}

// replaceCast replaces a cast by text around its operand.
func (e *editor) replaceCast(c cast, prefix, suffix string) {
	e.wrap(c.whole, prefix, suffix)
	if c.whole.start < c.operand.start {
		e.replace(c.whole.start, c.operand.start, "")
	}
	if c.operand.end < c.whole.end {
		e.replace(c.operand.end, c.whole.end, "")
	}
}

// isColumnType reports whether token i starts the type of a column in CREATE TABLE or ALTER TABLE.
func (o *outline) isColumnType(i int) bool {
	open := o.parent[i]
	switch {
	case !o.isName(i) || !o.isName(i-1):
		return false
	case o.Is(0, "create"):
		return open >= 0 && o.parent[open] < 0 && o.isOneOf(i-2, "(", ",") &&
			o.isOneOf(o.termUpTo(open).start-1, "table", "exists")
	}
	return o.Is(0, "alter") && open < 0 &&
		(o.Is(i-1, "type") || o.isOneOf(i-2, "add", "exists") || o.Is(i-3, "add", "column")) && !o.Is(i-1, "column")
}

func (o *outline) isArrayType(s span) bool { return o.IsSymbol(s.end-1, "]") }

// modifier returns the number in a type such as varchar(10).
func (o *outline) modifier(i int) (n int, ok bool) {
	if o.Is(i+1, "varying") {
		i++
	}
	if !o.IsSymbol(i+1, "(") || !o.IsSymbol(i+3, ")") {
		return 0, false
	}
	n, err := strconv.Atoi(o.Tokens[i+2].Text)
	return n, err == nil
}

// typeNames replaces the type names that DuckDB lacks, or uses for another type.
func typeNames(e *editor, i int) {
	c, isCast := e.castTo(i)
	if !isCast && !e.isColumnType(i) {
		return
	}
	n, hasModifier := e.modifier(i)
	switch name := e.spelling(i); {
	case name == "float" && e.IsSymbol(i+1, "[") && !e.IsSymbol(i+2, "]"): // a vector
	case name == "float" && !hasModifier:
		e.set(i, "double precision")
	case name == "float" && n <= 24:
		e.replace(i, i+4, "real")
	case name == "float":
		e.replace(i, i+4, "double precision")
	case name == "jsonb":
		e.set(i, "json")
		if isCast {
			e.jsonbCast(c)
		}
	case !hasModifier || !e.isOneOf(i, "time", "timestamp", "timestamptz", "interval"):
	case n == 6:
		e.replace(i+1, i+4, "")
	case name == "interval":
		e.err = unsupported("interval(%d) is not supported", n).WithHint("use interval, which has microseconds")
	case n%3 != 0:
		e.err = unsupported("%s(%d) is not supported", name, n).WithHint("use 0, 3 or 6 fractional digits")
	}
}

// numericCasts translates numeric without a precision, which is DECIMAL(18,3) in DuckDB and would round.
func numericCasts(e *editor, i int) {
	if !e.isOneOf(i, "numeric", "decimal", "dec") || e.IsSymbol(i+1, "(") {
		return
	}
	c, isCast := e.castTo(i)
	text, _ := e.text(c.operand)
	switch number, isNumber := exactNumber(text); {
	case e.isColumnType(i):
		e.err = unsupported("column %s: %s without a precision is not supported, because values would be rounded",
			e.Tokens[i-1].Text, e.Tokens[i].Text).
			WithHint("give a precision and scale, as in numeric(38,9); " +
				"if a driver creates the table, create it first and append")
	case !isCast:
	case e.isArrayType(c.target):
		e.replaceCast(c, "pg_numerics(", ")")
	case isNumber:
		e.replace(c.whole.start, c.whole.end, number)
	default:
		e.replaceCast(c, "pg_numeric(", ")")
	}
}

// byteaCasts translates the casts to bytea whose operand may be text, which has another format in DuckDB.
func byteaCasts(e *editor, i int, parameters wire.Parameters) {
	if !e.Is(i, "bytea") {
		return
	}
	c, isCast := e.castTo(i)
	p := e.parameter(c.operand, parameters)
	if isCast && c.target.len() == 1 && !e.Is(c.operand.start, "null") &&
		(p == nil || p.DataType().ID() != arrow.BINARY) {
		e.replaceCast(c, "pg_bytea(", ")")
	}
}

// castModifiers honours the length in a cast to varchar(n) or char(n), which DuckDB ignores.
func castModifiers(e *editor, i int) {
	c, isCast := e.castTo(i)
	if !isCast {
		return
	}
	n, hasModifier := e.modifier(i)
	if e.isOneOf(i, "char", "character") && c.target.len() == 1 && c.operand.start < i {
		n = 1
		hasModifier = true
	}

	switch isText := e.isOneOf(i, "varchar", "char", "character", "bpchar"); {
	case !hasModifier:
	case isText && e.isArrayType(c.target):
		e.replaceCast(c, "list_transform((", ")::text[], lambda _s: left(_s, "+strconv.Itoa(n)+"))")
	case isText:
		e.replaceCast(c, "left((", ")::text, "+strconv.Itoa(n)+")")
	}
}

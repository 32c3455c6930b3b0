package dialect

import (
	"slices"
	"strings"

	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// Portable returns the stored text of a view, a check or a default in PostgreSQL's spelling, as far as it has one. The
// system catalogs show it, so that a dump restores into PostgreSQL, and into Tarn with the same meaning.
func Portable(st syntax.Statement) syntax.Statement {
	// these rules never fail
	st, _ = rewrite(st, portableTypes, portableLiterals, portableCalls, portableOperators, portablePatterns)
	return st
}

var postgresTypes = map[string]string{
	"float":        "real",
	"double":       "double precision",
	"blob":         "bytea",
	"string":       "text",
	"datetime":     "timestamp",
	"tinyint":      "smallint",
	"utinyint":     "smallint",
	"usmallint":    "integer",
	"uinteger":     "bigint",
	"ubigint":      "numeric(20)",
	"hugeint":      "numeric(38)",
	"timestamp_s":  "timestamp(0)",
	"timestamp_ms": "timestamp(3)",
}

func portableTypes(e *editor, i int) {
	if _, isCast := e.castTo(i); isCast && postgresTypes[e.spelling(i)] != "" && !e.isOneOf(i+1, "precision", "(") {
		e.set(i, postgresTypes[e.spelling(i)])
	}
}

func portableLiterals(e *editor, i int) {
	switch {
	case e.isKind(i, syntax.Hex):
		e.set(i, `'\x`+e.Tokens[i].Value()+"'::bytea")
	case !e.IsSymbol(i, "[") || e.termFrom(i).len() == 0:
	case e.Is(i+1, "null") && e.after(i) == i+3 && e.Is(e.parent[i]-1, "coalesce"):
		e.replace(i, i+3, "'{NULL}'")
	case e.after(i) == i+2:
		e.replace(i, i+2, "'{}'")
	default:
		e.set(i, "ARRAY[")
	}
}

func portableCalls(e *editor, i int) {
	if !e.isCall(i) {
		return
	}
	call := span{i, e.after(i + 1)}
	arguments := e.split(e.inside(i+1), ",")
	name, isMacro := strings.CutPrefix(e.keyword(i), "pg_")
	switch {
	case isMacro &&
		(macros[name] != nil || strings.HasPrefix(name, "jsonb_exists") ||
			slices.Contains([]string{"date_part", "quote_ident", "quote_nullable"}, name)):
		e.set(i, name)
	case isMacro && strings.HasSuffix(name, "substring"):
		e.set(i, "substring")
	case isMacro && (name == "numeric" || name == "bytea"):
		e.set(i, "")
		e.wrap(call, "", "::"+name)
	case isMacro && (name == "jsonb" || name == "jsonb_key"):
		e.set(i, "")
		e.wrap(call, "", "::jsonb")
	case isMacro && (name == "regex" || name == "regexes" || name == "time_zone"):
		e.set(i, "")
	case name == "uuid":
		e.set(i, "gen_random_uuid")
	case name == "year" || name == "month" || name == "day" || name == "hour" || name == "minute":
		e.replace(i, i+2, "extract("+name+" FROM ")
	case name == "if" && len(arguments) == 3:
		e.replace(i, i+2, "CASE WHEN ")
		e.set(arguments[0].end, " THEN")
		e.set(arguments[1].end, " ELSE")
		e.set(call.end-1, " END")
	}
}

// portableOperators restores the operators that have become macros. Columns are dumped as json, so operands need a cast
// to jsonb.
func portableOperators(e *editor, i int) {
	if !e.isCall(i) || !strings.HasPrefix(e.keyword(i), "pg_") {
		return
	}
	operator := map[string]string{"pg_elapsed": "-"}[e.keyword(i)]
	for symbol, macro := range jsonMacros {
		if e.Is(i, macro) {
			operator = symbol
		}
	}
	operands := e.split(e.inside(i+1), ",")
	if end := e.after(i + 1); e.Is(i, "pg_jsonb_compare") && end+1 < len(e.Tokens) {
		operator = e.spelling(end)
		e.replace(end, end+2, "")
	}
	if operator == "" || len(operands) != 2 {
		return
	}
	if operator[0] == '?' { // which would be scanned as a parameter, so the call remains
		e.wrap(operands[0], "(", ")::jsonb")
		return
	}

	e.set(i, "")
	e.set(operands[0].end, " "+operator)
	cast := map[bool]string{true: "::jsonb"}[strings.HasPrefix(e.keyword(i), "pg_jsonb")]
	for _, operand := range operands {
		e.wrap(operand, "(", ")"+cast)
	}
}

// portablePatterns restores SIMILAR TO and LIKE ANY, and keeps the backslash an ordinary character in a LIKE without
// ESCAPE.
func portablePatterns(e *editor, i int) {
	not := map[bool]string{true: "NOT "}[strings.HasPrefix(e.spelling(i), "!")]
	switch {
	case e.isRegexOperator(i) && e.Is(i+1, "pg_similar"):
		e.replace(i, i+2, not+"SIMILAR TO")
	case e.isRegexOperator(i) && e.Is(i+3, "pg_likes"):
		e.set(i, strings.Replace(e.spelling(i), "~", "~~", 1))
		e.set(i+3, "")
	case e.isOneOf(i, "like", "ilike"):
		pattern := e.chainFrom(i + 1)
		if text, isText := e.text(pattern); !e.Is(pattern.end, "escape") && (!isText || strings.Contains(text, `\`)) {
			e.wrap(pattern, "", " ESCAPE ''")
		}
	}
}

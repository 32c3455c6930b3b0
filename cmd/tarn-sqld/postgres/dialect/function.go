package dialect

import (
	"slices"
	"strings"

	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// duckNames maps the names of PostgreSQL's functions to DuckDB's.
var duckNames = map[string]string{
	"json_build_object":  "json_object",
	"jsonb_build_object": "json_object",
	"json_build_array":   "json_array",
	"jsonb_build_array":  "json_array",
	"json_agg":           "json_group_array",
	"jsonb_agg":          "json_group_array",
	"json_object_agg":    "json_group_object",
	"jsonb_object_agg":   "json_group_object",
	"to_jsonb":           "to_json",
	"jsonb_array_length": "pg_json_array_length",
	"btrim":              "trim",
	"jsonb_exists":       "pg_jsonb_exists",
	"jsonb_exists_any":   "pg_jsonb_exists_any",
	"jsonb_exists_all":   "pg_jsonb_exists_all",
}

func synonyms(e *editor, i int) {
	if name := duckNames[e.keyword(i)]; name != "" && e.isCall(i) {
		e.set(i, name)
	}
}

// setFunctions translates the functions that return rows in PostgreSQL: unnest(a, b) in FROM, which DuckDB lacks, and
// generate_series in a select list, which is a list there.
func setFunctions(e *editor, i int) {
	if e.isOneOf(i, "select") {
		for _, item := range e.selectList(i) {
			if e.Is(item.start, "generate_series") && e.isCall(item.start) {
				e.wrap(span{item.start, e.after(item.start + 1)}, "unnest(", ")")
			}
		}
	}
	if !e.Is(i, "unnest") || !e.isCall(i) || !e.isOneOf(i-1, "from", "join", "lateral", "using", ",") {
		return
	}
	lists := e.split(e.inside(i+1), ",")
	if len(lists) == 1 || e.isOneOf(lists[1].start+1, ":=", "=>") {
		return
	}
	e.set(i, "")
	e.set(i+1, "(SELECT ")
	if end := e.after(i + 1); e.Is(end, "with", "ordinality") {
		e.wrap(span{i, end}, "(SELECT *, row_number() OVER () AS ordinality FROM ", ")")
		e.replace(end, end+2, "")
	}
	for _, list := range lists {
		e.wrap(list, "unnest(", `) AS "unnest"`)
	}
}

// macros has the argument counts with which a function is replaced by the macro pg_….
var macros = map[string][]int{
	"round": {1}, "to_hex": {1}, "reverse": {1}, "split_part": {3}, "string_to_array": {2}, "encode": {2},
	"decode": {2}, "array_length": {2}, "regexp_replace": {3, 4}, "regexp_split_to_array": {2}, "date_trunc": {3},
	"array_to_string": {2}, "json_array_length": {1},
}

// calls translates the functions that have the same name in DuckDB, but other results.
func calls(e *editor, i int) {
	if !e.isCall(i) {
		return
	}
	name := e.keyword(i)
	arguments := e.split(e.inside(i+1), ",")
	first, isText := e.text(arguments[0])
	switch {
	case name == "regexp_replace" && len(arguments) == 4 && !e.hasPortableFlags(arguments[3]):
		e.err = unsupported("regexp_replace supports only the constant flags g, i and c")
	case name == "date_trunc" && (strings.EqualFold(first, "century") || strings.EqualFold(first, "millennium")):
		e.err = unsupported("date_trunc('%s', …) is not supported", first).WithHint("use extract(%s FROM …)", first)
	case name == "split_part" && len(arguments) == 3 && e.isPlainSplit(arguments[1], arguments[2]):
	case slices.Contains(macros[name], len(arguments)):
		e.set(i, "pg_"+name)
	case name == "cardinality" && len(arguments) == 1: // DuckDB cannot define a macro that calls it
		e.wrap(arguments[0], "pg_one_dimension(", ")")
		e.wrap(span{i, e.after(i + 1)}, "CAST(", " AS BIGINT)")
	case name == "substring" || name == "substr":
		e.substring(i)
	case name == "trim" || name == "ltrim" || name == "rtrim":
		e.trim(i)
	case name == "extract":
		e.extract(i)
	case name == "date_part" && (!isText || secondScales[strings.ToLower(first)] != ""):
		e.set(i, "pg_date_part")
	case name == "to_char" && len(arguments) == 2:
		e.toChar(i, arguments[1])
	case name == "format" && isText && strings.Contains(first, "%"):
		e.format(i, first, arguments)
	case name == "regexp_matches" && !e.isOneOf(i-1, "where", "and", "or", "not", "when", "on", "having"):
		e.err = unsupported("regexp_matches is supported only as a condition").
			WithHint("use substring(text FROM 'pattern') or regexp_extract_all")
	}
}

// isPlainSplit reports whether split_part has the same results in DuckDB, so that the node's engine can compute it.
func (o *outline) isPlainSplit(delimiter, position span) bool {
	text, isText := o.text(delimiter)
	return isText && text != "" && !o.isNotPositive(position) &&
		!strings.ContainsAny(o.Tokens[position.start].Text, ".eE")
}

func (o *outline) hasPortableFlags(s span) bool {
	flags, isText := o.text(s)
	return isText && strings.Trim(flags, "gic") == ""
}

// substring translates the call at token i unless its start is positive. DuckDB counts negative positions from the end.
func (e *editor) substring(i int) {
	arguments := e.split(e.inside(i+1), ",", "from", "for")
	if len(arguments) == 1 || e.Is(arguments[0].end, "for") || !slices.ContainsFunc(arguments[1:], e.isNotPositive) {
		return
	}
	e.set(i, "pg_substring")
	if _, isPattern := e.text(arguments[1]); isPattern && e.Is(i, "substring") && len(arguments) == 2 {
		e.set(i, "pg_regexp_substring")
	}
	for _, a := range arguments[1:] {
		e.set(a.start-1, ",")
	}
}

func (o *outline) isNotPositive(s span) bool {
	return s.len() != 1 || !o.isKind(s.start, syntax.Number) || strings.Trim(o.Tokens[s.start].Text, "0") == ""
}

// trim names the space as the character to remove, because DuckDB's default is all Unicode spaces.
func (e *editor) trim(i int) {
	content := e.inside(i + 1)
	parts := e.split(content, ",", "from")
	switch {
	case len(parts) == 1 && !e.isOneOf(content.start, "both", "leading", "trailing"):
		e.wrap(content, "", ", ' '")
	case len(parts) == 2 && parts[0].len() == 1 && e.isOneOf(content.start, "both", "leading", "trailing"):
		e.wrap(parts[0], "", " ' '")
	}
}

// secondScales has the factor from microseconds to each field that has a fraction in PostgreSQL, but not in DuckDB.
var secondScales = map[string]string{
	"s": "0.000001", "sec": "0.000001", "secs": "0.000001", "second": "0.000001", "seconds": "0.000001",
	"ms": "0.001", "msec": "0.001", "msecs": "0.001", "millisecond": "0.001", "milliseconds": "0.001",
}

func (e *editor) extract(i int) {
	if scale := secondScales[strings.ToLower(e.Tokens[i+2].Value())]; scale != "" {
		e.set(i+2, "microseconds")
		e.wrap(span{i, e.after(i + 1)}, "(", " * "+scale+")")
	}
}

// format rewrites format('%s.%I', a, b) as a call of concat, because DuckDB's placeholder is {}.
func (e *editor) format(i int, template string, arguments []span) {
	texts, verbs := splitTemplate(template)
	if len(verbs) != len(arguments)-1 || strings.Trim(verbs, "sIL") != "" {
		e.err = unsupported("format(%s, …) is not supported", syntax.QuoteText(template)).
			WithHint("use %%s, %%I and %%L, with one argument each")
		return
	}
	e.set(i, "concat")
	e.replace(arguments[0].start, arguments[0].end, syntax.QuoteText(texts[0]))
	for n, a := range arguments[1:] {
		quote := map[byte]string{'I': "pg_quote_ident", 'L': "pg_quote_nullable"}[verbs[n]]
		e.wrap(a, quote+"(", "), "+syntax.QuoteText(texts[n+1]))
	}
}

// splitTemplate returns the letters of the format specifiers in a template, and the texts around them.
func splitTemplate(template string) (texts []string, verbs string) {
	var text, letters []byte
	for i := 0; i < len(template); i++ {
		c := template[i]
		if c == '%' && i+1 < len(template) {
			i++
		}
		if c != '%' || template[i] == '%' {
			text = append(text, c)
			continue
		}
		texts = append(texts, string(text))
		letters = append(letters, template[i])
		text = nil
	}
	return append(texts, string(text)), string(letters)
}

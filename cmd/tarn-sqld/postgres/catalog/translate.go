package catalog

import (
	"slices"
	"strings"

	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// rules are the steps of translate.
var rules = []func(syntax.Statement, Session){
	typeIntrospection, dropSchemas, dropCollations, tableOIDs, textForms, nameSeries, unnestSeries, searchArrays,
	castObjects, castTypes, nameSession,
}

// translate rewrites a statement in Tarn's dialect for the emulated catalogs, because DuckDB lacks their schemas and
// OID types.
func translate(st syntax.Statement, s Session) string {
	text := st.String()
	for _, rule := range rules {
		statements := syntax.Split(text)
		if len(statements) != 1 {
			return text
		}
		rule(statements[0], s)
		text = statements[0].String()
	}
	return text
}

// is reports whether the tokens from i on have these names and symbols.
func is(st syntax.Statement, i int, words ...string) bool {
	if i < 0 || i+len(words) > len(st.Tokens) {
		return false
	}
	for n, word := range words {
		if t := st.Tokens[i+n]; t.Name() != word && !t.IsSymbol(word) {
			return false
		}
	}
	return true
}

// dropSchemas removes system schema qualifiers for DuckDB: pg_catalog.pg_class → pg_class, information_schema.tables →
// information_schema_tables.
func dropSchemas(st syntax.Statement, _ Session) {
	for i := range st.Tokens {
		if !is(st, i, "pg_catalog", ".") && !is(st, i, "information_schema", ".") {
			continue
		}
		if i+2 < len(st.Tokens) {
			name := "information_schema_" + st.Tokens[i+2].Name()
			if _, ok := definitions()[name]; ok && is(st, i, "information_schema") {
				st.Replace(i, 3, name)
				continue
			}
		}
		st.Replace(i, 2, "")
	}
}

// dropCollations removes COLLATE clauses from a system catalog query, because DuckDB lacks PostgreSQL's collations.
func dropCollations(st syntax.Statement, _ Session) {
	for i := range st.Tokens {
		if is(st, i, "collate") && i+1 < len(st.Tokens) {
			st.Replace(i, 2, "")
		}
	}
}

// nameSeries rewrites functions in FROM for DuckDB. generate_series(1, 3) s becomes generate_series(1, 3) s(s), because
// in PostgreSQL the alias also names the column. string_to_array(…) s becomes (SELECT string_to_array(…)) s(s), because
// DuckDB allows no scalar function there.
func nameSeries(st syntax.Statement, _ Session) {
	for i := len(st.Tokens) - 1; i >= 0; i-- { // inFrom counts the brackets before i, which are not changed yet
		isTable := is(st, i, "generate_series", "(")
		if (!isTable && !is(st, i, "pg_string_to_array", "(")) || !inFrom(st, i) {
			continue
		}
		end := closing(st, i+1)
		if end == len(st.Tokens) {
			continue
		}
		if !isTable {
			st.Tokens[i].Text = "(SELECT " + st.Tokens[i].Text
			st.Tokens[end].Text += ")"
		}
		name := end + 1
		if is(st, name, "as") {
			name++
		}
		if name < len(st.Tokens) && st.Tokens[name].Name() != "" && !is(st, name+1, "(") {
			st.Tokens[name].Text += "(" + st.Tokens[name].Text + ")"
		}
	}
}

// unnestSeries wraps generate_series in unnest() outside FROM, because there it yields rows in PostgreSQL but a list in
// DuckDB.
func unnestSeries(st syntax.Statement, _ Session) {
	if !slices.ContainsFunc(st.Tokens, func(t syntax.Token) bool { return t.Is("from") }) {
		return
	}
	for i := range st.Tokens {
		if !is(st, i, "generate_series", "(") || inFrom(st, i) || is(st, i-2, "unnest", "(") {
			continue
		}
		if end := closing(st, i+1); end < len(st.Tokens) {
			st.Tokens[i].Text = "unnest(" + st.Tokens[i].Text
			st.Tokens[end].Text += ")"
		}
	}
}

// searchArrays rewrites the translation of x = ANY(array_column) as x IN array_column, because DuckDB treats ANY as a
// subquery, which it rejects in an outer join condition.
func searchArrays(st syntax.Statement, _ Session) {
	for i := range st.Tokens {
		if !is(st, i, "=", "any", "(", "coalesce", "(") {
			continue
		}
		end := i + 6
		for is(st, end, ".") {
			end += 2
		}
		if is(st, end, ",", "[", "null", "]", ")", ")") && st.Tokens[i+5].Name() != "" {
			st.Replace(i, 5, "IN ")
			st.Replace(end, 6, "")
		}
	}
}

// inFrom reports whether token i is in the FROM clause, and not in brackets there.
func inFrom(st syntax.Statement, i int) bool {
	depth := 0
	for i--; i >= 0 && depth <= 0; i-- {
		switch {
		case is(st, i, ")"):
			depth--
		case is(st, i, "("):
			depth++
		case depth == 0 && (is(st, i, "from") || is(st, i, "join")):
			return true
		case depth == 0 &&
			(is(st, i, "select") || is(st, i, "where") || is(st, i, "on") || is(st, i, "by") || is(st, i, "having")):
			return false
		}
	}
	return false
}

// closing returns the index of the token that closes the parenthesis at token i.
func closing(st syntax.Statement, i int) int {
	depth := 0
	for ; i < len(st.Tokens); i++ {
		switch {
		case is(st, i, "("):
			depth++
		case is(st, i, ")"):
			depth--
		}
		if depth == 0 {
			return i
		}
	}
	return i
}

// objectTypes are PostgreSQL's OID alias types. A cast converts a name to an OID, and an OID to a name.
var objectTypes = []string{"regclass", "regtype", "regproc", "regprocedure", "regnamespace", "regrole"}

// castObjects rewrites casts to OID alias types as function calls: 'orders'::regclass → tarn_to_regclass('orders'),
// c.oid::regclass → tarn_from_regclass(c.oid), and likewise CAST(… AS regclass).
func castObjects(st syntax.Statement, _ Session) {
	for i, t := range st.Tokens {
		name := t.Name()
		if i < 2 || !slices.Contains(objectTypes, name) {
			continue
		}
		name = strings.Replace(name, "procedure", "proc", 1)
		switch {
		case is(st, i-1, "::"):
			first := operand(st, i-1)
			call := "tarn_from_" + name + "("
			if isText(st, first, i-1) {
				call = "tarn_to_" + name + "("
			}
			st.Tokens[first].Text = call + st.Tokens[first].Text
			st.Replace(i-1, 2, ")")
		case is(st, i-1, "as") && is(st, i+1, ")"):
			open := opening(st, i+1)
			if !is(st, open-1, "cast") {
				continue
			}
			call := "tarn_from_" + name
			if isText(st, open+1, i-1) {
				call = "tarn_to_" + name
			}
			st.Tokens[open-1].Text = call
			st.Replace(i-1, 2, "")
		}
	}
}

// types maps system catalog types that DuckDB lacks to replacements.
var types = map[string]string{
	"name":            "VARCHAR",
	"cstring":         "VARCHAR",
	"unknown":         "VARCHAR",
	"pg_node_tree":    "VARCHAR",
	"sql_identifier":  "VARCHAR",
	"character_data":  "VARCHAR",
	"yes_or_no":       "VARCHAR",
	"xid":             "BIGINT",
	"cid":             "BIGINT",
	"cardinal_number": "INTEGER",
	"int2vector":      "BIGINT[]",
	"oidvector":       "BIGINT[]",
}

// castTypes replaces PostgreSQL types that DuckDB lacks in casts: 'orders'::name → 'orders'::VARCHAR, and likewise
// CAST(… AS name).
func castTypes(st syntax.Statement, _ Session) {
	for i, t := range st.Tokens {
		plain := types[t.Name()]
		if plain == "" {
			continue
		}
		if is(st, i-1, "::") || (is(st, i-1, "as") && is(st, i+1, ")") && is(st, opening(st, i+1)-1, "cast")) {
			st.Tokens[i].Text = plain
		}
	}
}

// operand returns the first token of the operand of the cast at token i.
func operand(st syntax.Statement, i int) int {
	first := i - 1
	if is(st, first, ")") || is(st, first, "]") {
		first = opening(st, first)
		if first > 0 && st.Tokens[first-1].Name() != "" {
			first-- // a function
		}
	}
	for first >= 2 && is(st, first-1, ".") {
		first -= 2
	}
	if first >= 2 && is(st, first-1, "::") {
		return operand(st, first-1)
	}
	return max(first, 0)
}

// opening returns the index of the opening bracket that matches token i.
func opening(st syntax.Statement, i int) int {
	depth := 0
	for ; i > 0; i-- {
		switch {
		case is(st, i, ")") || is(st, i, "]"):
			depth++
		case is(st, i, "(") || is(st, i, "["):
			depth--
		}
		if depth == 0 {
			return i
		}
	}
	return 0
}

// isText reports whether the tokens [first, end) are a string literal, a parameter or a cast to text.
func isText(st syntax.Statement, first, end int) bool {
	last := st.Tokens[end-1]
	return (end == first+1 && (last.Kind == syntax.Text || last.Kind == syntax.Parameter)) ||
		(end > first+1 && is(st, end-2, "::") && (last.Is("text") || last.Is("varchar")))
}

// sessionWord reports whether token i is a session keyword, such as current_user.
func sessionWord(st syntax.Statement, i int) bool {
	t := st.Tokens[i]
	known := t.Is("current_user") || t.Is("session_user") || t.Is("current_role") || t.Is("user") ||
		t.Is("current_catalog") || t.Is("current_schema")
	return known && !is(st, i+1, "(") && !is(st, i-1, ".") && !is(st, i-1, "as")
}

// nameSession replaces session keywords, such as current_user, by their values.
func nameSession(st syntax.Statement, s Session) {
	for i, t := range st.Tokens {
		switch {
		case is(st, i, "current_setting", "(") && is(st, i+3, ")") && st.Tokens[i+2].Kind == syntax.Text:
			st.Replace(i, 4, syntax.QuoteText(s.Settings[strings.ToLower(st.Tokens[i+2].Value())]))
		case is(st, i, "current_setting", "("): // DuckDB's function of that name is restricted
			st.Tokens[i].Text = "tarn_setting"
		case !sessionWord(st, i):
		case t.Is("current_catalog"):
			st.Tokens[i].Text = syntax.QuoteText(s.Database)
		case t.Is("current_schema"):
			st.Tokens[i].Text = syntax.QuoteText(SearchPath(s.Settings["search_path"])[0])
		default:
			st.Tokens[i].Text = syntax.QuoteText(s.User)
		}
	}
}

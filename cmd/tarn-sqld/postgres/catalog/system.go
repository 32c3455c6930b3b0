package catalog

import (
	"slices"
	"strconv"
	"strings"

	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// catalogOIDs has the OIDs of the system catalogs whose rows have comments or dependencies.
var catalogOIDs = map[string]int{
	"pg_type":       1247,
	"pg_attribute":  1249,
	"pg_proc":       1255,
	"pg_class":      1259,
	"pg_database":   1262,
	"pg_am":         2601,
	"pg_attrdef":    2604,
	"pg_constraint": 2606,
	"pg_namespace":  2615,
	"pg_rewrite":    2618,
	"pg_extension":  3079,
	"pg_policy":     3256,
}

// catalogMap returns catalogOIDs as a MAP literal.
func catalogMap() string {
	var entries []string
	for name, oid := range catalogOIDs {
		entries = append(entries, syntax.QuoteText(name)+": "+strconv.Itoa(oid))
	}
	return "(MAP {" + strings.Join(entries, ", ") + "})"
}

// tableOIDs replaces the system column tableoid by the OID of its catalog.
func tableOIDs(st syntax.Statement, _ Session) {
	tables := st.Tables()
	for i, t := range st.Tokens {
		first := i
		alias := ""
		if is(st, i-1, ".") && i > 1 {
			first = i - 2
			alias = st.Tokens[first].Name()
		}
		if t.Name() == "tableoid" && !is(st, i-1, "as") {
			text := strconv.Itoa(ownerOID(st, tables, first, alias))
			if isResultColumn(st, first, i) {
				text += " AS tableoid"
			}
			st.Replace(first, i+1-first, text)
		}
	}
}

// ownerOID returns the OID of the catalog with an alias, or else of the outermost catalog, for the column at token i.
func ownerOID(st syntax.Statement, tables []syntax.Table, i int, alias string) int {
	for _, t := range tables {
		if (alias != "" && (t.Alias == alias || t.Name == alias)) ||
			(alias == "" && t.Start > i && depth(st, t.Start) == depth(st, i)) {
			return catalogOIDs[t.Name]
		}
	}
	return 0
}

func depth(st syntax.Statement, i int) (n int) {
	for _, t := range st.Tokens[:i] {
		n += t.Nesting()
	}
	return n
}

// isResultColumn reports whether the tokens from first to last are a whole item of the outermost select list.
func isResultColumn(st syntax.Statement, first, last int) bool {
	isItem := (is(st, first-1, "select") || is(st, first-1, ",")) && (is(st, last+1, ",") || is(st, last+1, "from"))
	from := slices.IndexFunc(st.Tables(), func(t syntax.Table) bool {
		return t.Start < first && depth(st, t.Start) == 0
	})
	return isItem && from < 0 && depth(st, first) == 0
}

// Columns whose type has a text form of its own. Vectors also count their subscripts from 0.
var (
	vectorColumns   = []string{"indkey", "indclass", "indcollation", "indoption", "proargtypes"}
	functionColumns = []string{"typinput", "typoutput", "typreceive", "typsend"}
)

// textForms formats the columns of the types int2vector, oidvector and regproc where they are results or are cast to
// text.
func textForms(st syntax.Statement, _ Session) {
	for i, t := range st.Tokens {
		prefix := "array_to_string("
		suffix := ", ' ')"
		switch isVector := slices.Contains(vectorColumns, t.Name()); {
		case isVector && is(st, i+1, "["):
			st.Tokens[i+1].Text += "1 + "
			continue
		case slices.Contains(functionColumns, t.Name()):
			prefix = "tarn_from_regproc("
			suffix = ")"
		case !isVector:
			continue
		}

		first := operand(st, i+1)
		if isResultColumn(st, first, i) {
			suffix += " AS " + t.Text
		} else if !is(st, i+1, "::", "text") {
			continue
		}
		st.Tokens[first].Text = prefix + st.Tokens[first].Text
		st.Tokens[i].Text += suffix
	}
}

// typeIntrospection replaces asyncpg's recursive query for the types in $1. Its own result has array types, for which
// asyncpg would run it again.
func typeIntrospection(st syntax.Statement, _ Session) {
	if is(st, 0, "with", "recursive", "typeinfo_tree") {
		st.Replace(0, len(st.Tokens), "SELECT * FROM tarn_typeinfo($1::BIGINT[])")
	}
}

package lake

import (
	"cmp"
	"encoding/json"
	"regexp"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/sqld/duck"
)

// DuckDB has no schemas that are private to a connection. So table orders of schema shop is registered as "shop.orders", and
// statements are rewritten to match:
//
//	SELECT shop.orders.id FROM shop.orders
//	SELECT orders.id FROM "shop.orders" AS "orders"
//
// DuckDB's syntax tree says which names are tables, and where they are in the text. If it has another form than expected, the
// statement stays as it is, and only the name in quotes works.

// flatten rewrites a statement for DuckDB: it turns shop.orders into the single identifier "shop.orders", and quotes a column
// named at, which is a DuckDB keyword.
func flatten(conn *duck.Conn, text string, all []wire.TableInfo) string {
	text = quoteAt(text)
	f := newFlattener(text, all)
	if len(f.tables)+len(f.twins) == 0 {
		return text
	}

	head := len(leadingWords.FindString(text))
	f.text = text[head:]
	if !f.read(conn.Tree(f.text)) && head > 0 { // DESCRIBE shop.orders
		const from = "FROM "
		f.text = from + f.text
		f.noAlias = true
		f.read(conn.Tree(f.text))
		return text[:head] + strings.TrimPrefix(f.changed(), from)
	}
	return text[:head] + f.changed()
}

// leadingWords matches the keywords that may precede a query or table name.
var leadingWords = regexp.MustCompile(`(?i)^\s*(explain\s+analyze|explain|describe|desc|show|summarize)\s+`)

// tableWord matches the TABLE keyword before a table name: the query TABLE shop.orders accepts no alias.
var tableWord = regexp.MustCompile(`(?i)\b(?:table|describe|desc|show|summarize)\s+$`)

type flattener struct {
	text    string
	tables  map[string]string // names by name in lower case
	twins   map[string]string // names in DuckDB by name; see twins and oldVersions
	noAlias bool
	edits   []edit
	named   []named
}

// named is an occurrence of a table name in a statement.
type named struct {
	name  string
	alias bool
}

func newFlattener(text string, all []wire.TableInfo) *flattener {
	f := &flattener{tables: map[string]string{}, twins: map[string]string{}}
	lower := strings.ToLower(text)
	for _, info := range all {
		name := lakeName(info.Name)
		in, _ := wire.SplitName(name)
		inSchema := in != "" || strings.HasPrefix(name, informationSchema)
		switch {
		case !isMentioned(lower, strings.ToLower(name)):
		case isOldVersion(info):
			f.twins[info.Name] = info.Name
		case name != info.Name:
			f.twins[name] = info.Name
		case inSchema:
			f.tables[strings.ToLower(name)] = name
		}
	}
	return f
}

// edit is a replacement for a byte range in the SQL text.
type edit struct {
	from, to int
	by       string
}

// read collects the edits for schema-qualified table and column names from DuckDB's JSON syntax tree. It returns false if the
// tree is invalid.
func (f *flattener) read(tree string) bool {
	statements := parseTree(tree)
	eachNode(statements, func(node map[string]any) {
		switch {
		case node["type"] == "BASE_TABLE":
			f.table(f.locate(node), node)
		case node["class"] == "COLUMN_REF":
			f.column(f.locate(node), node)
		}
	})
	return statements != nil
}

// locate returns the offset of a syntax tree node in the text, or the text's length if it is unknown. DuckDB gives none for the
// table in TABLE t, DESCRIBE t and SUMMARIZE t.
func (f *flattener) locate(node map[string]any) int {
	if place, _ := node["query_location"].(float64); place < float64(len(f.text)) {
		return int(place)
	}

	in, _ := node["schema_name"].(string)
	table, _ := node["table_name"].(string)
	written := `"?` + regexp.QuoteMeta(table) + `\b`
	if in != "" {
		written = `"?` + regexp.QuoteMeta(in) + `"?\s*\.\s*` + written
	}
	if found := regexp.MustCompile(`(?i)\b(?:table|describe|desc|show|summarize)\s+(` + written + `)`).FindStringSubmatchIndex(f.text); found != nil && table != "" {
		return found[2]
	}
	return len(f.text)
}

// parseTree returns the statements of a syntax tree in JSON, or nil if there is no tree.
func parseTree(text string) []any {
	var root struct {
		Failed     bool  `json:"error"`
		Statements []any `json:"statements"`
	}
	if err := json.Unmarshal([]byte(text), &root); err != nil || root.Failed {
		return nil
	}
	return root.Statements
}

// eachNode calls f for each object in a syntax tree.
func eachNode(node any, f func(map[string]any)) {
	switch node := node.(type) {
	case []any:
		for _, n := range node {
			eachNode(n, f)
		}
	case map[string]any:
		f(node)
		for _, n := range node {
			eachNode(n, f)
		}
	}
}

// name is the pattern for a quoted or unquoted SQL identifier.
const name = `(?:"(?:[^"]|"")*"|[\pL_][\pL\pN_$]*)`

var (
	plain     = regexp.MustCompile(`^` + name)
	qualified = regexp.MustCompile(`^` + name + `\s*\.\s*` + name)
	qualifier = regexp.MustCompile(`^` + name + `\s*\.\s*`)
)

// table rewrites shop.orders as "shop.orders", and adds the alias that column references use.
func (f *flattener) table(place int, node map[string]any) {
	in, _ := node["schema_name"].(string)
	table, _ := node["table_name"].(string)
	if node["catalog_name"] != "" { // DuckDB says that there is no such database
		return
	}
	f.named = append(f.named, named{wire.JoinName(in, table), node["alias"] != ""})
	form := qualified
	if in == "" {
		form = plain
	}
	whole, ours := f.twins[wire.JoinName(in, table)]
	if !ours && in != "" {
		whole, ours = f.tables[strings.ToLower(in+"."+table)]
	}
	if !ours || place >= len(f.text) {
		return
	}
	written := form.FindString(f.text[place:])
	if written == "" {
		return
	}
	by := quoted(whole)
	if node["alias"] == "" && !f.noAlias && !tableWord.MatchString(f.text[:place]) {
		by += " AS " + quoted(calledInColumns(table))
	}
	f.edits = append(f.edits, edit{place, place + len(written), by})
}

// calledInColumns returns the qualifier with which columns refer to a table: orders for "shop.orders @42".
func calledInColumns(table string) string {
	if name := lakeName(table); name != table {
		_, table = wire.SplitName(name)
	}
	return table
}

// column replaces shop.orders.id by orders.id.
func (f *flattener) column(place int, node map[string]any) {
	parts, _ := node["column_names"].([]any)
	if len(parts) < 3 || place >= len(f.text) {
		return
	}
	in, _ := parts[0].(string)
	table, _ := parts[1].(string)
	if _, ours := f.tables[strings.ToLower(in+"."+table)]; ours {
		f.edits = append(f.edits, edit{place, place + len(qualifier.FindString(f.text[place:])), ""})
	}
}

// changed returns the SQL text with the collected name edits applied.
func (f *flattener) changed() string { return replaceAll(f.text, f.edits) }

// replaceAll applies byte-range replacements to SQL text, and skips overlapping replacements.
func replaceAll(text string, edits []edit) string {
	slices.SortFunc(edits, func(a, b edit) int { return cmp.Compare(a.from, b.from) })
	var b strings.Builder
	done := 0
	for _, e := range edits {
		if e.from < done { // the same name twice in a syntax tree
			continue
		}
		b.WriteString(text[done:e.from] + e.by)
		done = e.to
	}
	return b.String() + text[done:]
}

func quoted(name string) string { return `"` + strings.ReplaceAll(name, `"`, `""`) + `"` }

package syntax

import "strings"

// Tables returns the statement's references to existing tables and views, in the order of the text:
//
//	WITH c AS (FROM d) DELETE FROM a USING b, c WHERE a.id IN (TABLE e)
//	                d              a       b                         e
//
// Common table expressions, table functions and the object that CREATE names are excluded. Only the keywords before a
// table name are interpreted, so an invalid statement has an outline too.
func (s Statement) Tables() []Table {
	if s.ChangesRights() || s.ShowsRights() {
		return s.ruledTables()
	}
	return s.findTables().found
}

// CTEs maps the token index of each reference to a common table expression to the index of its name in the WITH clause.
func (s Statement) CTEs() map[int]int { return s.findTables().references }

func (s Statement) findTables() *tableFinder {
	f := &tableFinder{Statement: s, scopes: []scope{{}}, ctes: map[string][]int{}, references: map[int]int{}}
	for i := 0; i < len(s.Tokens); {
		i = f.read(i)
	}
	return f
}

type tableFinder struct {
	Statement
	scopes []scope          // the open brackets, outermost first
	ctes   map[string][]int // the tokens that declare the visible common table expressions, by name in lower case

	found      []Table
	references map[int]int // see CTEs
}

// scope is the state within one pair of brackets.
type scope struct {
	start      int  // index of the first token
	next       Role // of the next token, if that is a name
	afterComma Role // of a name after a comma
	using      bool // USING introduces tables, because the statement is DELETE or MERGE
	values     bool // the FROM clause has VALUES, whose rows are separated by commas too

	ctes      []string // visible until the scope ends
	with      bool     // within the list of a WITH clause
	recursive bool
	pending   int // the name of the common table expression that becomes visible after its query
}

func (f *tableFinder) scope() *scope { return &f.scopes[len(f.scopes)-1] }

// read interprets token i, and returns the index of the next token to read.
func (f *tableFinder) read(i int) int {
	c := f.scope()
	t := f.Tokens[i]
	role := c.next
	c.next = 0

	switch {
	case t.Nesting() > 0:
		f.open(i, role)
	case t.Nesting() < 0:
		f.close(i)
	case t.IsSymbol(",") && c.with:
		f.declare(i + 1)
	case t.IsSymbol(",") && !(c.values && f.IsSymbol(i-1, ")") && f.IsSymbol(i+1, "(")):
		c.next = c.afterComma
	case role != 0 && f.prefixLength(i) > 0:
		c.next = role
		return i + f.prefixLength(i)
	case role != 0 && f.isName(i) && !f.startsQuery(i) && !afterSource[f.Word(i)]:
		return f.table(i, role)
	case t.Kind == Word && !f.IsSymbol(i-1, ".") && !f.isAlias(i):
		f.keyword(i)
	}
	return i + 1
}

// tableFunctions take a table name as their first argument.
var tableFunctions = WordSet(
	"DUCKDB_TABLE_SAMPLE HISTOGRAM HISTOGRAM_VALUES PRAGMA_SHOW PRAGMA_STORAGE_INFO PRAGMA_TABLE_INFO QUERY_TABLE",
)

// open enters the bracket at token i. role is the role that a name would have had in its place.
func (f *tableFinder) open(i int, role Role) {
	inner := scope{start: i + 1}
	switch {
	case role == Source || (role == Argument && f.IsSymbol(i, "(")): // FROM (a JOIN b …), query_table('a')
		inner.next = role
	case role == Argument: // query_table(['a', 'b'])
		inner.next = role
		inner.afterComma = role
	}
	f.scopes = append(f.scopes, inner)
}

// close leaves the bracket that token i closes.
func (f *tableFinder) close(i int) {
	if len(f.scopes) == 1 {
		return
	}
	for _, name := range f.scope().ctes {
		f.ctes[name] = f.ctes[name][:len(f.ctes[name])-1]
	}
	before := f.scope().start - 2
	f.scopes = f.scopes[:len(f.scopes)-1]

	if c := f.scope(); c.with && (f.Is(before, "as") || f.Is(before, "materialized")) {
		f.show(c.pending)
		c.with = f.IsSymbol(i+1, ",")
	}
}

// declare notes the common table expression whose name is token i. Unless it is recursive, its name still means the
// table within its own query.
func (f *tableFinder) declare(i int) {
	c := f.scope()
	c.with = f.isName(i) && (f.Is(i+1, "as") || f.Is(i+1, "using", "key") || f.IsSymbol(i+1, "("))
	if !c.with {
		return // WITH TIME ZONE, WITH ORDINALITY, WITH (options)
	}
	c.pending = i
	if c.recursive {
		f.show(c.pending)
	}
}

// show makes the common table expression whose name is token i visible in the rest of the current scope.
func (f *tableFinder) show(i int) {
	cte := strings.ToLower(f.Tokens[i].Value())
	f.scope().ctes = append(f.scope().ctes, cte)
	f.ctes[cte] = append(f.ctes[cte], i)
}

// prefixLength returns the number of tokens at i that stand between a keyword and its table name.
func (f *tableFinder) prefixLength(i int) int {
	switch {
	case f.Is(i, "only") || f.Is(i, "lateral") || f.Is(i, "into"):
		return 1
	case i == 1 && f.isHistory():
		return 1
	case f.Is(i, "if", "exists") || (f.isName(i) && f.IsSymbol(i+1, ":")): // FROM alias: t
		return 2
	case f.Is(i-1, "join", "by") && f.IsSymbol(i+1, "("):
		return f.Closing(i+1) + 1 - i
	}
	return 0
}

// isHistory reports whether the statement is DESCRIBE HISTORY t or SHOW HISTORY t, rather than about a table named
// history.
func (f *tableFinder) isHistory() bool {
	describes := f.Is(0, "describe") || f.Is(0, "desc") || f.Is(0, "show")
	return describes && f.Is(1, "history") && f.isName(2) && f.timeTravelAt(2) == nil
}

var (
	queryWords = WordSet(
		"CREATE DESC DESCRIBE FROM PIVOT PIVOT_LONGER PIVOT_WIDER SELECT SHOW SUMMARIZE TABLE UNPIVOT WITH",
	)
	listings = WordSet("ALL DATABASES SCHEMAS TABLES VARIABLES") // of SHOW and DESCRIBE
)

// startsQuery reports whether token i, in the place of a table name, is a keyword.
func (f *tableFinder) startsQuery(i int) bool {
	return queryWords[f.Word(i)] || (f.Is(i, "values") && f.IsSymbol(i+1, "("))
}

// isAlias reports whether token i is a name after AS, where even keywords need no quotes.
func (f *tableFinder) isAlias(i int) bool {
	return f.Is(i-1, "as") && !(f.Is(0, "create") && len(f.scopes) == 1 && f.startsQuery(i))
}

// table records the name at token i, unless it is a function or a common table expression. It returns the index after
// the name.
func (f *tableFinder) table(i int, role Role) int {
	t := f.tableAt(i, role)
	declared := f.ctes[strings.ToLower(t.Name)]
	isCTE := (t.Schema == "" || strings.EqualFold(t.Schema, "recurring")) && len(declared) > 0

	switch {
	case role == Target || role == Object:
		f.found = append(f.found, t)
	case f.IsSymbol(t.End, "("):
		if role == Source && tableFunctions[strings.ToUpper(t.Name)] {
			f.scope().next = Argument
		}
	case role == Argument && !f.IsSymbol(t.End, ",") && !f.IsSymbol(t.End, ")") && !f.IsSymbol(t.End, "]"):
		// an expression
	case isCTE:
		f.references[i] = declared[len(declared)-1]
	default:
		f.found = append(f.found, t)
	}
	return t.End
}

// keyword interprets the word at token i, which may introduce a table name or end a list of tables.
func (f *tableFinder) keyword(i int) {
	c := f.scope()
	switch f.Word(i) {
	case "WITH":
		c.recursive = f.Is(i+1, "recursive")
		if c.recursive {
			i++
		}
		if !f.Is(i+1, "ordinality") || !f.IsSymbol(i-1, ")") {
			f.declare(i + 1)
		}
	case "FROM":
		f.from(i)
	case "JOIN":
		c.next = Source
	case "USING":
		if c.using {
			c.next = Source
			c.afterComma = Source
			c.using = false // the next USING belongs to a join
		}
	case "PIVOT", "PIVOT_WIDER", "PIVOT_LONGER", "UNPIVOT":
		if i == c.start || (!f.IsSymbol(i+1, "(") && !f.Is(i+2, "nulls")) {
			// not t PIVOT (…) or t UNPIVOT INCLUDE NULLS (…)
			c.next = Source
		}
	case "DESC", "DESCRIBE", "SHOW", "SUMMARIZE":
		if (i == c.start || !f.Is(i, "desc")) && !listings[f.Word(i+1)] {
			c.next = Operand
		}
	case "VALUES":
		c.values = true
	case "SELECT", "WHERE", "GROUP", "HAVING", "WINDOW", "QUALIFY", "ORDER", "FOR", "UNION", "EXCEPT", "INTERSECT",
		"RETURNING":
		c.afterComma = 0
	default:
		f.command(i)
	}
}

// functionsWithFrom have the keyword FROM among their arguments.
var functionsWithFrom = WordSet("EXTRACT OVERLAY SUBSTRING TRIM")

// from interprets the keyword FROM at token i.
func (f *tableFinder) from(i int) {
	c := f.scope()
	switch {
	case f.Is(i-1, "delete"):
		c.next = Target
		c.using = true
	case f.Is(i-2, "is", "distinct") || f.Is(i-2, "not", "distinct") || f.Is(i-2, "show", "tables"):
	case c.start > 1 && functionsWithFrom[f.Word(c.start-2)]:
	case c.start == 0 && (f.Is(0, "copy") || f.Is(0, "fetch") || f.Is(0, "move")):
	default:
		c.next = Source
		c.afterComma = Source
		c.values = false
	}
}

// command interprets the word at token i as a keyword of a statement that writes. Most of these keywords are not
// reserved.
func (f *tableFinder) command(i int) {
	c := f.scope()
	isDefinition := c.start == 0 && (f.Is(0, "alter") || f.Is(0, "drop") || f.Is(0, "truncate") || f.Is(0, "comment"))
	switch word := f.Word(i); {
	case word == "INTO" && (f.Is(i-1, "insert") || f.Is(i-1, "merge") || f.Is(i-3, "insert", "or")):
		c.next = Target
		c.using = f.Is(i-1, "merge")
	case f.Is(i-1, "insert", "overwrite") || f.Is(i-1, "overwrite", "table"):
		c.next = Target
	case f.Is(i, "update", "set"):
		c.afterComma = 0
	case word == "UPDATE" && f.isUpdate(i):
		c.next = Target
	case f.Is(0, "refresh") && ((i == 2 && !f.Is(3, "concurrently")) || (i == 3 && word == "CONCURRENTLY")):
		c.next = Object
	case isDefinition &&
		(word == "TABLE" || (word == "VIEW" && (i <= 2 || (i == 3 && f.Is(2, "materialized")))) ||
			(word == "TRUNCATE" && i == 0) || f.Is(i-1, "on", "column")):
		c.next = Object
		if f.Is(0, "drop") || f.Is(0, "truncate") {
			c.afterComma = Object
		}
	case word == "CLONE" && f.isClone(i), word == "RESTORE" && i == 0:
		c.next = Object
	case word == "COPY" && i == 0,
		word == "ON" && c.start == 0 &&
			(f.Is(0, "create", "index") || f.Is(0, "create", "unique", "index") || f.Is(0, "drop", "copy")):
		c.next = Object
	case word == "TABLE" && (!f.Is(0, "create") || i > 4 || f.Is(i-1, "as")), f.Is(i-2, "show", "create", "view"),
		f.Is(i-3, "show", "create", "materialized", "view"):
		c.next = Operand
	}
}

// isClone reports whether the word CLONE at token i follows the new table's name in CREATE TABLE.
func (f *tableFinder) isClone(i int) bool {
	name := i - 1
	if f.IsSymbol(name-1, ".") {
		name -= 2
	}
	return f.Is(0, "create") && name <= 7 && (f.Is(name-1, "table") || f.Is(name-3, "if", "not", "exists"))
}

// isUpdate reports whether the word UPDATE at token i starts a statement, and is not a column name.
func (f *tableFinder) isUpdate(i int) bool {
	opens := i == f.scope().start || f.IsSymbol(i-1, ")") || (f.Is(0, "explain") && i <= 2)
	if !opens || !f.isName(i+1) {
		return false
	}
	if f.Is(i+1, "only") {
		return true
	}
	_, end := f.qualifiedName(i + 1)
	_, end = f.aliasAt(end, Target)
	return f.Is(end, "set")
}

package catalog

import (
	"slices"
	"strings"

	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// tableNames returns the tokens that are unqualified references to a table or view:
//
//	DELETE FROM a USING b, c JOIN d USING (id) WHERE a.id IN (TABLE e)
//	            a       b  c      d                                 e
//
// They follow certain words, such as FROM. Names of common table expressions are excluded.
func tableNames(st syntax.Statement) []int {
	f := &nameFinder{st: st, levels: []level{{}}}
	for i := range st.Tokens {
		f.read(i)
	}
	return f.found
}

type nameFinder struct {
	st     syntax.Statement
	levels []level // the brackets around the present token, from the outside
	found  []int
}

// level is the table name finder's state within one pair of parentheses in a statement.
type level struct {
	next    nameKind // what the next token names
	begun   bool     // there was a token
	isQuery bool     // there was SELECT or WITH
	isList  bool     // a comma introduces another table
	isUsed  bool     // USING begins a list of tables, because this is DELETE or MERGE
	defined []queryName
}

type nameKind byte

const (
	nothing nameKind = iota
	source           // a table, but perhaps a function, or a name of WITH
	target           // a table, perhaps before a list of columns
)

// queryName is the name of a common table expression, with the token at which its scope starts.
type queryName struct {
	name string
	from int
}

func (f *nameFinder) read(i int) {
	l := &f.levels[len(f.levels)-1]
	t := f.st.Tokens[i]
	before := l.next
	switch {
	case t.IsSymbol("("):
		inner := level{}
		if before == source {
			inner.next = source // FROM (a JOIN b …)
		}
		l.next = nothing
		l.begun = true
		f.levels = append(f.levels, inner)
		return
	case t.IsSymbol(")"):
		if len(f.levels) > 1 {
			f.levels = f.levels[:len(f.levels)-1]
		}
		return
	case before != nothing && (t.Is("only") || t.Is("lateral") || t.Is("if") && f.st.Is(i+1, "exists") || f.st.Is(i-1, "if", "exists")):
		return
	}

	l.next = nothing
	switch {
	case t.IsSymbol(","):
		if l.isList {
			l.next = source
		}
	case is(f.st, i-1, "."): // a column, or a table with its schema
	case before == nothing || t.Kind == syntax.Word && queryWords[t.Name()]:
		f.keyword(i, l)
	case t.Name() != "" && !is(f.st, i+1, ".") && (before == target || !is(f.st, i+1, "(") && !f.isDefined(i)):
		f.found = append(f.found, i)
	}
	l.begun = true
}

// queryWords start a subquery where a table name could appear.
var queryWords = map[string]bool{
	"select": true, "with": true, "from": true, "table": true, "values": true, "pivot": true, "unpivot": true, "describe": true, "summarize": true, "show": true,
}

// keyword handles an SQL keyword such as FROM, JOIN or INTO, by recording whether a table name follows.
func (f *nameFinder) keyword(i int, l *level) {
	opens := !l.begun || is(f.st, i-1, ")") || f.st.Is(i-1, "explain") || f.st.Is(i-1, "analyze") // WITH a AS (…) UPDATE b
	switch f.st.Word(i) {
	case "SELECT":
		l.isQuery = true
		l.isList = false
	case "WITH":
		l.isQuery = l.isQuery || opens
		l.defined = append(l.defined, f.definitions(i+1)...)
	case "FROM":
		f.from(i, l)
	case "JOIN":
		l.next = source
	case "USING":
		if l.isUsed {
			l.next = source
			l.isList = true
			l.isUsed = false // the next one belongs to a join
		}
	case "INTO":
		l.next = target
		l.isUsed = f.st.Is(i-1, "merge")
	case "UPDATE":
		if opens {
			l.next = target
		}
	case "TABLE":
		if !slices.ContainsFunc([]string{"create", "replace", "temp", "temporary"}, func(word string) bool { return f.st.Is(i-1, word) }) {
			l.next = source
		}
	case "VIEW":
		if f.st.Is(i-1, "drop") || f.st.Is(i-1, "alter") {
			l.next = source
		}
	case "PIVOT", "UNPIVOT":
		if opens {
			l.next = source
		}
	case "TRUNCATE", "COPY":
		if !l.begun {
			l.next = target
		}
	case "DESCRIBE", "DESC", "SHOW", "SUMMARIZE":
		if !l.begun {
			l.next = source
		}
	case "WHERE", "GROUP", "ORDER", "WINDOW", "FOR", "SET", "WHEN", "VALUES", "RETURNING":
		l.isList = false
	}
}

// from records that table names follow a FROM keyword, except in extract(day FROM x), x IS DISTINCT FROM y, COPY t FROM STDIN
// and FETCH FROM c.
func (f *nameFinder) from(i int, l *level) {
	first := f.st.Word(0)
	isCommand := len(f.levels) == 1 && (first == "COPY" || first == "FETCH" || first == "MOVE" || first == "SHOW")
	switch {
	case f.st.Is(i-1, "delete"):
		l.next = target
		l.isUsed = true
	case f.st.Is(i-1, "distinct") || isCommand:
	case !l.begun || l.isQuery || len(f.levels) == 1:
		l.next = source
		l.isList = true
	}
}

// definitions parses the common table expression names after WITH: [RECURSIVE] name [(columns)] AS [[NOT] MATERIALIZED]
// (query), …
func (f *nameFinder) definitions(i int) (all []queryName) {
	recursive := f.st.Is(i, "recursive")
	if recursive {
		i++
	}
	for i < len(f.st.Tokens) {
		d := queryName{name: f.st.Tokens[i].Name(), from: i}
		i++
		if is(f.st, i, "(") {
			i = closing(f.st, i) + 1
		}
		if !f.st.Is(i, "as") {
			return all
		}
		for i++; f.st.Is(i, "not") || f.st.Is(i, "materialized"); {
			i++
		}
		if !is(f.st, i, "(") {
			return all
		}
		i = closing(f.st, i)
		if !recursive {
			d.from = i // within its own query, the name refers to the table
		}
		all = append(all, d)
		if !is(f.st, i+1, ",") {
			return all
		}
		i += 2
	}
	return all
}

// isDefined reports whether token i names a common table expression that is in scope.
func (f *nameFinder) isDefined(i int) bool {
	for _, l := range f.levels {
		if slices.ContainsFunc(l.defined, func(d queryName) bool { return d.from < i && strings.EqualFold(d.name, f.st.Tokens[i].Name()) }) {
			return true
		}
	}
	return false
}

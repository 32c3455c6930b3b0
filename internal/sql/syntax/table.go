package syntax

import "strings"

// Table is a reference to a table or view. Its names have no quotes, and keep their case.
type Table struct {
	Database, Schema, Name string
	Alias                  string
	Role                   Role
	Start, End             int         // token range of the qualified name
	TimeTravel             *TimeTravel // nil: the newest version
}

// Role is the place of a table reference in DuckDB's grammar.
type Role uint8

// Roles of table references.
const (
	Source   Role = iota + 1 // in FROM, JOIN, USING or PIVOT; it accepts an alias
	Operand                  // of TABLE, DESCRIBE, SHOW or SUMMARIZE; it accepts no alias
	Argument                 // of a function such as query_table('t') or histogram(t, c)
	Target                   // of INSERT, UPDATE, DELETE or MERGE
	Object                   // of ALTER, DROP, TRUNCATE, COPY, CLONE, RESTORE, COMMENT or CREATE INDEX
)

// TimeTravel is one of the clauses AS OF VERSION 42, AS OF TIMESTAMP '…', AT (VERSION => 42), AT (TIMESTAMP => …) and,
// for a change feed, SINCE VERSION 42.
type TimeTravel struct {
	Unit       string // VERSION, TIMESTAMP or SINCE
	Value      Statement
	Start, End int // token range of the clause
}

// tableAt reads the table reference whose name starts at token i.
func (s Statement) tableAt(i int, role Role) Table {
	parts, end := s.qualifiedName(i)
	if role == Argument && s.Tokens[i].Kind == Text {
		parts = strings.Split(strings.ReplaceAll(parts[0], `"`, ""), ".")
	}
	if role == Object && s.Is(i-2, "on", "column") && len(parts) > 1 {
		parts = parts[:len(parts)-1]
		end -= 2
	}

	parts = append([]string{"", ""}, parts...)
	last := len(parts) - 1
	t := Table{Database: parts[last-2], Schema: parts[last-1], Name: parts[last], Role: role, Start: i, End: end}
	t.TimeTravel = s.timeTravelAt(end)
	if t.TimeTravel != nil {
		end = t.TimeTravel.End
	}

	if role == Source || role == Target {
		t.Alias, end = s.aliasAt(end, role)
	}
	if role == Source && s.IsSymbol(i-1, ":") {
		t.Alias = s.Tokens[i-2].Value()
	}
	if t.TimeTravel == nil {
		t.TimeTravel = s.timeTravelAt(end)
	}
	return t
}

// qualifiedName returns the parts of the name at token i, such as shop.orders, and the index of the next token.
func (s Statement) qualifiedName(i int) (parts []string, end int) {
	parts = []string{s.Tokens[i].Value()}
	for s.IsSymbol(i+1, ".") && s.isName(i+2) {
		i += 2
		parts = append(parts, s.Tokens[i].Value())
	}
	return parts, i + 1
}

// isName reports whether token i exists and can name a table. DuckDB accepts a string literal too.
func (s Statement) isName(i int) bool {
	return i < len(s.Tokens) && (s.Tokens[i].Kind == Word || s.Tokens[i].Kind == Quoted || s.Tokens[i].Kind == Text)
}

// Keywords that may follow a table name, and so are not its alias.
var (
	afterSource = WordSet(`
		ANTI AS ASOF CROSS EXCEPT FETCH FOR FROM FULL GROUP HAVING INNER INTERSECT JOIN LEFT LIMIT NATURAL OFFSET ON
		ORDER PIVOT PIVOT_LONGER PIVOT_WIDER POSITIONAL QUALIFY RETURNING RIGHT SELECT SEMI TABLESAMPLE UNION UNPIVOT
		USING WHEN WHERE WINDOW WITH`)
	afterTarget = WordSet("BY DEFAULT OVERRIDING PARTITION SET TABLE VALUES")
)

// Alias returns the alias of a FROM item at token i, or "", and the index of the token after the alias and its column
// list.
func (s Statement) Alias(i int) (alias string, end int) { return s.aliasAt(i, Source) }

// aliasAt returns the alias at token i, if there is one, and the index of the token after the alias and its column
// list.
func (s Statement) aliasAt(i int, role Role) (alias string, end int) {
	word := s.Word(i)
	switch {
	case word == "AS" && s.isName(i+1):
		i++
	case !s.isName(i) || afterSource[word] || (role == Target && afterTarget[word]):
		return "", i
	case word == "AT" && s.IsSymbol(i+1, "("), s.Is(i, "since", "version"), s.isNearest(i),
		(word == "APPROX" || word == "EXACT") && s.isNearest(i+1):
		return "", i
	}

	if s.IsSymbol(i+1, "(") {
		return s.Tokens[i].Value(), s.Closing(i+1) + 1
	}
	return s.Tokens[i].Value(), i + 1
}

// isNearest reports whether the join condition NEAREST [n] BY … starts at token i.
func (s Statement) isNearest(i int) bool {
	return s.Is(i, "nearest") && (s.Is(i+1, "by") || (s.Is(i+2, "by") && !afterSource[s.Word(i+1)]))
}

// timeTravelAt returns the time travel clause at token i, or nil.
func (s Statement) timeTravelAt(i int) *TimeTravel {
	unit := s.Word(i + 2)
	switch {
	case s.Is(i, "since", "version"):
		end := s.operandEnd(i + 2)
		return &TimeTravel{Unit: "SINCE", Value: s.Until(end).From(i + 2), Start: i, End: end}
	case unit != "VERSION" && unit != "TIMESTAMP":
	case s.Is(i, "as", "of"):
		end := s.operandEnd(i + 3)
		return &TimeTravel{Unit: unit, Value: s.Until(end).From(i + 3), Start: i, End: end}
	case s.Is(i, "at") && s.IsSymbol(i+1, "(") && s.IsSymbol(i+3, "=>"):
		if end := s.Closing(i + 1); end < len(s.Tokens) {
			return &TimeTravel{Unit: unit, Value: s.Until(end).From(i + 4), Start: i, End: end + 1}
		}
	}
	return nil
}

// operandEnd returns the index of the token after the operand at token i, such as -1, DATE '…', now() or $1::BIGINT.
func (s Statement) operandEnd(i int) int {
	if s.IsSymbol(i, "-") ||
		(s.Word(i) != "" && i+1 < len(s.Tokens) && (s.Tokens[i+1].Kind == Text || s.IsSymbol(i+1, "("))) {
		i++
	}
	i = s.Closing(i) + 1
	if s.IsSymbol(i, "::") {
		i += 2
	}
	return min(i, len(s.Tokens))
}

// WordSet returns the set of the words in a text.
func WordSet(words string) map[string]bool {
	set := map[string]bool{}
	for word := range strings.FieldsSeq(words) {
		set[word] = true
	}
	return set
}

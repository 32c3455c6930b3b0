package sql

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// The queries of DML statements are built from constant templates and typed parts, never from strings:
//
//	build("SELECT %s FROM %s WHERE %s", column("o", "id"), quotedName("order lines"), where)
//	SELECT "o"."id" FROM "order lines" WHERE (a OR b)
//
// Each part quotes or encloses itself, so it has the same meaning in every template.

// part is a piece of a generated query.
type part interface{ sql() snippet }

type (
	snippet    string // generated SQL
	quotedName string
	integer    int
)

func (s snippet) sql() snippet    { return s }
func (n quotedName) sql() snippet { return snippet(syntax.QuoteName(string(n))) }
func (n integer) sql() snippet    { return snippet(strconv.Itoa(int(n))) }
func (r Range) sql() snippet      { return snippet(r.String()) }
func (e Expression) sql() snippet { return "(" + e.Range.sql() + ")" }

// build replaces each %s in a constant template by a part.
func build(template snippet, parts ...part) snippet {
	texts := make([]any, len(parts))
	for i, p := range parts {
		texts[i] = p.sql()
	}
	return snippet(fmt.Sprintf(string(template), texts...))
}

func separated[P part](parts []P, separator snippet) snippet {
	texts := make([]string, len(parts))
	for i, p := range parts {
		texts[i] = string(p.sql())
	}
	return snippet(strings.Join(texts, string(separator)))
}

// column returns a column reference that is qualified with a table alias.
func column(alias, name string) snippet { return build("%s.%s", quotedName(alias), quotedName(name)) }

// HiddenPrefix starts the names of the columns and relations that generated queries add. Errors must not show them.
const HiddenPrefix = "tarn."

// outputName returns the name of a generated query's value i. No expression can refer to it by accident.
func outputName(i int) quotedName { return quotedName(HiddenPrefix + strconv.Itoa(i)) }

// selectList returns a select list with a first column and values.
func selectList(first snippet, values []Expression) snippet {
	list := []snippet{first}
	for i, value := range values {
		list = append(list, build("%s AS %s", value, outputName(i)))
	}
	return separated(list, ", ")
}

// optional builds a clause from a template, unless the part is empty.
func optional(template snippet, p interface {
	part
	IsEmpty() bool
}) snippet {
	if p.IsEmpty() {
		return ""
	}
	return build(template, p)
}

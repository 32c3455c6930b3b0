package duck

import (
	"crypto/rand"
	"strings"

	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// DuckDB cannot serialize a PIVOT that takes its columns from the data. So the check reads a copy that lists a column:
//
//	PIVOT sales ON year, country IN (FROM top) USING sum(total)
//	PIVOT sales ON (year) IN (marker), country IN (marker, (FROM top)) USING sum(total)
//
// The tree must have each marker as a pivot entry. Then no insertion has changed a string or a name, whatever Tarn's
// scanner took for one, and the tree has all parts of the original.

// parsePivots is like parse, for a query with such PIVOTs.
func (c *Conn) parsePivots(text string) ([]any, error) {
	marker := "m" + rand.Text()
	marked := withPivotEntries(text, marker)
	if marked == text {
		return nil, ErrOnlyReads
	}
	trees, err := c.parse(marked)
	if err != nil {
		return nil, ErrOnlyReads
	}

	found := 0
	eachObject(trees, func(node map[string]any) {
		entries := elements(node["entries"])
		if len(entries) > 0 && member(first(member(entries[0], "values")), "value") == marker {
			found++
		}
	})
	if found != strings.Count(marked, marker) {
		return nil, unsupported("this PIVOT must list its columns: ON … IN (…)")
	}
	return trees, nil
}

// withPivotEntries adds an entry to each pivot column that has no list of entries. It only inserts text, and does
// not print the tree, so that a mistake of the parser cannot hide anything from the check.
func withPivotEntries(text, entry string) string {
	insertions := map[int]string{} // by byte offset
	enclose := func(n syntax.Node, before, after string) {
		insertions[n.Pos().Start()] += before
		insertions[n.Pos().End()] = after + insertions[n.Pos().End()]
	}
	for column := range syntax.All[*syntax.PivotColumn](syntax.First(text).Tree()) {
		switch {
		case column.Query != nil:
			enclose(column.Query, entry+", (", ")")
		case len(column.Values) == 0:
			enclose(column.X, " (", ") IN ("+entry+") ")
		}
	}

	var b strings.Builder
	for i := range len(text) {
		b.WriteString(insertions[i])
		b.WriteByte(text[i])
	}
	return b.String() + insertions[len(text)]
}

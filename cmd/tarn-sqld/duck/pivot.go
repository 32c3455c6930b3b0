package duck

import (
	"crypto/rand"
	"slices"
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

// withPivotEntries adds an entry to each pivot column that has no list of entries. It only inserts text.
func withPivotEntries(text, entry string) string {
	s := syntax.First(text)
	insertions := map[int]string{} // by byte offset
	for i, t := range s.Tokens {
		if !t.Is("pivot") && !t.Is("pivot_wider") {
			continue
		}
		for _, column := range pivotColumns(s, i) {
			last := column[len(column)-1]
			open := column[max(len(column)-2, 0)]
			switch hasList := len(column) > 3 && s.Is(column[len(column)-3], "in") && s.IsSymbol(open, "("); {
			case hasList && s.From(open+1).IsQuery():
				insertions[s.Tokens[open].End()] += entry + ", ("
				insertions[s.Tokens[last].Start()] += ")"
			case !hasList:
				insertions[s.Tokens[column[0]].Start()] += " ("
				insertions[s.Tokens[last].End()] = ") IN (" + entry + ") " + insertions[s.Tokens[last].End()]
			}
		}
	}

	var b strings.Builder
	for i := range len(text) {
		b.WriteString(insertions[i])
		b.WriteByte(text[i])
	}
	return b.String() + insertions[len(text)]
}

// pivotColumns returns the items of the ON clause of the PIVOT at a token. Each has the indexes of its tokens outside
// brackets, including the brackets.
func pivotColumns(s syntax.Statement, pivot int) (columns [][]int) {
	depth := 0
	joins := 0 // that still need their ON or USING
	for i := pivot + 1; i < len(s.Tokens); i++ {
		nesting := s.Tokens[i].Nesting()
		depth += nesting
		word := s.Word(i)
		if s.IsSymbol(i-1, ".") {
			word = ""
		}

		switch {
		case depth > max(nesting, 0):
		case joins > 0 && (word == "ON" || word == "USING"):
			joins--
		case depth < 0 || slices.Contains(afterPivotColumns, word):
			return slices.DeleteFunc(columns, func(c []int) bool { return len(c) == 0 })
		case columns == nil && (word == "NATURAL" || word == "CROSS" || word == "POSITIONAL"):
			joins--
		case columns == nil && word == "JOIN":
			joins++
		case (columns == nil && word == "ON") || (columns != nil && s.IsSymbol(i, ",")):
			columns = append(columns, nil)
		case columns != nil:
			columns[len(columns)-1] = append(columns[len(columns)-1], i)
		}
	}
	return slices.DeleteFunc(columns, func(c []int) bool { return len(c) == 0 })
}

var afterPivotColumns = []string{
	"USING", "GROUP", "ORDER", "LIMIT", "OFFSET", "FETCH", "UNION", "EXCEPT", "INTERSECT", "WHERE", "SELECT",
}

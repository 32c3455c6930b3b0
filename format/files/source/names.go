package source

import (
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/tarnlake/tarn/api/ident"
	"github.com/tarnlake/tarn/format/files/source/dialect"
	"github.com/tarnlake/tarn/internal/schema"
)

// columnNames returns a CSV file's column names: from its header, or else column1, column2 and so on. Invalid or
// duplicate names are changed, and Source.Explain reports each change.
func (s *Source) columnNames(first []csvField, d dialect.Dialect, table *schema.Schema) []string {
	if d.RowNames {
		first = slices.Insert(slices.Clone(first), 0, csvField{Text: []byte("row")})
	}
	names := make([]string, d.Columns())
	for i := range names {
		if d.Header && i < len(first) {
			names[i] = strings.TrimSpace(string(first[i].Text))
		} else {
			names[i] = fmt.Sprintf("column%d", i+1)
		}
	}
	return s.mendNames(names, table)
}

// mendNames names unnamed columns, and numbers names that differ only in case. Names that are in table, which may be
// nil, are kept: a file with V,v creates the columns V and v_2, and a file with v,V matches them. It modifies and
// returns names.
func (s *Source) mendNames(names []string, table *schema.Schema) []string {
	seen := map[string]bool{}
	for _, i := range exactFirst(names, table) {
		name := names[i]
		mended := inCaseOf(table, mendName(name, i))
		for n := 2; seen[ident.Fold(mended)]; n++ {
			mended = fmt.Sprintf("%s_%d", mendName(name, i), n)
		}
		if !strings.EqualFold(mended, name) {
			s.found(mended, foundName, fmt.Sprintf("the file calls it %s", quoted([]byte(name))))
		}
		names[i] = mended
		seen[ident.Fold(mended)] = true
	}
	return names
}

// inCaseOf returns the table's spelling of a name whose letters beyond ASCII have another case. table may be nil.
func inCaseOf(table *schema.Schema, name string) string {
	if table == nil || len(name) == utf8.RuneCountInString(name) || table.Index(name) >= 0 {
		return name
	}
	for _, f := range table.Fields {
		if strings.EqualFold(f.Name, name) {
			return f.Name
		}
	}
	return name
}

// exactFirst returns the indexes of names, starting with the names that exactly match a table column.
func exactFirst(names []string, table *schema.Schema) []int {
	known := map[string]bool{}
	if table != nil {
		for _, f := range table.Fields {
			known[f.Name] = true
		}
	}

	var exact, others []int
	for i, name := range names {
		if known[name] {
			delete(known, name) // a duplicate is numbered, too
			exact = append(exact, i)
		} else {
			others = append(others, i)
		}
	}
	return append(exact, others...)
}

// foundName marks the entry in Source.Explain that reports a renamed column.
const foundName = "name"

func mendName(name string, i int) string {
	name = strings.ReplaceAll(name, "\x00", `\u0000`)
	if name == "" {
		return fmt.Sprintf("column%d", i+1)
	}
	if len(name) > schema.MaxNameBytes {
		const numberBytes = 10 // room for the suffix of a duplicate
		name = strings.ToValidUTF8(name[:schema.MaxNameBytes-numberBytes], "")
	}
	return name
}

// fieldNamed returns the index of the table column for a name in the file, or -1. In a table with V and v_2, created
// from a file with V and v, the name v maps to v_2.
func fieldNamed(table *schema.Schema, name string) int {
	i := table.Index(name)
	if i < 0 || table.Fields[i].Name == name {
		return i
	}
	if second := table.Index(name + "_2"); second >= 0 && table.Fields[second].Name == name+"_2" {
		return second
	}
	return i
}

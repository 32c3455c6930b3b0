package dialect

import (
	"bytes"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

const lookRows = 200 // rows that are compared with the first row

// columnLooks returns each column's value class, such as number or time: the class shared by at least 90% of its
// values, or else words. Rows with a different field count are ignored.
func (n *dialectSniffer) columnLooks(rows []Row, width int) []Look {
	seen := make([][looks]int, width)
	for _, r := range rows[:min(len(rows), lookRows)] {
		if !r.fitsWidth(width) {
			continue
		}
		for i, f := range r.Fields[:width] {
			seen[i][n.opts.Look(f.Text)]++
		}
	}
	out := make([]Look, width)
	for i, times := range seen {
		all := 0
		for _, t := range times[Word:] {
			all += t
		}
		for l := Word; l < looks; l++ {
			if all > 0 && 10*times[l] >= 9*all {
				out[i] = l
			}
		}
		if all > 0 && out[i] == Nothing {
			out[i] = Word
		}
	}
	return out
}

// headerVerdict is the decision whether a CSV file's first row is a header, with the reason.
type headerVerdict struct {
	header    bool
	isCertain bool // a column's values look different from its first cell, or the name is a column of the table
	why       string
}

// detectHeader decides whether the first row is a header by comparing it with the rows below. A word or a date above
// numbers is a column name; a number above numbers or text is a value. Empty fields are neither.
func (n *dialectSniffer) detectHeader(rows []Row, width int) headerVerdict {
	if len(rows) == 0 {
		return headerVerdict{why: "no rows"}
	}
	first := rows[0].Fields
	if known := n.knownName(first); known != "" {
		return headerVerdict{header: true, isCertain: true, why: fmt.Sprintf("column %q is in the table", known)}
	}

	below := n.columnLooks(rows[1:], width)
	names := 0
	values := 0
	var name, value string
	for i, f := range first[:min(len(first), width)] {
		l := n.opts.Look(f.Text)
		standsOut := below[i] > Word && (l == Word || l == Time) && !alike(l, below[i])
		switch {
		case l == Nothing || (l == Word && below[i] <= Word):
		case standsOut && !recurs(rows[1:], i, f.Text):
			names++
			name = fmt.Sprintf("%s is above a column of %ss", quoted(f.Text), lookNames[below[i]])
		default:
			values++
			value = fmt.Sprintf("the first row has the %s %s", lookNames[l], quoted(f.Text))
		}
	}

	switch {
	case names > 0 && names >= values:
		return headerVerdict{header: true, isCertain: true, why: name}
	case values > 1 && n.areYears(rows, width):
		why := "the numbers of the first row are years, and those below are not"
		return headerVerdict{header: true, isCertain: true, why: why}
	case values > 0:
		return headerVerdict{why: value}
	}
	if i := firstUnnamed(first, below); i > 0 {
		return headerVerdict{why: fmt.Sprintf("cell %d of the first row is empty", i+1)}
	}
	return headerVerdict{header: true, why: ByLook}
}

// recurs reports whether a first-row cell occurs again in its column, which makes it a value, such as "unknown" among
// numbers, and not a column name.
func recurs(rows []Row, column int, text []byte) bool {
	return slices.ContainsFunc(rows, func(r Row) bool {
		return column < len(r.Fields) && bytes.Equal(r.Fields[column].Text, text)
	})
}

// ByLook is the reason (Finding.Why) reported when a CSV header was assumed only because the first row has no number,
// date or empty cell. The guess may be wrong if all rows are text.
const ByLook = "all cells of the first row look like names"

// knownName returns a first-row cell that names a target table column, provided that at least half of the cells do.
func (n *dialectSniffer) knownName(first []Field) string {
	if n.opts.Known == nil {
		return ""
	}
	known := ""
	hits := 0
	filled := 0
	for _, f := range first {
		name := strings.TrimSpace(string(f.Text))
		if name != "" {
			filled++
		}
		if n.opts.Known(name) {
			hits++
			known = name
		}
	}
	if 2*hits < filled {
		return ""
	}
	return known
}

// areYears reports whether the first row's numbers are years that head numeric columns, as in country,2019,2020.
func (n *dialectSniffer) areYears(rows []Row, width int) bool {
	last := 0
	for i, f := range rows[0].Fields[:min(len(rows[0].Fields), width)] {
		if n.opts.Look(f.Text) <= Word {
			continue
		}
		year, ok := parseYear(f.Text)
		isConsecutive := last == 0 || year == last+1 || year == last-1
		if !ok || !isConsecutive || len(rows) < 2 {
			return false
		}
		last = year
		for _, r := range rows[1:min(len(rows), lookRows)] {
			if i < len(r.Fields) {
				if _, ok := parseYear(r.Fields[i].Text); ok {
					return false
				}
			}
		}
	}
	return last != 0
}

func parseYear(text []byte) (int, bool) {
	n, err := strconv.Atoi(string(text))
	return n, err == nil && n >= 1800 && n <= 2200
}

// firstUnnamed looks for evidence that the first row is not a header: it returns the index of an empty cell that
// follows a non-empty cell and is above a column with values, or 0. Leading empty cells do not count, because row
// numbers often have no name.
func firstUnnamed(first []Field, below []Look) int {
	named := false
	for i, f := range first[:min(len(first), len(below))] {
		if len(f.Text) > 0 {
			named = true
		} else if named && below[i] != Nothing {
			return i
		}
	}
	return 0
}

// Package lint checks the repository itself, in its tests: the import order, doc comments, the width of lines, and
// what the documentation refers to.
package lint

import (
	"strings"
	"unicode/utf8"
)

const (
	maxColumns = 120
	tabColumns = 4
)

// LongLines returns the numbers of the lines that exceed 120 columns. The first line is 1.
func LongLines(source string) (numbers []int) {
	for i, line := range strings.Split(source, "\n") {
		columns := utf8.RuneCountInString(line) + (tabColumns-1)*strings.Count(line, "\t")
		if columns > maxColumns {
			numbers = append(numbers, i+1)
		}
	}
	return numbers
}

// IsGenerated reports whether a Go file starts with the comment of "go help generate".
func IsGenerated(source string) bool { return strings.HasPrefix(source, "// Code generated ") }

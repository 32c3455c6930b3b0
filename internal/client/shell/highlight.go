package shell

import (
	"slices"
	"strings"

	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// ANSI colors for syntax highlighting.
const (
	keywordColor = "\x1b[34m"
	textColor    = "\x1b[32m"
	commentColor = "\x1b[2m"
	noColor      = "\x1b[0m"
)

// highlight adds colors to keywords, string literals and comments, and changes nothing else.
func highlight(input string) string {
	var b strings.Builder
	from := 0
	for _, s := range syntax.Split(input) {
		for _, t := range s.Tokens {
			between(&b, input[from:t.Start()])
			b.WriteString(colored(t.Text, colorOf(t)))
			from = t.End()
		}
	}
	between(&b, input[from:])
	return b.String()
}

// between writes the text between two SQL tokens (spaces, semicolons and comments), with comments highlighted.
func between(b *strings.Builder, s string) {
	comment := strings.IndexAny(s, "-/")
	if comment < 0 {
		comment = len(s)
	}
	b.WriteString(s[:comment])
	b.WriteString(colored(s[comment:], commentColor))
}

func colorOf(t syntax.Token) string {
	switch {
	case t.Kind == syntax.Text:
		return textColor
	case t.Kind == syntax.Word && (isOneOf(t, clauseWords) || slices.Contains(statementWords, strings.ToUpper(t.Text))):
		return keywordColor
	}
	return ""
}

// colored wraps each line of s in an ANSI color separately, because the editor draws lines one by one.
func colored(s, color string) string {
	if color == "" || s == "" {
		return s
	}
	return color + strings.ReplaceAll(s, "\n", noColor+"\n"+color) + noColor
}

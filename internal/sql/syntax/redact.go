package syntax

import "strings"

// Redact returns a text with ? in place of each literal, and without comments:
//
//	SELECT * FROM t WHERE name = 'Ada' LIMIT 10 -- by Bob
//	SELECT * FROM t WHERE name = ? LIMIT ?
//
// A secret need not be a literal. So SET ends at its value, and other statements that are neither queries nor changes of rows end
// after the words SECRET, PASSWORD and IDENTIFIED. The text may be invalid or truncated.
func Redact(text string) string {
	var out strings.Builder
	var first Token
	end := 0
	for t := range Scan(text) {
		if out.Len() == 0 {
			first = t
		} else if t.from > end {
			out.WriteByte(' ')
		}
		end = t.to

		switch t.Kind {
		case Text, Hex, Bits, Number:
			out.WriteByte('?')
		default:
			out.WriteString(text[t.from:t.to])
		}
		if t.IsSymbol(";") || precedesSecret(first, t) {
			if !t.IsSymbol(";") || strings.Trim(text[end:], "; \t\r\n") != "" {
				out.WriteString(" ?")
			}
			break
		}
	}
	return out.String()
}

var rowVerbs = WordSet("SELECT WITH FROM INSERT UPDATE DELETE MERGE")

// precedesSecret reports whether a secret may follow t, in a statement that starts with first.
func precedesSecret(first, t Token) bool {
	if first.Is("set") {
		return t.IsSymbol("=") || t.Is("to")
	}
	return (t.Is("secret") || t.Is("password") || t.Is("identified")) && !rowVerbs[strings.ToUpper(first.Text)]
}

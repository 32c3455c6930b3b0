package syntax

import "strings"

// Statement is the token sequence of one SQL statement.
type Statement struct {
	Tokens []Token
	text   string
}

// Split returns the statements in text, without the semicolons between them and without empty ones.
func Split(text string) []Statement {
	var all []Statement
	s := Statement{text: text}
	for t := range Scan(text) {
		if !t.IsSymbol(";") {
			s.Tokens = append(s.Tokens, t)
			continue
		}
		all = appendStatement(all, s)
		s = Statement{text: text}
	}
	return appendStatement(all, s)
}

// Join returns the statement that consists of tokens, which Scan has found in text.
func Join(text string, tokens []Token) Statement { return Statement{Tokens: tokens, text: text} }

// First returns the first statement in text. It has no tokens if there is none.
func First(text string) Statement {
	if all := Split(text); len(all) > 0 {
		return all[0]
	}
	return Statement{}
}

// IsComplete reports whether text ends with a semicolon, apart from spaces and comments, or has no statement.
// Otherwise more lines may belong to its last statement, quoted text or comment.
func IsComplete(text string) bool {
	const next = "\nSELECT" // would begin another statement
	all := Split(text + next)
	return len(all) > 0 && all[len(all)-1].Start() > len(text)
}

func appendStatement(all []Statement, s Statement) []Statement {
	if len(s.Tokens) == 0 {
		return all
	}
	return append(all, s)
}

// String returns the statement as it was written, but with $n for each ?.
func (s Statement) String() string {
	var b strings.Builder
	for i, t := range s.Tokens {
		if i > 0 {
			b.WriteString(s.gap(s.Tokens[i-1], t))
		}
		b.WriteString(t.Text)
	}
	return b.String()
}

// gap returns the text between two tokens. It separates a numbered ? from a word, because LIMIT$1 is one name.
func (s Statement) gap(before, after Token) string {
	isNumbered := s.text[before.from] == '?' || s.text[after.from] == '?'
	if before.to == after.from && isNumbered && wouldMerge(before.Text, after.Text) {
		return " "
	}
	return s.text[before.to:after.from]
}

// IsEmpty reports whether the statement has no tokens.
func (s Statement) IsEmpty() bool { return len(s.Tokens) == 0 }

// Len returns the number of tokens, to which the memory of the statement and of its tree is proportional.
func (s Statement) Len() int { return len(s.Tokens) }

// Source returns the text given to Split, which the statement keeps in memory.
func (s Statement) Source() string { return s.text }

// Start returns the byte offset of the first token in the text given to Split.
func (s Statement) Start() int { return s.Tokens[0].from }

// From returns the statement that begins with token i, such as the query in DECLARE … FOR SELECT ….
func (s Statement) From(i int) Statement { return Statement{Tokens: s.Tokens[i:], text: s.text} }

// Until returns the statement up to, but not including, token i.
func (s Statement) Until(i int) Statement { return Statement{Tokens: s.Tokens[:i], text: s.text} }

// Is reports whether the tokens from index i are the given keywords, ignoring case.
func (s Statement) Is(i int, words ...string) bool {
	if i < 0 || i+len(words) > len(s.Tokens) {
		return false
	}
	for n, word := range words {
		if !s.Tokens[i+n].Is(word) {
			return false
		}
	}
	return true
}

// isSymbol reports whether token i exists and is the given operator or punctuation mark.
func (s Statement) isSymbol(i int, text string) bool {
	return i >= 0 && i < len(s.Tokens) && s.Tokens[i].IsSymbol(text)
}

// word returns token i as a word in upper case, or "".
func (s Statement) word(i int) string {
	if i < len(s.Tokens) && s.Tokens[i].Kind == Word {
		return strings.ToUpper(s.Tokens[i].Text)
	}
	return ""
}

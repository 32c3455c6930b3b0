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

// String returns the statement with the current text of its tokens. It separates words that would otherwise merge, as
// in id=ANY(x) after =ANY is replaced by IN.
func (s Statement) String() string {
	var b strings.Builder
	last := byte(0)
	for i, t := range s.Tokens {
		if i > 0 {
			between := s.text[s.Tokens[i-1].to:t.from]
			if between == "" && t.Text != "" && isWordByte(last) && isWordByte(t.Text[0]) &&
				!(isWordByte(s.text[t.from-1]) && isWordByte(s.text[t.from])) {
				between = " "
			}
			b.WriteString(between)
			last = lastByte(between, last)
		}
		b.WriteString(t.Text)
		last = lastByte(t.Text, last)
	}
	return b.String()
}

// lastByte returns the last byte of text, or the fallback before if text is empty.
func lastByte(text string, before byte) byte {
	if text == "" {
		return before
	}
	return text[len(text)-1]
}

// Source returns the text given to Split, which the statement keeps in memory.
func (s Statement) Source() string { return s.text }

// Start returns the byte offset of the first token in the text given to Split.
func (s Statement) Start() int { return s.Tokens[0].from }

// From returns the statement that begins with token i, such as the query in DECLARE … FOR SELECT ….
func (s Statement) From(i int) Statement { return Statement{Tokens: s.Tokens[i:], text: s.text} }

// Until returns the statement up to, but not including, token i.
func (s Statement) Until(i int) Statement { return Statement{Tokens: s.Tokens[:i], text: s.text} }

// Replace replaces the statement's n tokens from index i by text, in place.
func (s Statement) Replace(i, n int, text string) {
	for k := range n {
		s.Tokens[i+k].Kind = Symbol
		s.Tokens[i+k].Text = ""
	}
	s.Tokens[i].Text = text
}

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

// IsSymbol reports whether token i exists and is the given operator or punctuation mark.
func (s Statement) IsSymbol(i int, text string) bool {
	return i >= 0 && i < len(s.Tokens) && s.Tokens[i].IsSymbol(text)
}

// AccessMode returns READ ONLY or READ WRITE if the statement has these words, as BEGIN and SET TRANSACTION may, or "".
func (s Statement) AccessMode() string {
	for i := range s.Tokens {
		if s.Is(i, "read", "only") || s.Is(i, "read", "write") {
			return "READ " + s.Word(i+1)
		}
	}
	return ""
}

// Word returns token i as a word in upper case, or "".
func (s Statement) Word(i int) string {
	if i < len(s.Tokens) && s.Tokens[i].Kind == Word {
		return strings.ToUpper(s.Tokens[i].Text)
	}
	return ""
}

package syntax

import (
	"slices"
	"strings"

	"github.com/tarnlake/tarn/api/ident"
)

// The functions in this file need only the scanner. They serve texts that are not parsed yet, or that only DuckDB
// parses, such as its macros.

// Measure returns the number of tokens in a text, and the greatest depth of its brackets. It needs no memory, so a
// server can call it before it admits a statement.
func Measure(text string) (tokens, maxDepth int) {
	depth := 0
	for t := range Scan(text) {
		tokens++
		depth = max(0, depth+t.Nesting())
		maxDepth = max(maxDepth, depth)
	}
	return tokens, maxDepth
}

// Constants returns a *Literal for each string in a text and a *Param for each parameter, in their order.
func Constants(text string) (constants []Expr) {
	for t := range Scan(text) {
		span := Span{source: &text, start: int32(t.from), end: int32(t.to)}
		switch t.Kind {
		case Text:
			constants = append(constants, &Literal{Span: span, Kind: StringLiteral, Value: t.Value()})
		case Parameter:
			constants = append(constants, &Param{Span: span, Index: t.Index()})
		}
	}
	return constants
}

// Identifiers returns the words and quoted names of a text in order, folded by PostgreSQL's rules. It includes
// keywords, and needs no grammar, so it also finds the names in the body of a macro.
func Identifiers(text string) (names []string) {
	for t := range Scan(text) {
		if name := t.Name(); name != "" {
			names = append(names, name)
		}
	}
	return names
}

// CalledNames returns the names before parentheses, in lower case: all functions that a text calls, and some keywords.
func CalledNames(text string) (names []string) {
	var last Token
	for t := range Scan(text) {
		if t.IsSymbol("(") && last.Name() != "" {
			names = append(names, ident.Fold(last.Name()))
		}
		last = t
	}
	return names
}

// DefinedName returns the unqualified name in CREATE … VIEW name or CREATE … MACRO name, or "".
func DefinedName(definition string) (name string, isMacro bool) {
	var last Token
	for t := range Scan(definition) {
		if last.Is("view") || last.Is("macro") {
			return t.Value(), last.Is("macro")
		}
		last = t
	}
	return "", false
}

// WithoutExplain returns all of a text after its optional EXPLAIN prefix, including any further statements. It rejects
// the same options as Statement.Explain.
func WithoutExplain(text string) (string, error) {
	s := First(text)
	prefix, err := s.Explain()
	if err != nil || prefix.End == 0 {
		return text, err
	}
	return text[s.Tokens[prefix.End-1].to:], nil
}

var objectModifiers = WordSet("OR REPLACE UNIQUE UNLOGGED LOCAL GLOBAL TEMP TEMPORARY")

// CommandName returns the name of a write in command tags and errors, such as DELETE or CREATE TABLE.
func (s Statement) CommandName() string {
	switch verb := s.Verb(); verb {
	case "TRUNCATE", "RESTORE", "UNDROP", "OPTIMIZE":
		return verb + " TABLE"
	case "CREATE", "ALTER", "DROP":
		return strings.TrimSpace(verb + " " + s.objectKind())
	case "REFRESH":
		return "REFRESH MATERIALIZED VIEW"
	case "EXECUTE":
		return "EXECUTE TASK"
	case "SET":
		return "SET CONSTRAINTS"
	default:
		return verb
	}
}

func (s Statement) objectKind() string {
	i := 1
	for objectModifiers[s.word(i)] {
		i++
	}
	switch s.word(i) {
	case "DEFAULT":
		return "DEFAULT PRIVILEGES"
	case "COPY":
		return "COPY JOB"
	case "MATERIALIZED":
		return "MATERIALIZED VIEW"
	}
	return s.word(i)
}

// StartsWith reports whether the statement begins with the given keywords.
func (s Statement) StartsWith(keywords ...string) bool { return s.Is(0, keywords...) }

// FindKeyword returns the byte offset of the first word that is one of the given keywords. It is for text that may
// have no tree, because it is truncated or mistyped.
func (s Statement) FindKeyword(keywords ...string) (offset int, found bool) {
	for _, t := range s.Tokens {
		if slices.ContainsFunc(keywords, t.Is) {
			return t.Start(), true
		}
	}
	return 0, false
}

// CutKeywords returns a text without the given keywords at its end, if they follow at least one other token.
func CutKeywords(text string, keywords ...string) (before string, found bool) {
	s := First(text)
	first := s.Len() - len(keywords)
	if first < 1 || !s.Is(first, keywords...) {
		return text, false
	}
	return text[:s.Tokens[first].Start()], true
}

// CutQuotedName returns the quoted identifier with which a text begins, and the text after it.
func CutQuotedName(text string) (name, after string, found bool) {
	s := First(text)
	if s.IsEmpty() || s.Tokens[0].Kind != Quoted || s.Tokens[0].IsUnterminated() {
		return "", text, false
	}
	return s.Tokens[0].Value(), text[s.Tokens[0].End():], true
}

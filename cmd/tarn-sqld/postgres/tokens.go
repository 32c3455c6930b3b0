package postgres

import (
	"slices"

	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// find returns the index of the first token outside of brackets and CASE expressions that is one of the given keywords
// or symbols, or len(st.Tokens).
func find(st syntax.Statement, words ...string) int {
	depth := 0
	for i, t := range st.Tokens {
		isOperator := st.Is(i-1, "distinct", "from")
		if depth == 0 && !isOperator && !st.IsSymbol(i-1, ".") &&
			(slices.ContainsFunc(words, t.Is) || slices.ContainsFunc(words, t.IsSymbol)) {
			return i
		}
		switch {
		case t.Is("case"):
			depth++
		case t.Is("end"):
			depth--
		default:
			depth += t.Nesting()
		}
	}
	return len(st.Tokens)
}

// cut splits st before the token that find returns.
func cut(st syntax.Statement, words ...string) (before, rest syntax.Statement) {
	i := find(st, words...)
	return st.Until(i), st.From(i)
}

// skip returns st without its first n tokens, if it has that many.
func skip(st syntax.Statement, n int) syntax.Statement { return st.From(min(n, len(st.Tokens))) }

// items splits a comma-separated list.
func items(list syntax.Statement) (all []syntax.Statement) {
	for len(list.Tokens) > 0 {
		item, rest := cut(list, ",")
		all = append(all, item)
		list = skip(rest, 1)
	}
	return all
}

// inside returns the tokens between the bracket at index i and its closing bracket.
func inside(st syntax.Statement, i int) syntax.Statement { return skip(st.Until(st.Closing(i)), i+1) }

// opening returns the index of the innermost bracket that is open before token i, or -1.
func opening(st syntax.Statement, i int) int {
	for depth := 0; i > 0; {
		i--
		depth += st.Tokens[i].Nesting()
		if depth > 0 {
			return i
		}
	}
	return -1
}

// unexpected returns the error for the first token of st, which no supported syntax explains.
func unexpected(command string, st syntax.Statement) *codedError {
	if len(st.Tokens) == 0 {
		return errorf(syntaxError, "%s is incomplete", command)
	}
	return errorf(featureNotSupported, "%s … %.60s is not supported", command, st)
}

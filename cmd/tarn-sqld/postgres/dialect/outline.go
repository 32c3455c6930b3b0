package dialect

import (
	"slices"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// span is the token range [start, end).
type span struct{ start, end int }

func (s span) len() int { return s.end - s.start }

// outline locates the brackets and operands of a statement, in linear time.
//
// A term is a literal, name, call, CASE or bracket, with its casts, subscripts and fields. A chain is a run of terms
// whose operators bind more tightly than LIKE and comparisons:
//
//	WHERE t.a[1]::text || f(b) ~ 'x' AND …
//	      └─── term ──┘
//	      └──────── chain ─────────┘
type outline struct {
	syntax.Statement
	closing map[int]int // index of the closing bracket or END, by opening token
	parent  []int       // index of the enclosing bracket or CASE, or -1
	term    []int       // start of the term up to and including each token, or -1
	chain   []int       // start of the chain up to and including each token, or -1
	termEnd []int       // end of the term that starts at each token, or 0

	isTarget map[int]bool // the token starts an assignment after SET
}

func newOutline(st syntax.Statement) outline {
	n := len(st.Tokens)
	o := outline{Statement: st, closing: map[int]int{}, parent: make([]int, n), termEnd: make([]int, n+1)}
	o.term = slices.Repeat([]int{-1}, n)
	o.chain = slices.Clone(o.term)
	o.matchBrackets()
	o.findTargets()

	continues := make([]bool, n)
	for i := range n {
		if continues[i] {
			continue
		}
		chain := o.chainBefore(i)
		for from, end := i, o.primaryEnd(i); end > from; end = o.postfixEnd(from) {
			for ; from < end; from = max(from, o.closing[from]) + 1 {
				continues[from] = true
				continues[o.closing[from]] = true
			}
			o.term[end-1] = i
			o.chain[end-1] = chain
			o.termEnd[i] = end
		}
	}
	return o
}

func (o *outline) matchBrackets() {
	open := -1
	for i, t := range o.Tokens {
		o.parent[i] = open
		switch word := o.keyword(i); {
		case t.Nesting() > 0 || word == "case":
			open = i
		case open >= 0 && (t.Nesting() < 0 || (word == "end" && o.Is(open, "case"))):
			o.closing[open] = i
			open = o.parent[open]
			o.parent[i] = open
		}
	}
}

func (o *outline) findTargets() {
	o.isTarget = map[int]bool{}
	inSet := map[int]bool{} // by enclosing bracket
	for i, open := range o.parent {
		if o.isOneOf(i, "set", "from", "where", "returning", "when") && !o.Is(i-1, "distinct") {
			inSet[open] = o.Is(i, "set")
		}
		if inSet[open] && o.isOneOf(i, "set", ",") {
			o.isTarget[i+1] = true
		}
	}
}

// spelling returns token i in lower case if it is a word or a symbol, and otherwise "".
func (o *outline) spelling(i int) string {
	if o.isKind(i, syntax.Word) || o.isKind(i, syntax.Symbol) {
		return strings.ToLower(o.Tokens[i].Text)
	}
	return ""
}

// keyword is like spelling, but returns "" for a field or an alias.
func (o *outline) keyword(i int) string {
	if o.IsSymbol(i-1, ".") || (o.Is(i-1, "as") && (o.Is(i, "case") || o.Is(i, "end"))) {
		return ""
	}
	return o.spelling(i)
}

func (o *outline) isOneOf(i int, spellings ...string) bool {
	return slices.Contains(spellings, o.keyword(i))
}

func (o *outline) isKind(i int, kind syntax.Kind) bool {
	return i >= 0 && i < len(o.Tokens) && o.Tokens[i].Kind == kind
}

func (o *outline) isName(i int) bool { return o.isKind(i, syntax.Word) || o.isKind(i, syntax.Quoted) }

// after returns the index after the bracket that opens at token i, or i if there is none.
func (o *outline) after(i int) int {
	if end, ok := o.closing[i]; ok {
		return end + 1
	}
	return i
}

// keywords never start a term.
var keywords = strings.Fields(`
	and as asc asymmetric between both by check default desc distinct else end escape except fetch for from group having
	ilike in intersect into is isnull join lateral leading like limit not notnull offset on or order placing returning
	select set similar symmetric then to trailing union using values when where window with`)

// primaryEnd returns the end of the literal, name, CASE or bracket at token i, or i if there is none.
func (o *outline) primaryEnd(i int) int {
	switch end := o.typeEnd(i); {
	case o.after(i) > i || o.isKind(i, syntax.Symbol):
		return o.after(i)
	case o.isOneOf(i, keywords...) || o.isAtTimeZone(i) || o.isAtTimeZone(i-1) || o.isAtTimeZone(i-2) ||
		(o.Is(i, "all") && !o.IsSymbol(i+1, "(")):
		return i
	case o.Is(i, "interval") && o.isKind(end, syntax.Text):
		return o.fieldsEnd(end + 1)
	case o.isKind(i, syntax.Word) && o.isKind(end, syntax.Text):
		return end + 1
	}
	return i + 1
}

// postfixEnd returns the end of the argument list, subscript, field or cast at token i, or i if there is none.
func (o *outline) postfixEnd(i int) int {
	switch {
	case o.IsSymbol(i, "[") || (o.IsSymbol(i, "(") && o.isName(i-1)):
		return o.after(i)
	case o.IsSymbol(i, "::") && o.isName(i+1):
		return o.typeEnd(i + 1)
	case (o.IsSymbol(i, ".") || o.Is(i, "collate") || o.Is(i, "over")) && o.isName(i+1):
		return i + 2
	case o.isOneOf(i, "filter", "over") && o.IsSymbol(i+1, "("):
		return o.after(i + 1)
	case o.Is(i, "within", "group"):
		return o.after(i + 2)
	}
	return i
}

// typeEnd returns the end of the type name at token i.
func (o *outline) typeEnd(i int) int {
	end := i + 1
	if o.Is(i, "double", "precision") || o.Is(end, "varying") {
		end++
	}
	if o.Is(i, "interval") {
		end = o.fieldsEnd(end)
	}
	if o.IsSymbol(end, "(") {
		end = o.after(end)
	}
	if o.Is(end, "with", "time", "zone") || o.Is(end, "without", "time", "zone") {
		end += 3
	}
	for o.IsSymbol(end, "[") && o.after(end) > end {
		end = o.after(end)
	}
	return end
}

// fieldsEnd skips the fields of an interval, such as DAY TO SECOND.
func (o *outline) fieldsEnd(i int) int {
	for o.isOneOf(i, "year", "month", "day", "hour", "minute", "second") ||
		(o.Is(i, "to") && o.isOneOf(i-1, "year", "day", "hour", "minute")) {
		i++
	}
	return i
}

func (o *outline) isAtTimeZone(i int) bool { return o.Is(i, "at", "time", "zone") }

// isTight reports whether token i is an operator that continues a chain.
func (o *outline) isTight(i int) bool {
	return (o.isKind(i, syntax.Symbol) && strings.ContainsAny(o.Tokens[i].Text, "+-*/%^&|~@")) || o.isPathOperator(i) ||
		o.isPathOperator(i-1)
}

// chainBefore returns the start of the chain to which a term at token i belongs.
func (o *outline) chainBefore(i int) int {
	if o.isTight(i) {
		return i
	}
	if o.isAtTimeZone(i - 3) {
		i -= 3
		return max(o.chainUpTo(i).start, 0)
	}
	for o.isTight(i - 1) {
		i--
		if left := o.chainUpTo(i); left.len() > 0 {
			return left.start
		}
	}
	return i
}

// termUpTo returns the term that ends before token i. It is empty if there is none.
func (o *outline) termUpTo(i int) span { return upTo(o.term, i) }

// chainUpTo returns the chain that ends before token i. It is empty if there is none.
func (o *outline) chainUpTo(i int) span { return upTo(o.chain, i) }

func upTo(starts []int, i int) span {
	if i <= 0 || starts[i-1] < 0 {
		return span{i, i}
	}
	return span{starts[i-1], i}
}

// termFrom returns the term that starts at token i. It is empty if there is none.
func (o *outline) termFrom(i int) span {
	return span{i, max(i, o.termEnd[min(i, len(o.Tokens))])}
}

// chainFrom returns the chain that starts at token i, up to the next operator that matches a pattern.
func (o *outline) chainFrom(i int) span {
	end := o.termFrom(i).end
	for o.isTight(end) && !strings.Contains(o.spelling(end), "~") {
		end = o.termFrom(end + 1).end
	}
	return span{i, end}
}

// split returns the parts of s between the separators that are outside brackets.
func (o *outline) split(s span, separators ...string) (parts []span) {
	for i := s.start; i < s.end; i = max(i+1, o.after(i)) {
		if o.isOneOf(i, separators...) && !o.Is(i-1, "distinct", "from") {
			parts = append(parts, span{s.start, i})
			s.start = i + 1
		}
	}
	return append(parts, s)
}

// inside returns the content of the bracket at token i.
func (o *outline) inside(i int) span { return span{i + 1, max(i+1, o.after(i)-1)} }

// isCall reports whether token i is an unqualified function name before its arguments.
func (o *outline) isCall(i int) bool {
	return o.isKind(i, syntax.Word) && o.IsSymbol(i+1, "(") && o.termEnd[i] > i+1 &&
		!o.isOneOf(i-1, "into", "table", "view", "exists", "copy", "as", "with")
}

// bare returns s without enclosing parentheses.
func (o *outline) bare(s span) span {
	for o.IsSymbol(s.start, "(") && o.after(s.start) == s.end {
		s = o.inside(s.start)
	}
	return s
}

// text returns the value of s if it is a string literal.
func (o *outline) text(s span) (value string, ok bool) {
	s = o.bare(s)
	if s.len() != 1 || !o.isKind(s.start, syntax.Text) {
		return "", false
	}
	return o.Tokens[s.start].Value(), true
}

// parameter returns the value of s if it is a bound parameter, or nil.
func (o *outline) parameter(s span, bound wire.Parameters) arrow.Array {
	if s.len() != 1 || !o.isKind(s.start, syntax.Parameter) {
		return nil
	}
	if n := o.Tokens[s.start].Index(); n > 0 && n <= len(bound) {
		return bound[n-1]
	}
	return nil
}

// isQuery reports whether a query starts at token i.
func (o *outline) isQuery(i int) bool {
	return o.isOneOf(i, "select", "with", "values", "table", "from")
}

// isQuantifier reports whether ANY(…), SOME(…) or ALL(…) over an array starts at token i.
func (o *outline) isQuantifier(i int) bool {
	return o.isOneOf(i, "any", "some", "all") && o.isCall(i) && !o.isQuery(o.bare(o.inside(i+1)).start)
}

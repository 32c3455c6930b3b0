package pushdown

import (
	"slices"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/internal/sql"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// span is the token range [start, end).
type span struct{ start, end int }

func (s span) isEmpty() bool { return s.start >= s.end }

func (s span) within(o span) bool { return o.start <= s.start && s.end <= o.end }

// block is one SELECT without its WITH clause and set operations. The spans of its clauses exclude their keywords.
type block struct {
	span
	text     *Text
	distinct bool
	items    []item

	from, where, groupBy, having span
	windows                      span // WINDOW and QUALIFY, with the keywords
	tail                         span // ORDER BY, LIMIT and OFFSET, with the keywords

	unusual   bool    // it has syntax that is left to DuckDB
	outermost bool    // no query reads its column names
	scalar    *scalar // its value, if it has run as a scalar subquery
	consumed  bool    // a fragment includes it
}

// item is an entry of a select list.
type item struct {
	span
	value *expr.Expr // unresolved; nil: not in the engine's grammar
	alias string
	name  string // the column's name, or a guess if value is nil
	star  bool   // * or table.*, perhaps with EXCLUDE or REPLACE
}

// blockAt returns the SELECT that starts at token i.
func (t *Text) blockAt(i int) *block {
	t.prepare()
	if t.blocks[i] == nil {
		t.blocks[i] = &block{span: span{start: i}, text: t}
		t.blocks[i].parse()
	}
	return t.blocks[i]
}

// prepare sets the unexported fields on its first call.
func (t *Text) prepare() {
	if t.parts != nil {
		return
	}
	t.parts = sql.NewParts(t.Original, t.Parameters)
	t.blocks = map[int]*block{}
	t.ctes = t.Original.CTEs()
	t.uses = map[int]int{}
	for _, declared := range t.ctes {
		t.uses[declared]++
	}
}

// queryIn returns the SELECT that, after an optional WITH clause, fills a span. It is nil for other queries.
func (t *Text) queryIn(in span) *block {
	s := t.Original
	in = t.unwrapped(in)
	i := in.start
	for s.Is(in.start, "with") && i < in.end && !s.Is(i, "select") {
		i = s.Closing(i) + 1
	}
	if in.isEmpty() || !s.Is(i, "select") || (i > in.start && !s.IsSymbol(i-1, ")")) || t.blockAt(i).end != in.end ||
		t.blockAt(i).unusual {
		return nil
	}
	return t.blockAt(i)
}

func (b *block) parse() {
	s := b.text.Original
	list := span{start: b.start + 1}
	b.distinct = s.Is(list.start, "distinct")
	if b.distinct || s.Is(list.start, "all") {
		list.start++
	}
	b.unusual = s.Is(list.start, "on")

	clause := &list
	i := list.start
	for ; !b.endsAt(i); i = min(s.Closing(i)+1, len(s.Tokens)) {
		if next, keywords := b.clauseAt(i); next != nil && next != clause {
			order := []*span{&list, &b.from, &b.where, &b.groupBy, &b.having, &b.windows, &b.tail}
			b.unusual = b.unusual || slices.Index(order, next) < slices.Index(order, clause) || i == clause.start
			clause.end = i
			clause = next
			clause.start = i + keywords
		}
		b.unusual = b.unusual || s.Is(i, "using", "sample") || s.Is(i, "for") || s.Is(i, "into")
	}
	clause.end = i
	b.end = i
	b.unusual = b.unusual || clause.isEmpty() || b.hasEmptyOperand()

	for _, at := range b.text.split(list, ",") {
		b.items = append(b.items, b.text.itemAt(at))
		b.unusual = b.unusual || s.IsSymbol(at.start+1, ":")
	}
	b.outermost = b.isOutermost()
	hasPosition := slices.ContainsFunc(s.Tokens[b.start:b.end], func(t syntax.Token) bool {
		return t.Kind == syntax.Symbol && t.Text[0] == '#'
	})
	b.unusual = b.unusual || b.from.isEmpty() || hasPosition || b.continuesOutside()
}

// hasEmptyOperand reports whether a list or condition of the block lacks an operand, which split would skip. DuckDB
// accepts only a trailing comma, and only in some lists.
func (b *block) hasEmptyOperand() bool {
	s := b.text.Original
	separates := func(i int) bool {
		return s.IsSymbol(i, ",") || s.Is(i, "and") || (s.Is(i, "in") && !s.IsSymbol(i-1, "."))
	}
	for i := b.start; i < b.end; i++ {
		clause, _ := b.clauseAt(i + 1)
		_, joins := b.text.joinAt(i + 1)
		opens := separates(i) || s.IsSymbol(i, "(") ||
			slices.Contains([]string{"SELECT", "DISTINCT", "FROM", "WHERE", "BY", "ON"}, s.Word(i))
		closes := (clause != nil && clause != &b.from) || joins > 0 || i+1 == b.end || s.IsSymbol(i+1, ")") ||
			(s.Is(i, "and") && clause != nil)
		if (opens && separates(i+1)) || (separates(i) && closes) {
			return true
		}
	}
	return false
}

// endsAt reports whether token i is past the block. The ORDER BY after the last branch of a UNION belongs to the union.
func (b *block) endsAt(i int) bool {
	s := b.text.Original
	if i >= len(s.Tokens) || s.Tokens[i].Nesting() < 0 {
		return true
	}
	if next, _ := b.clauseAt(i); next == &b.tail {
		return b.start > 0 &&
			slices.Contains([]string{"UNION", "EXCEPT", "INTERSECT", "ALL", "DISTINCT", "NAME"}, s.Word(b.start-1))
	}
	return b.isKeyword(i) && (s.Is(i, "union") || s.Is(i, "except") || s.Is(i, "intersect") || s.Is(i, "select"))
}

func (b *block) isKeyword(i int) bool {
	return !b.text.Original.IsSymbol(i-1, ".") && !b.text.Original.Is(i-1, "as")
}

// clauseAt returns the clause that begins at token i, or nil, and the number of keywords that its span excludes.
func (b *block) clauseAt(i int) (clause *span, keywords int) {
	s := b.text.Original
	switch word := s.Word(i); {
	case !b.isKeyword(i):
	case word == "FROM" && !s.Is(i-2, "is", "distinct") && !s.Is(i-2, "not", "distinct"):
		return &b.from, 1
	case word == "WHERE":
		return &b.where, 1
	case s.Is(i, "group", "by"):
		return &b.groupBy, 2
	case word == "HAVING":
		return &b.having, 1
	case word == "WINDOW" || word == "QUALIFY":
		return &b.windows, 0
	case word == "ORDER" || word == "LIMIT" || word == "OFFSET" || word == "FETCH":
		return &b.tail, 0
	}
	return nil, 0
}

// continuesOutside reports whether clauses follow the block's parentheses, as in (SELECT …) ORDER BY count(*).
func (b *block) continuesOutside() bool {
	s := b.text.Original
	after := b.end
	for s.IsSymbol(after, ")") {
		after++
	}
	if next, _ := b.clauseAt(after); after == b.end || next != &b.tail {
		return false
	}

	open := after - 1
	for depth := 0; open > 0; open-- {
		depth += s.Tokens[open].Nesting()
		if depth == 0 {
			break
		}
	}
	return open == 0 || s.IsSymbol(open-1, "(") || s.IsSymbol(open-1, ")") || s.Is(open-1, "explain") ||
		s.Is(open-1, "analyze")
}

func (b *block) isOutermost() bool {
	s := b.text.Original
	depth := 0
	for i, t := range s.Tokens {
		if i < b.start {
			depth += t.Nesting()
		}
		if s.Is(i, "by", "name") && (s.Is(i-1, "union") || s.Is(i-2, "union")) {
			return false
		}
	}
	return depth == 0 &&
		(!b.text.isView ||
			(len(b.text.Columns) >= len(b.items) && all(b.items, func(it item) bool { return !it.star })))
}

func (t *Text) itemAt(at span) item {
	s := t.Original
	if known, ok := t.parts.Item(at.start, at.end); ok {
		if known.As != "" {
			known.Name = known.As
		}
		return item{span: at, value: known.Expr, alias: known.As, name: known.Name}
	}

	it := item{span: at}
	last := s.Tokens[at.end-1]
	_, end := t.pathAt(at.start)
	switch {
	case s.IsSymbol(at.start, "*") || (s.IsSymbol(end, ".") && s.IsSymbol(end+1, "*")):
		it.star = true
	case s.Is(at.end-2, "as"):
		it.alias = last.Value()
		it.end -= 2
	case last.Name() != "" && s.IsSymbol(at.end-2, ")") && (last.Kind == syntax.Quoted || !sql.IsKeyword(last.Text)):
		it.alias = last.Value()
		it.end--
	}
	if last.Name() != "" || it.alias != "" {
		it.name = last.Value()
	}
	return it
}

// pathAt returns the parts of the qualified name at token i, and the index of the next token.
func (t *Text) pathAt(i int) (path []string, end int) {
	s := t.Original
	for end = i; i < len(s.Tokens) && s.Tokens[i].Name() != ""; i += 2 {
		path = append(path, s.Tokens[i].Value())
		end = i + 1
		if !s.IsSymbol(end, ".") {
			break
		}
	}
	return path, end
}

// split divides a span at a symbol or keyword, outside brackets, CASE and BETWEEN. It omits empty parts.
func (t *Text) split(in span, separator string) (parts []span) {
	s := t.Original
	start := in.start
	cases := 0
	between := false
	for i := in.start; i < in.end; i = s.Closing(i) + 1 {
		switch {
		case (s.IsSymbol(i-1, ".") && !s.IsSymbol(i, ",")) || s.Is(i-1, "as"):
		case s.Is(i, "case"):
			cases++
		case s.Is(i, "end") && cases > 0:
			cases--
		case cases > 0:
		case s.Is(i, "between"):
			between = true
		case s.Is(i, "and") && between:
			between = false
		case s.Is(i, separator) || s.IsSymbol(i, separator):
			parts = append(parts, span{start, i})
			start = i + 1
		}
	}
	return slices.DeleteFunc(append(parts, span{start, in.end}), span.isEmpty)
}

// conjuncts divides a condition at its ANDs.
func (t *Text) conjuncts(in span) (all []span) {
	inner := t.unwrapped(in)
	if inner != in && (inner.isEmpty() || t.startsQuery(inner.start)) {
		return []span{in}
	}
	parts := t.split(inner, "and")
	if len(parts) <= 1 {
		return parts
	}
	if len(t.split(inner, "or")) > 1 {
		return []span{inner}
	}
	for _, part := range parts {
		all = append(all, t.conjuncts(part)...)
	}
	return all
}

// unwrapped returns a span without the parentheses that enclose all of it.
func (t *Text) unwrapped(in span) span {
	for !in.isEmpty() && t.Original.IsSymbol(in.start, "(") && t.Original.Closing(in.start) == in.end-1 {
		in = span{in.start + 1, in.end - 1}
	}
	return in
}

func (t *Text) startsQuery(i int) bool {
	return slices.Contains([]string{"SELECT", "WITH", "FROM", "VALUES", "TABLE"}, t.Original.Word(i))
}

// walk calls f for the tokens of a span, with whether they are in a subquery. f returns the index of the next token.
func (t *Text) walk(in span, f func(i int, inSubquery bool) int) {
	subqueryEnd := 0
	for i := in.start; i < in.end; i = f(i, i < subqueryEnd) {
		if i >= subqueryEnd && t.opensQuery(i) {
			subqueryEnd = t.Original.Closing(i)
		}
	}
}

// opensQuery reports whether token i is the parenthesis before a subquery.
func (t *Text) opensQuery(i int) bool { return t.Original.IsSymbol(i, "(") && t.startsQuery(i+1) }

// hasWindow reports whether the block calls a window function.
func (b *block) hasWindow() (found bool) {
	b.text.walk(b.span, func(i int, inSubquery bool) int {
		found = found || (!inSubquery && b.text.Original.Is(i, "over"))
		return i + 1
	})
	return found || !b.windows.isEmpty()
}

package pushdown

import (
	"slices"
	"strconv"
)

// needsImplied reports whether DuckDB's plan may show conditions for a fragment that its own blocks lack, or that the statement
// does not read the fragment. Planning takes DuckDB several milliseconds.
func (x *split) needsImplied() bool {
	return len(x.rest) > 0 || slices.ContainsFunc(x.p.texts, x.mayRestrict) || sharesViews(x.p.texts)
}

// sharesViews reports whether a view has several references, of which DuckDB may still scan one.
func sharesViews(texts []*Text) bool {
	references := 0
	for _, t := range texts {
		for _, source := range t.Sources {
			if source.View != nil {
				references++
			}
		}
	}
	return references >= len(texts)
}

// mayRestrict reports whether a text has a clause that can discard rows of the fragment.
func (x *split) mayRestrict(t *Text) bool {
	s := t.Original
	references := map[int]int{} // of WITH queries
	for _, declared := range s.CTEs() {
		references[declared]++
	}

	for i := range s.Tokens {
		switch word := s.Word(i); word {
		case "WHERE", "JOIN", "HAVING", "QUALIFY":
			b := t.blockAround(i)
			isOwn := b == x.block || slices.Contains(x.r.blocks, b)
			if !s.Is(i-2, "filter") && (b == nil || isOwn && (word == "HAVING" || word == "QUALIFY") || !isOwn && !b.readsOneTable()) {
				return true
			}
		case "INTERSECT", "EXCEPT":
			return true
		case "LIMIT":
			if i+1 == len(s.Tokens) || !isPositive(s.Tokens[i+1].Text) {
				return true
			}
		case "AS":
			if s.IsSymbol(i+1, "(") && references[i-1] != 1 {
				return true
			}
		}
	}
	return false
}

func isPositive(number string) bool {
	n, _ := strconv.Atoi(number)
	return n > 0
}

// blockAround returns the innermost SELECT that includes token i, or nil.
func (t *Text) blockAround(i int) *block {
	for start := i; start >= 0; start-- {
		if t.Original.Is(start, "select") && t.blockAt(start).end > i {
			return t.blockAt(start)
		}
	}
	return nil
}

// readsOneTable reports whether the block's only source of rows is one table.
func (b *block) readsOneTable() bool {
	t := b.text
	for i := b.start; i < b.end; i++ {
		if t.opensQuery(i) || t.Original.Is(i, "join") {
			return false
		}
	}
	return t.Sources[b.from.start].Table != nil && len(t.split(b.from, ",")) == 1
}

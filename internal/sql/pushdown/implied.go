package pushdown

import (
	"slices"
	"strconv"
)

// needsImplied reports whether DuckDB's plan may show conditions for a fragment that its own blocks lack, or that the
// statement does not read the fragment. Planning takes DuckDB several milliseconds.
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
	t.prepare()
	var open []*block // the blocks around token i, outermost first
	for i := range s.Tokens {
		open = slices.DeleteFunc(open, func(b *block) bool { return b.end <= i })
		switch word := s.Word(i); word {
		case "SELECT":
			open = append(open, t.blockAt(i))
		case "WHERE", "JOIN", "HAVING", "QUALIFY":
			if !s.Is(i-2, "filter") && (len(open) == 0 || x.isRestrictedBy(open[len(open)-1], word)) {
				return true
			}
		case "INTERSECT", "EXCEPT":
			return true
		case "LIMIT":
			if i+1 == len(s.Tokens) || !isPositive(s.Tokens[i+1].Text) {
				return true
			}
		case "AS":
			if s.IsSymbol(i+1, "(") && t.uses[i-1] != 1 {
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

// isRestrictedBy reports whether the clause of a block that begins with a keyword can discard rows of the fragment.
func (x *split) isRestrictedBy(b *block, keyword string) bool {
	if b == x.block || slices.Contains(x.r.blocks, b) {
		return keyword == "HAVING" || keyword == "QUALIFY"
	}
	return !b.readsOneTable()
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

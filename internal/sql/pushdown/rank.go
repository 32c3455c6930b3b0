package pushdown

import (
	"errors"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// DuckDB cannot compute a ranking function, so the top-N that calls it must become a fragment, with a column for each
// call:
//
//	SELECT md5(title), bm25(body, 'wing') AS score FROM papers ORDER BY score DESC LIMIT 10
//	SELECT md5(title), f."1" AS score FROM f ORDER BY score DESC LIMIT 10

// ranksAt reports whether token i starts a call of a ranking function.
func (t *Text) ranksAt(i int) bool {
	return t.Original.IsSymbol(i+1, "(") &&
		slices.Contains(expr.Rankings, strings.ToLower(t.Original.Tokens[i].Name())) && !t.isDeclaredAt(i)
}

// isDeclaredAt reports whether token i is the name of a WITH query or a table alias, which a list of column names may
// follow.
func (t *Text) isDeclaredAt(i int) bool {
	s := t.Original
	end := s.Closing(i+1) + 1
	return s.Is(i-1, "as") || s.IsSymbol(i-1, ")") || (s.Is(end, "as") && s.IsSymbol(end+1, "("))
}

// rankingsIn returns the calls of ranking functions in spans, outside their subqueries.
func (t *Text) rankingsIn(spans ...span) (calls []span) {
	for _, in := range spans {
		t.walk(in, func(i int, inSubquery bool) int {
			if inSubquery || !t.ranksAt(i) {
				return i + 1
			}
			at, _ := t.callAt(i)
			calls = append(calls, at)
			return at.end
		})
	}
	return calls
}

// findRankings lists the ranking functions of a top-N in calls, and reports whether the engine can compute them.
func (x *split) findRankings() bool {
	for _, at := range x.text.rankingsIn(x.remaining()...) {
		value := x.scope.resolve(x.text.parts.Expr(at.start, at.end), nil)
		if value == nil {
			return false
		}
		x.calls = append(x.calls, call{span: at, value: value, remainder: span{at.end, at.end}})
	}
	x.ungrouped = len(x.calls) > 0
	return true
}

// ranks reports whether the fragment calls a ranking function, in the block's text or in a merged subquery.
func (x *split) ranks() bool {
	all := slices.Clone(x.r.where)
	for _, output := range x.outputs {
		all = append(all, output.Expr)
	}
	for _, key := range x.r.orderBy {
		all = append(all, key.Expr)
	}
	return expr.Contains(expr.AllOf(all), expr.IsRanking)
}

// keepsNames reports whether the modifiers of a star leave the meaning of names in ORDER BY unchanged. It is only known
// for a block with a ranking function, which has one table.
func (b *block) keepsNames(star item) bool {
	redefines := func(t syntax.Token) bool { return t.Is("replace") || t.Is("rename") }
	return len(b.text.rankingsIn(b.span)) > 0 &&
		!slices.ContainsFunc(b.text.Original.Tokens[star.start:star.end], redefines)
}

// excludeScores keeps the fragment's columns for calls out of an item such as *.
func (x *split) excludeScores(star item) {
	var names []string
	for _, c := range x.calls {
		name := syntax.QuoteName(x.outputs[c.columns[0]].Name)
		if !slices.Contains(names, name) && x.isScore(c.columns[0]) {
			names = append(names, name)
		}
	}
	if names == nil {
		return
	}

	s := x.text.Original
	tokens := x.text.Edited.Tokens
	at := star.start
	for !s.IsSymbol(at, "*") {
		at++
	}
	list := strings.Join(names, ", ")
	switch {
	case !s.Is(at+1, "exclude"):
		tokens[at].Text += " EXCLUDE (" + list + ") "
	case s.IsSymbol(at+2, "("):
		tokens[at+2].Text += list + ", "
	default:
		_, end := x.text.pathAt(at + 2)
		tokens[at+1].Text += " (" + list + ", "
		tokens[end-1].Text += ") "
	}
}

// isScore reports whether an output of the fragment exists only for a call, and is not a column of FROM too.
func (x *split) isScore(output int) bool {
	return !slices.Contains(x.selected, syntax.QuoteName(x.outputs[output].Name))
}

// refuseRanking returns the reason why a block with a ranking function has no fragment.
func (p *Planner) refuseRanking(b *block) error {
	if _, isFromNode := errors.AsType[*fault.Error](p.rankingError); isFromNode {
		return p.rankingError
	}
	clauses := []span{b.where, b.tail}
	for _, item := range b.items {
		if len(b.text.rankingsIn(item.span)) > 0 {
			clauses = append(clauses, item.span)
		}
	}
	for _, clause := range clauses {
		if clause.start >= clause.end {
			continue
		}
		if err := b.text.parts.Unsupported(clause.start, clause.end, clause == b.tail); err != nil {
			refusal := wire.RefuseRanking()
			refusal.Message = fault.FromError(err).Message + " in the ranking or filter of a search: " + refusal.Message
			return refusal
		}
	}
	return wire.RefuseRanking()
}

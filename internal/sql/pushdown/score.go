package pushdown

import (
	"context"
	"slices"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// Within one column, the score of bm25 depends only on the text. So the nodes can score all matching texts, and DuckDB
// can look them up after any filter or join:
//
//	SELECT bm25(p.body, 'wing') FROM papers p FULL JOIN …
//
//	SELECT coalesce((SELECT max(f.score) FROM f WHERE f.text = p.body), 0) FROM papers p FULL JOIN …
//	SELECT body AS text, bm25(body, 'wing') AS score FROM papers WHERE bm25(body, 'wing') > 0  -- the fragment f

// The columns of such a fragment. They must not hide the column that the call names.
const (
	scoredText = "@bm25 text"
	scoreValue = "@bm25 score"
)

func isBM25(c *syntax.Call) bool { return c.Name.Last().Is(expr.BM25) }

// CallsBM25 reports whether a statement has scores, which depend on all rows of a table and need pushdown.
func CallsBM25(statement syntax.Node) bool { return contains(statement, isBM25) }

// scores returns the block's own calls of bm25.
func (b *block) scores() []*syntax.Call {
	return slices.DeleteFunc(rankingsIn(b.nodes()...), func(c *syntax.Call) bool { return !isBM25(c) })
}

// scoreLookup is a fragment with the scores of one search.
type scoreLookup struct {
	table    *Table
	score    *expr.Expr
	fragment *Fragment
}

// lookUpScores replaces the calls of bm25 that are in no fragment.
func (p *Planner) lookUpScores(ctx context.Context, t *Text) error {
	if !CallsBM25(t.Tree) {
		return nil
	}
	t.prepare()
	for _, b := range t.blocks {
		if len(b.scores()) == 0 || b.erased || b.isSplit || (b.consumed && !p.isShared(b)) {
			continue
		}
		for _, call := range b.scores() {
			f, err := p.scoresOf(ctx, b, call)
			if err != nil {
				return err
			}
			t.Edit(call, func(n syntax.Node) syntax.Node { return f.scoreOf(n.(*syntax.Call).Args[0]) })
			t.Changed = true
		}
		for _, it := range b.items {
			if it.alias == "" && it.name != "" && CallsBM25(it.node) {
				modify(t, it.node, func(node *syntax.SelectItem) { node.Alias = syntax.QuotedIdent(it.name) })
			}
		}
	}
	return nil
}

// isShared reports whether a block is part of a WITH query or a view with several references. DuckDB may then run it,
// although a fragment includes it.
func (p *Planner) isShared(b *block) bool {
	for cte, uses := range b.text.uses {
		if uses > 1 && slices.Contains(b.text.blocksIn(cte), b) {
			return true
		}
	}
	references := 0
	for _, t := range p.texts {
		for _, source := range t.Sources {
			if source.View == b.text {
				references++
			}
		}
	}
	return references > 1
}

// scoreOf returns the expression that looks up a text in a fragment with scores.
func (f *Fragment) scoreOf(text syntax.Expr) syntax.Expr {
	lookup := &syntax.Select{
		Items: []*syntax.SelectItem{{X: syntax.NewCall("max", syntax.NewColumn(scoreValue))}},
		From:  []syntax.FromItem{syntax.NewTable(f.Name)},
		Where: syntax.NewBinary(syntax.NewColumn(scoredText), "=", text),
	}
	return syntax.NewCall("coalesce", &syntax.Subquery{Query: syntax.NewQuery(lookup)}, syntax.NewInt(0))
}

// scoresOf returns the fragment for a call of bm25. Equal calls share it.
func (p *Planner) scoresOf(ctx context.Context, b *block, call *syntax.Call) (*Fragment, error) {
	written := b.text.parts.WithSubqueries(call)
	if written == nil || len(written.Args) == 0 {
		return nil, wire.RefuseRanking()
	}
	stored := b.storedColumnOf(call.Args[0])
	if stored.table == nil {
		return nil, wire.RefuseRanking()
	}

	text := expr.Col(stored.field.Name)
	score := &expr.Expr{Op: expr.Call, Name: expr.BM25, Args: []*expr.Expr{text}}
	p.inputs = 0
	constants := &scope{p: p, text: b.text, tables: new([]string)}
	for _, arg := range written.Args[1:] {
		score.Args = append(score.Args, constants.resolve(arg, nil))
	}
	if slices.Contains(score.Args, nil) {
		return nil, wire.RefuseRanking()
	}
	for _, known := range p.scores {
		if known.table == stored.table && equal(known.score, score) {
			return known.fragment, nil
		}
	}

	p.Sides = nil
	f, err := p.newFragment(ctx, &expr.Query{
		Table:    stored.table.Info.Name,
		At:       stored.table.Info.At(),
		Select:   []expr.Item{{Expr: text, Name: scoredText}, {Expr: score, Name: scoreValue}},
		Where:    expr.New(expr.Gt, score, expr.Num("0")),
		SQL:      true,
		Subquery: true,
	})
	if err != nil {
		return nil, err
	}
	p.Fragments = append(p.Fragments, f)
	p.scores = append(p.scores, scoreLookup{stored.table, score, f})
	return f, nil
}

package scan

import (
	"cmp"
	"context"
	"math"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/query/bm25"
	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/daemon/query/sorting"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/format/kern"
	"github.com/tarnlake/tarn/internal/schema"
)

// A call of bm25 is an input column that the scan computes instead of reading it. For
//
//	SELECT id, bm25(body, 'wing flutter') AS score FROM t WHERE year > 1960 ORDER BY score DESC LIMIT 10
//
// the plan has the inputs year, score and id, and it is an ordinary top-N with three additions:
//
//   - rank_statistics.go first counts the words in all rows that the caller may see;
//   - readScores computes the column from a segment's index, or else from body;
//   - keepBest uses the index to drop most rows of a block without scoring them.

// search is a distinct call of bm25.
type search struct {
	call  *expr.Expr
	query *bm25.Query
	text  eval.Node // the column, or its mask
	slot  int       // of the score
}

// score binds a call of a ranking function, whose value is needed at query stage s.
func (c *compiler) score(s step, e *expr.Expr) (eval.Node, error) {
	if e.Name != expr.BM25 {
		return c.approximate(s, e)
	}
	p := c.p
	name := e.String()
	i := slices.IndexFunc(p.searches, func(known *search) bool { return p.inputs[known.slot].field.Name == name })
	if i < 0 {
		added, err := c.newSearch(e)
		if err != nil {
			return nil, err
		}
		i = len(p.searches)
		added.slot = len(p.inputs)
		p.searches = append(p.searches, added)
		p.inputs = append(p.inputs, input{field: schema.Field{Name: name, Type: arrow.PrimitiveTypes.Float64}, step: s})
	}
	return &eval.ColNode{T: arrow.PrimitiveTypes.Float64, Slot: p.searches[i].slot}, c.checkTerms()
}

func (c *compiler) newSearch(e *expr.Expr) (*search, error) {
	b := c.input(onDemand)
	b.Rank = nil
	text, err := b.Bind(e.Args[0])
	if err != nil {
		return nil, err
	}
	if e.Args[0].Op != expr.Column || text.Typ().ID() != arrow.STRING {
		return nil, fault.Errorf(fault.InvalidArgument,
			"%.200s: the first argument must be a VARCHAR column of the table", e).
			WithHint("for several columns, add their scores: 2 * bm25(title, 'words') + bm25(body, 'words')")
	}

	var constants [2]string // the words and the options
	for i, arg := range e.Args[1:] {
		constants[i], err = constantText(b, e, arg)
		if err != nil {
			return nil, err
		}
	}
	query, err := bm25.Parse(constants[0], constants[1])
	return &search{call: e, query: query, text: text}, err
}

// constantText returns the value of a call's argument, which must be a constant string. A null is empty.
func constantText(b *eval.Binder, call, arg *expr.Expr) (string, error) {
	n, err := b.Bind(arg)
	if err != nil || eval.IsNull(n) {
		return "", err
	}
	if c, ok := n.(*eval.ConstNode); ok && c.Typ().ID() == arrow.STRING {
		return c.V.Strs[0], nil
	}
	return "", fault.Errorf(fault.InvalidArgument, "%.200s: %.200s is not a constant string", call, arg).
		WithHint("use a string literal or a parameter")
}

// maxSearches limits the distinct calls of bm25 in a query.
const maxSearches = 32

func (c *compiler) checkTerms() error {
	terms := 0
	for _, s := range c.p.searches {
		terms += s.query.Terms()
	}
	if terms > bm25.MaxTerms || len(c.p.searches) > maxSearches {
		return fault.Errorf(fault.LimitExceeded, "a query can have %d different calls of bm25, with %d words in total",
			maxSearches, bm25.MaxTerms).
			WithHint("search for fewer words")
	}
	return nil
}

// findTerms looks up the terms of each search in a segment. An element is nil if no index applies, as for a masked
// column.
func (p *Plan) findTerms(ctx context.Context, seg *catalog.Segment, r *format.Reader) ([]*bm25.Segment, error) {
	found := make([]*bm25.Segment, len(p.searches))
	for i, s := range p.searches {
		col, isStored := s.text.(*eval.ColNode)
		if !isStored || p.opts.NoPrune || !r.Has(col.Field) || p.older[seg.SchemaID][col.Field] != nil {
			continue
		}
		x, err := r.TextIndex(ctx, col.Field)
		if x != nil {
			found[i], err = s.query.Find(x)
		}
		if err != nil {
			return nil, err
		}
	}
	return found, nil
}

// readTerms returns the occurrences of the terms of search i, which are valid until the next call. They have all rows
// of the block if the segment has an index, and otherwise the rows of s.Batch.
func (p *Plan) readTerms(ctx context.Context, t task, s *selection, i int) (*bm25.Block, error) {
	block := &s.terms
	if t.terms[i] != nil {
		if err := t.terms[i].Read(t.block, block); err != nil {
			return nil, readError(t, err)
		}
		return block, nil
	}

	slots := eval.SlotsOf(p.searches[i].text)
	if err := p.readSlots(ctx, t, s, func(slot int) bool { return slices.Contains(slots, slot) }); err != nil {
		return nil, err
	}
	texts, err := p.searches[i].text.Eval(s.Batch, nil)
	if err != nil {
		return nil, err
	}
	p.searches[i].query.Tokenize(s.N, func(row int) string {
		if texts.Null(row) {
			return ""
		}
		return texts.Strs[row&texts.Step()]
	}, block)
	return block, nil
}

// readScores computes the wanted scores for the rows of s.Batch, unless it has them.
func (p *Plan) readScores(ctx context.Context, t task, s *selection, wanted func(slot int) bool) error {
	for i, search := range p.searches {
		if !wanted(search.slot) || s.Cols[search.slot].Arr != nil {
			continue
		}
		block, err := p.readTerms(ctx, t, s, i)
		if err != nil {
			return err
		}
		scores := make([]float64, s.N)
		for k := range scores {
			row := k
			if t.terms[i] != nil {
				row = s.RowOf(k)
			}
			scores[k] = p.scorers[i].Score(block, row)
		}
		s.Cols[search.slot].Arr = scoreArray(scores)
	}
	return nil
}

// leadingSearch returns the index of the search whose score is the first sort key, in descending order, or -1.
func (p *Plan) leadingSearch() int {
	k := p.topKey
	return slices.IndexFunc(p.searches, func(s *search) bool {
		return k != nil && k.Column != nil && k.Desc && k.Column.Slot == s.slot
	})
}

// keepBest materializes the selection. If the query sorts by a score that an index can compute, it keeps only the rows
// that may be in the result.
func (p *Plan) keepBest(ctx context.Context, t task, s *selection, bound *sorting.Bound) error {
	i := p.leadingSearch()
	if i < 0 || t.terms[i] == nil || s.Cols[p.searches[i].slot].Arr != nil {
		s.Compact()
		return nil
	}
	block, err := p.readTerms(ctx, t, s, i)
	if err != nil {
		return err
	}

	floor := p.lowestScore(i, bound)
	candidates := s.BlockMask(&s.searched)
	hits := p.scorers[i].Top(block, candidates, bound.Window, floor)
	if floor == 0 && len(hits) < bound.Window { // the other candidates all have the score 0
		for row := range candidates.All {
			if p.topKey.Alone && len(hits) == bound.Window {
				break
			}
			hits = append(hits, bm25.Hit{Row: int32(row)})
		}
	}

	slices.SortFunc(hits, func(a, b bm25.Hit) int { return cmp.Compare(a.Row, b.Row) })
	s.KeepBlockRows(eval.Convert(hits, func(h bm25.Hit) int32 { return h.Row }))
	s.Cols[p.searches[i].slot].Arr = scoreArray(eval.Convert(hits, func(h bm25.Hit) float64 { return h.Score }))
	return nil
}

// lowestScore returns a lower bound for the scores in the result of a query that sorts by search i.
func (p *Plan) lowestScore(i int, bound *sorting.Bound) (floor float64) {
	if p.q.Where == nil && p.scorers[i].Matches >= p.window() {
		floor = math.SmallestNonzeroFloat64
	}
	if cutoff := bound.Cutoff(); cutoff != math.MaxInt64 {
		floor = max(floor, kern.Unrank(p.topKey.Ordered(cutoff)))
	}
	return floor
}

// checkRanking rejects a query with bm25 unless it is a top-N or a subquery over one whole table. LIMIT 0 needs no
// order, because it only asks for the schema.
func (p *Plan) checkRanking() error {
	q := p.q
	isFragment := p.opts.isFragment
	isPartial := (q.Segments != nil && !isFragment) || q.Blocks != nil || q.Stored != 0 || q.Except != (expr.At{})
	if p.grouped || len(q.Joins) > 0 || isPartial || (!p.isTop() && !q.Subquery && p.limit > 0) {
		return wire.RefuseRanking()
	}
	return nil
}

// scoreArray returns scores as an array.
func scoreArray(values []float64) arrow.Array {
	return (&eval.Vec{Typ: arrow.PrimitiveTypes.Float64, N: len(values), Floats: values}).Array()
}

package scan

import (
	"context"
	"iter"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/daemon/query/exchange"
	"github.com/tarnlake/tarn/daemon/query/sorting"
)

// A query with bm25 first runs a counting plan on the same version. That plan has the caller's row policy and masks,
// but no WHERE. For each block it returns the bm25.Statistics of all searches as one column of integers, so the nodes
// run it like any query without ORDER BY. The sums then travel with the fragments of the query.

var countsSchema = arrow.NewSchema([]arrow.Field{{Name: "count", Type: arrow.PrimitiveTypes.Int64}}, nil)

// planRanking completes a plan with searches.
func (p *Plan) planRanking(ctx context.Context) (err error) {
	if p.opts.counts {
		p.schema = countsSchema
		p.output = countsSchema
		return nil
	}
	if err := p.checkRanking(); err != nil || p.limit == 0 {
		return err
	}
	if p.opts.statistics != nil {
		return p.setStatistics(p.opts.statistics)
	}

	q := &expr.Query{Table: p.q.Table, Restriction: p.q.Restriction, TimeZone: p.q.TimeZone, Now: p.q.Now}
	q.Select = eval.Convert(p.searches, func(s *search) expr.Item { return expr.Item{Expr: s.call, Name: "score"} })
	opts := p.opts
	opts.counts = true
	p.counting, err = New(ctx, p.snap, q, opts)
	return err
}

// statisticsLen returns the length of the statistics of all searches.
func (p *Plan) statisticsLen() (n int) {
	for _, s := range p.searches {
		n += s.query.StatisticsLen()
	}
	return n
}

// setStatistics makes the plan ready to score rows.
func (p *Plan) setStatistics(all []int64) error {
	if len(all) != p.statisticsLen() {
		return exchange.BadFragment("%d statistics, but the query needs %d", len(all), p.statisticsLen())
	}
	p.counting = nil
	p.opts.statistics = all
	for _, s := range p.searches {
		n := s.query.StatisticsLen()
		p.scorers = append(p.scorers, s.query.Scorer(all[:n]))
		all = all[n:]
	}
	return nil
}

// runRanked is RunExchange for a plan that needs statistics. The two rounds wait for the pool separately.
func (p *Plan) runRanked(ctx context.Context, o Opener, s exchange.Cluster) iter.Seq2[Part, error] {
	return func(yield func(Part, error) bool) {
		ranked := *p
		sums, err := p.counting.sumCounts(ctx, o, s)
		if err == nil {
			err = ranked.setStatistics(sums)
		}
		if err != nil {
			yield(Part{}, err)
			return
		}
		ranked.RunExchange(ctx, o, 0, s)(yield)
	}
}

// sumCounts runs a counting plan, and adds the statistics of all blocks.
func (p *Plan) sumCounts(ctx context.Context, o Opener, s exchange.Cluster) ([]int64, error) {
	sums := make([]int64, p.statisticsLen())
	at := 0
	for part, err := range p.RunExchange(ctx, o, 0, s) {
		if err != nil {
			return nil, err
		}
		for _, n := range part.Batch.Column(0).(*array.Int64).Int64Values() {
			sums[at] += n
			at = (at + 1) % len(sums)
		}
	}
	return sums, nil
}

// countBlock returns a counting plan's result for one block, or nil if the caller can see none of its rows.
func (p *Plan) countBlock(ctx context.Context, t task) (*blockResult, error) {
	s := newSelection(ctx, p, t)
	defer s.release()
	if some, err := applyFilter(ctx, p, t, s, int64(t.rows)); !some || err != nil {
		return nil, err
	}

	var counts []int64
	for i := range p.searches {
		if t.terms[i] == nil {
			s.Compact()
		}
		block, err := p.readTerms(ctx, t, s, i)
		if err != nil {
			return nil, err
		}
		rows := s.BlockMask(&s.searched)
		if t.terms[i] == nil { // only the selected rows were tokenized
			rows.First(s.N)
		}
		counts = append(counts, block.Statistics(rows)...)
	}

	column := &eval.Vec{Typ: arrow.PrimitiveTypes.Int64, N: len(counts), Ints: counts}
	out := &blockResult{Rows: sorting.Rows{N: len(counts), Arrays: []arrow.Array{column.Array()}}}
	out.Measure()
	return out, nil
}

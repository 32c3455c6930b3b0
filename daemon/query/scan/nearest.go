package scan

import (
	"context"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/format/ivf"
)

// An approximate distance has the value of the exact distance. It only permits a top-N to skip rows. For
//
//	SELECT id FROM t WHERE year > 1960 ORDER BY approx_cosine_distance(v, $1) LIMIT 10
//
// keepNearest asks each block's index for the 10 nearest of the rows that have passed the filter, the deletions and the
// row policy. The blocks do not share a cutoff, so the result does not depend on their order.

// nearest is a top-N whose first sort key is an approximate distance from a stored column.
type nearest struct {
	query  *ivf.Query
	column *eval.ColNode
}

// approximate binds a call of an approximate distance, whose value is needed at query stage s.
func (c *compiler) approximate(s step, e *expr.Expr) (eval.Node, error) {
	d, err := c.input(s).Distance(e)
	c.p.distances = append(c.p.distances, d)
	return d.Node, err
}

// planNearest decides whether a plan can use vector indexes. Otherwise its search is exact.
func (p *Plan) planNearest() {
	if !p.isTop() || p.opts.NoPrune {
		return
	}
	for _, d := range p.distances {
		column, isStored := d.Vector.(*eval.ColNode)
		if key := p.order[0]; isStored && d.Query != nil && key.Node == d.Node && !key.Desc && !key.NullsFirst {
			p.nearest = &nearest{ivf.NewQuery(d.Query, d.Metric, int(p.window())), column}
		}
	}
}

// keepNearest reduces the selection to the rows that the block's vector index finds, if there is such an index.
func (p *Plan) keepNearest(ctx context.Context, t task, s *selection) error {
	field := p.nearest.column.Field
	if !t.r.Has(field) {
		return nil
	}
	blocks, err := t.r.VectorIndex(ctx, field)
	if err != nil {
		return readError(t, err)
	} else if blocks == nil {
		return nil
	}

	columns, err := t.r.ReadColumns(ctx, t.block, []int32{field})
	if err != nil {
		return readError(t, err)
	}
	read, err := columns[0].Vectors(ctx)
	if err != nil {
		return readError(t, err)
	}
	rows, err := blocks[t.block].Search(p.nearest.query, s.BlockMask(&s.searched), read)
	if err != nil {
		return readError(t, err)
	}
	if len(rows) >= p.nearest.query.K { // otherwise the result may need rows with a null
		s.KeepBlockRows(rows)
	}
	return nil
}

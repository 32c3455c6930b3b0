package scan

import (
	"context"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/daemon/query/sorting"
	"github.com/tarnlake/tarn/format"
)

// blockResult is the result of scanning one block: output columns and, for ORDER BY, a sort key for each row.
type blockResult struct {
	sorting.Rows
	stored *storedBlock // instead of arrays: a block in its stored form
}

func (p *blockResult) Size() int64 {
	if p == nil {
		return 0
	}
	return p.Bytes
}

// work scans one block of an ungrouped query. It returns nil if no row passes the filter. The result may stay encoded
// if accept includes the block's format features.
func (p *Plan) work(ctx context.Context, t task, accept format.Features) (*blockResult, error) {
	if p.opts.counts {
		return p.countBlock(ctx, t)
	}
	if t.taken != nil {
		if err := t.loadTaken(); err != nil {
			return nil, err
		}
	}

	if t.all {
		if out, err := p.storedResult(ctx, t, accept, nil); out != nil || err != nil {
			return out, err
		}
	}

	most := p.window()
	if len(p.order) > 0 {
		most = int64(t.rows)
	}

	s := newSelection(ctx, p, t)
	defer s.release()
	if some, err := applyFilter(ctx, p, t, s, most); !some || err != nil {
		return nil, err
	}

	if out, err := p.filteredResult(ctx, t, s, accept); out != nil || err != nil {
		return out, err
	}

	s.Compact()
	if err := p.read(ctx, t, s, forOutput); err != nil {
		return nil, err
	}
	return p.outputRows(s.Batch)
}

// outputRows computes the output of some rows or groups. With ORDER BY the result is a run, without the rows beyond
// LIMIT + OFFSET.
func (p *Plan) outputRows(rows *eval.Batch) (out *blockResult, err error) {
	out = &blockResult{}
	if len(p.order) > 0 {
		out.Keys, err = sorting.EncodeKeys(p.order, rows)
		if err != nil {
			return nil, err
		}
		if (p.grouped || p.isTop()) && int64(rows.N) > p.window() {
			top := sorting.Smallest(out.Keys, int(p.window()))
			rows = rows.Take(top)
			out.Keys = out.Keys.Take(top)
		}
	}

	out.N = rows.N
	out.Arrays, err = p.project(rows)
	if err != nil {
		return nil, err
	}
	if len(p.order) == 0 {
		out.Measure()
		return out, nil
	}
	out.Rows = *out.Take(out.Keys.Sort()[:min(int64(out.N), p.window())])
	return out, nil
}

// project computes the output columns.
func (p *Plan) project(b *eval.Batch) ([]arrow.Array, error) {
	out := make([]arrow.Array, len(p.items))
	for i, n := range p.items {
		var err error
		out[i], err = eval.ArrayOf(n, b)
		if err != nil {
			return nil, err
		}
	}
	return out, nil
}

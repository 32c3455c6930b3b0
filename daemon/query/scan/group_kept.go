package scan

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/daemon/query/quota"
	"github.com/tarnlake/tarn/format"
)

// keptPartials lets workers add the rows of many blocks to the same groups. For
//
//	SELECT supplier, mode, sum(qty) FROM t GROUP BY supplier, mode ORDER BY supplier, mode
//
// with 70,000 groups and two workers, two partials are merged at the end, instead of one for each block. This
// needs aggregates and groups that do not depend on the order of the blocks.
//
// It is safe for concurrent use. A partial belongs to one worker from take to put.
type keptPartials struct {
	p       *Plan
	budget  *quota.Query
	maxSize int64 // size limit of a partial; 0 disables keeping

	keyBytes atomic.Int64 // size of the query's key dictionaries at the last result, whose merge accounts for them

	mu         sync.Mutex
	free       []keptPartial
	trialRows  int // rows after which a partial must have fewer groups than rows
	bypassRows int // rows to merge without pre-aggregation, before the next trial
}

// keptPartial is a partial aggregation that is reused across blocks, with the memory already charged to the query for
// it.
type keptPartial struct {
	part *partial
	size int64
	rows int
}

// maxKeptSize limits a partial aggregation that is reused across blocks to about one worker's share of the CPU cache.
// Beyond that, reuse is no faster than starting anew for each block.
const maxKeptSize = 32 << 20

func newKeptPartials(p *Plan, b *quota.Query) *keptPartials {
	k := &keptPartials{p: p, budget: b, trialRows: 2 * format.BlockRows}
	if ignoresBlockOrder(p) {
		k.maxSize = min(maxKeptSize, heldBytes(p)/int64(b.Workers()))
	}
	return k
}

// ignoresBlockOrder reports whether a query is grouped, and has the same result for any order of its blocks.
func ignoresBlockOrder(p *Plan) bool {
	if p.vectorAgg != nil {
		return p.vectorAgg.anyOrder && len(p.keys) > 0
	}
	isOrdered := func(a *aggSpec) bool {
		return !a.isSimple() || (a.op != expr.Count && eval.PhysicalOf(a.arg.Typ()) == eval.PhysicalFloat)
	}
	return p.grouped && sortsGroups(p) && !slices.ContainsFunc(p.aggs, isOrdered)
}

// take returns a partial aggregation to which a block's rows can be added.
func (k *keptPartials) take() keptPartial {
	k.mu.Lock()
	defer k.mu.Unlock()
	last := len(k.free) - 1
	switch {
	case k.bypassRows > 0:
		part := k.p.blockPartial()
		part.groups.byRow = true
		return keptPartial{part: part}
	case last < 0:
		return keptPartial{part: k.p.newPartial()}
	}
	kept := k.free[last]
	k.free = k.free[:last]
	return kept
}

// put keeps a partial aggregation for the next block; rows is the number of rows just added. If it is too large, put
// returns it as this block's result instead.
func (k *keptPartials) put(kept keptPartial, rows int) *blockResult {
	kept.rows += rows
	size := kept.part.Bytes()
	keyBytes := k.p.keyPacker.Bytes()
	full := max(size, keyBytes-k.keyBytes.Load()) > k.maxSize || k.budget.Crowded()
	if k.bypasses(kept, full) || full {
		k.keyBytes.Store(keyBytes)
		k.budget.Hold(-kept.size)
		return kept.part.asResult()
	}

	k.budget.Hold(size - kept.size)
	kept.size = size
	k.mu.Lock()
	defer k.mu.Unlock()
	k.free = append(k.free, kept)
	return nil
}

// bypassFactor is the ratio of the rows that bypass pre-aggregation to the rows of the trial that has failed.
const bypassFactor = 32

// bypasses reports whether the next rows skip pre-aggregation. They do after a full partial result that has not halved
// its rows, and after a trial in which nearly all rows had distinct keys. Each trial is longer, because keys may repeat
// only after many rows. Float sums are always pre-aggregated, because they depend on the order of additions.
func (k *keptPartials) bypasses(kept keptPartial, full bool) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	switch g := kept.part.groups; {
	case g.byRow:
		k.bypassRows -= kept.rows
	case k.p.vectorAgg == nil || kept.rows < format.BlockRows/2:
		return false
	case full && 2*g.n >= kept.rows, kept.rows >= k.trialRows && 8*g.n >= 7*kept.rows:
		k.bypassRows = bypassFactor * kept.rows
		k.trialRows = max(k.trialRows, 4*kept.rows)
	default:
		return false
	}
	return true
}

// rest yields the partial aggregations left after the last block. It returns false if yield does.
func (k *keptPartials) rest(yield func(*blockResult, error) bool) bool {
	for _, kept := range k.free {
		result := kept.part.asResult()
		result.nth = len(k.p.segments) - 1
		if !yield(result, nil) {
			return false
		}
		k.budget.Hold(-kept.size)
	}
	return true
}

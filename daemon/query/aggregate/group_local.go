package aggregate

import (
	"cmp"
	"context"
	"iter"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/tarnlake/tarn/daemon/query/filter"
	"github.com/tarnlake/tarn/daemon/query/ordered"
	"github.com/tarnlake/tarn/format"
)

// Grouping collects the groups of one run of a query. A block's groups take one of these ways:
//
//	few groups                     the block's result, which the consumer merges
//	many groups, with many rows    a local table of the worker, which goes to the partitions when it is full
//	what other blocks seldom have  to the partitions after each block, or row by row
//
// It is safe for concurrent use. A local table belongs to one worker from take to put.
type Grouping struct {
	p          *Plan
	limits     ordered.Limits
	limit      *groupLimit // may be nil
	thresholds Thresholds

	dictionaryBytes atomic.Int64 // of Plan.keyPacker, as charged to the query

	mu         sync.Mutex
	free       []localGroups
	partitions *partitions // nil until it is needed
	trialRows  int         // rows after which a local table must have fewer groups than rows
	bypass     way         // for the next bypassRows rows; then comes another trial
	bypassRows int
}

// way is how rows reach the partitions.
type way uint8

const (
	throughLocalTable way = iota
	blockByBlock          // each block is grouped alone, and the values of count(DISTINCT) are passed on as they are
	rowByRow
)

// localGroups is a partial aggregation of the blocks of one worker.
type localGroups struct {
	part   *Partial
	held   int64 // bytes that the query holds for it
	rows   int
	groups int // at the last put
}

// Thresholds decide which way groups take. Tests lower them, to reach each way with few rows.
type Thresholds struct {
	// The most bytes of groups that one goroutine merges: for each block, and at the end. Either takes about as long as
	// handing the work to others.
	BlockResultBytes, SerialBytes int64

	// The size of a full local table: about one worker's share of the CPU cache. Beyond that, it is no faster than the
	// partitions.
	LocalBytes int64

	TrialRows int // the fewest rows that show a local table to be useless
}

var defaultThresholds = Thresholds{
	BlockResultBytes: 32 << 10,
	SerialBytes:      1 << 20,
	LocalBytes:       32 << 20,
	TrialRows:        format.BlockRows / 2,
}

// Clause is the clause that out-of-memory errors name for grouping.
const Clause = "GROUP BY and DISTINCT"

// NewGrouping begins a run of the query.
func (p *Plan) NewGrouping(limits ordered.Limits) *Grouping {
	t := cmp.Or(p.Thresholds, defaultThresholds)
	t.LocalBytes = min(t.LocalBytes, limits.HeldBytes/int64(limits.Budget.Workers()))
	return &Grouping{p: p, limits: limits, thresholds: t, trialRows: 2 * t.TrialRows}
}

// AddBlock adds the selected rows of a block, whose columns have been read. It returns the block's result, which the
// caller must pass on to Finish or Export, or nil if it has kept the groups.
func (g *Grouping) AddBlock(s *filter.Selection) (*Partial, error) {
	if part := g.p.aggregateMasks(s); part != nil {
		return g.AddPartial(part)
	}
	if some, err := g.limit.keepRows(s); !some || err != nil {
		return nil, err
	}
	return g.addRows(s)
}

// addRows is the general path of AddBlock.
func (g *Grouping) addRows(s *filter.Selection) (*Partial, error) {
	switch g.wayOf(s.Selected()) {
	case rowByRow:
		return nil, g.scatterRows(s)
	case blockByBlock:
		return nil, g.scatterBlock(s)
	}

	local := g.take()
	if err := g.aggregate(local.part, s); err != nil {
		return nil, err
	}
	return g.put(local, s.N)
}

// scatterBlock groups the selected rows of a block, and adds the groups to the partitions.
func (g *Grouping) scatterBlock(s *filter.Selection) error {
	part := g.p.blockPartial()
	defer part.Release()
	for _, a := range part.sharingStates() {
		a.passValues()
	}
	if err := g.aggregate(part, s); err != nil {
		return err
	}
	return g.scatter(localGroups{part: part})
}

// aggregate adds the selected rows of a block to part.
func (g *Grouping) aggregate(part *Partial, s *filter.Selection) error {
	ids, err := g.p.groupsOf(part, s)
	if err != nil {
		return err
	}
	for i, spec := range g.p.Aggs {
		state := part.aggs[i]
		state.grow(part.groups.n)
		before := state.Bytes()
		if err := spec.addRows(state, s, ids, part.groups.n); err != nil {
			return err
		}
		if err := s.Reserve(state.Bytes() - before); err != nil {
			return err
		}
	}
	return nil
}

// maxSkew is the inverse of the share of a block's rows from which one partition would make workers wait.
const maxSkew = 8

// scatterRows adds the selected rows of a block to the partitions.
func (g *Grouping) scatterRows(s *filter.Selection) error {
	s.Compact()
	keys, err := rowKeysOf(g.p, s)
	if err != nil {
		return err
	}
	args, err := g.p.arguments(s)
	if err != nil {
		return err
	}

	g.p.keyPacker.number(keys, &s.Arena)
	most, err := g.partitioned().addRows(keys, args, s.N, &s.Arena)
	if err != nil {
		return err
	}
	if most > format.BlockRows/maxSkew { // a local table absorbs a frequent key
		g.mu.Lock()
		g.bypassRows = 0
		g.mu.Unlock()
	}
	return g.chargeDictionaries()
}

// AddPartial is like AddBlock, for rows that are already grouped. It takes ownership of part.
func (g *Grouping) AddPartial(part *Partial) (*Partial, error) {
	if part.Size() <= g.thresholds.BlockResultBytes {
		return part, nil
	}

	defer part.Release()
	if g.wayOf(part.groups.n) != throughLocalTable {
		return nil, g.scatter(localGroups{part: part})
	}
	local := g.take()
	local.part.merge(part)
	return g.put(local, part.groups.n)
}

// take returns a local table.
func (g *Grouping) take() localGroups {
	g.mu.Lock()
	defer g.mu.Unlock()
	last := len(g.free) - 1
	if last < 0 {
		return localGroups{part: g.p.newPartial()}
	}
	local := g.free[last]
	g.free = slices.Delete(g.free, last, last+1)
	return local
}

// put takes back a local table, to which some rows were added. If the consumer should merge it, put returns it as the
// block's result.
func (g *Grouping) put(local localGroups, rows int) (*Partial, error) {
	local.rows += rows
	size := local.part.Size()
	if size <= g.thresholds.BlockResultBytes || g.limit.isReached(local.part.groups) {
		g.limits.Budget.Hold(-local.held)
		return local.part, nil
	}

	g.limit.narrow(local.part.groups)
	g.limits.Budget.Hold(size - local.held)
	local.held = size
	isFull := size > g.thresholds.LocalBytes || g.limits.Budget.Crowded()
	if g.failsTrial(local, rows, isFull) || isFull {
		return nil, g.scatter(local)
	}

	local.groups = local.part.groups.n
	g.mu.Lock()
	g.free = append(g.free, local)
	g.mu.Unlock()
	return nil, g.chargeDictionaries()
}

// scatter moves the groups of a local table to the partitions.
func (g *Grouping) scatter(local localGroups) error {
	defer g.limits.Budget.Hold(-local.held)
	if err := g.partitioned().merge(local.part); err != nil {
		return err
	}
	return g.chargeDictionaries()
}

func (g *Grouping) partitioned() *partitions {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.partitions == nil {
		g.partitions = newPartitions(g.p, g.limits)
	}
	return g.partitions
}

// chargeDictionaries charges the query for the growth of its keys' dictionaries.
func (g *Grouping) chargeDictionaries() error {
	for {
		charged := g.dictionaryBytes.Load()
		now := g.p.keyPacker.Bytes()
		if now == charged {
			return nil
		}
		if g.dictionaryBytes.CompareAndSwap(charged, now) {
			return g.limits.Budget.Take(now-charged, Clause)
		}
	}
}

// bypassFactor is the ratio of the rows that bypass the local tables to the rows of the trial that has failed.
const bypassFactor = 32

// failsTrial reports whether a local table is useless after its last rows, and then chooses another way for the next
// rows. Each trial is longer, because keys may repeat only after many rows.
func (g *Grouping) failsTrial(local localGroups, lastRows int, isFull bool) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if local.rows < g.thresholds.TrialRows || (local.rows < g.trialRows && !isFull) {
		return false
	}
	better := local.bestWay(lastRows, isFull)
	if better == throughLocalTable {
		return false
	}
	g.bypass = better
	g.bypassRows = bypassFactor * local.rows
	g.trialRows = max(g.trialRows, 4*local.rows)
	return true
}

// bytesPerNewValue is about the least memory that sets take for each row if most values are new, and not dense.
const bytesPerNewValue = 16

// bestWay returns the way for further rows like those in a local table.
func (l localGroups) bestWay(lastRows int, isFull bool) way {
	groups := l.part.groups.n
	isHalved := 2*groups < l.rows
	hasDistinctKeys := 8*groups >= 7*l.rows || (isFull && !isHalved)
	if l.part.groups.shared != nil && hasDistinctKeys {
		return rowByRow
	}

	// the last rows brought new groups as often as the earlier ones
	isClustered := isHalved && l.groups > 0 && 8*(groups-l.groups)*(l.rows-lastRows) >= 7*l.groups*lastRows
	hasNewValues := slices.ContainsFunc(l.part.sharingStates(), func(a sharingState) bool {
		return a.setBytes() >= bytesPerNewValue*int64(l.rows)
	})
	if isClustered || hasNewValues {
		return blockByBlock
	}
	return throughLocalTable
}

// wayOf returns the way for the next rows.
func (g *Grouping) wayOf(rows int) way {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.bypassRows <= 0 {
		return throughLocalTable
	}
	g.bypassRows -= rows
	return g.bypass
}

// collect consumes the results of all blocks, which may be nil. It returns all groups, each in one of the partials.
func (g *Grouping) collect(ctx context.Context, results iter.Seq2[*Partial, error]) ([]*Partial, error) {
	few := g.p.newPartial()
	taken := int64(0)
	for result, err := range results {
		if err != nil {
			return nil, err
		}
		if result == nil {
			continue
		}
		if err := g.mergeCharged(few, result, &taken); err != nil {
			return nil, err
		}
		if g.limit.isReached(few.groups) {
			return []*Partial{few}, nil
		}
		g.limit.narrow(few.groups)
	}
	if len(g.free) == 0 && g.partitions == nil {
		return []*Partial{few}, nil
	}

	g.limits.Budget.Hold(taken)
	if err := g.limits.Budget.Take(-taken, Clause); err != nil {
		return nil, err
	}
	locals := append(g.free, localGroups{part: few, held: taken})
	g.free = nil
	return g.combine(ctx, locals)
}

// mergeCharged merges part into total, and releases it. taken is what the query has been charged for total.
func (g *Grouping) mergeCharged(total, part *Partial, taken *int64) error {
	defer part.Release()
	most := part.Size() // if all its groups are new
	if err := g.limits.Budget.Take(most, Clause); err != nil {
		return err
	}
	total.merge(part)
	grown := total.Size() - *taken
	*taken += grown
	if err := g.limits.Budget.Take(grown-most, Clause); err != nil {
		return err
	}
	return g.chargeDictionaries()
}

// combine merges the local tables that are left after the last block.
func (g *Grouping) combine(ctx context.Context, locals []localGroups) ([]*Partial, error) {
	slices.SortFunc(locals, func(a, b localGroups) int { return cmp.Compare(b.held, a.held) })
	others := int64(0)
	for _, local := range locals[1:] {
		others += local.held
	}
	if g.partitions == nil && others <= g.thresholds.SerialBytes {
		return g.combineSerially(locals)
	}

	scatter := func(_ context.Context, local localGroups) (*Partial, error) { return nil, g.scatter(local) }
	for _, err := range ordered.Map(ctx, g.limits, locals, scatter) {
		if err != nil {
			return nil, err
		}
	}
	return g.partitions.partials(), nil
}

// combineSerially merges local tables into the first one.
func (g *Grouping) combineSerially(locals []localGroups) ([]*Partial, error) {
	for _, local := range locals {
		g.limits.Budget.Hold(-local.held)
	}
	total := locals[0].part
	taken := int64(0)
	for _, local := range locals[1:] {
		if err := g.mergeCharged(total, local.part, &taken); err != nil {
			return nil, err
		}
	}
	return []*Partial{total}, nil
}

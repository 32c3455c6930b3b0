package scan

import (
	"bytes"
	"cmp"
	"context"
	"iter"
	"math"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/daemon/query/ordered"
	"github.com/tarnlake/tarn/daemon/query/quota"
	"github.com/tarnlake/tarn/daemon/query/readahead"
	"github.com/tarnlake/tarn/daemon/query/sorting"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/index"
)

// ORDER BY with a small LIMIT takes two steps. For
//
//	SELECT * FROM t WHERE country = 'DE' ORDER BY price DESC LIMIT 10
//
// findTopRows first reads only country and price, starting with the blocks that may have
// the highest prices. Once 10 rows are known, blocks with lower prices are skipped (see
// sorting.Bound). readTopRows then reads the other columns of these 10 rows.

// rowPlace locates a top-N candidate row by block and row number, so that its other columns can be read later.
type rowPlace struct {
	position int // position of the task in table order
	row      int32
	t        task

	cached    *cachedColumns // nil: no columns were kept
	cachedRow int32          // index of the row in cached
}

// cachedColumns keeps the columns that were read to find a block's top-N candidates and that the output also needs, to
// avoid a second read.
type cachedColumns struct {
	cols  []arrow.Array // by slot; nil: not read
	bytes int64         // size per row
}

// Limits on LIMIT + OFFSET and on bytes for keeping a block's columns between the two top-N steps. A single result row
// keeps the columns of all its block's candidates in memory.
const (
	maxCachedWindow = 100
	maxCachedBytes  = 16 << 10
)

// cacheColumns copies the already read output columns of a block's top-N candidates, or returns nil if they are too
// large.
func cacheColumns(p *Plan, s *selection) *cachedColumns {
	if p.window() > maxCachedWindow {
		return nil
	}
	seen := &cachedColumns{cols: make([]arrow.Array, len(s.Cols))}
	for slot := range s.Cols {
		if c := &s.Cols[slot]; p.inputs[slot].kept && (c.Enc != nil || c.Arr != nil) {
			seen.cols[slot] = s.Array(slot)
			seen.bytes += eval.ArrayBytes(seen.cols[slot])
		}
	}
	if seen.bytes > maxCachedBytes {
		return nil
	}
	seen.bytes /= int64(s.N)
	return seen
}

// restoreCached fills in the columns that the top-N search has already read for the selected rows, which belong to one
// block.
func restoreCached(s *selection, places []rowPlace) {
	seen := places[0].cached
	if seen == nil {
		return
	}
	nths := eval.Convert(places, func(l rowPlace) int32 { return l.cachedRow })
	for slot, a := range seen.cols {
		if a != nil {
			s.Cols[slot].Arr = eval.TakeArray(a, nths)
		}
	}
}

// topRow is a candidate row for ORDER BY with LIMIT, with its sort key.
type topRow struct {
	key []byte
	rowPlace
}

// compareTopRows orders rows by key, and equal keys by their position in the table.
func compareTopRows(a, b topRow) int {
	if c := bytes.Compare(a.key, b.key); c != 0 {
		return c
	}
	return cmp.Or(cmp.Compare(a.position, b.position), cmp.Compare(a.row, b.row))
}

// runTop executes ORDER BY with a small LIMIT: it finds the top rows by their sort keys, and then reads their other
// columns.
func (e *execution) runTop(ctx context.Context, w *writer) error {
	best, err := e.findTopRows(ctx)
	if err != nil {
		return err
	}
	wanted := best[min(w.skip, int64(len(best))):]
	w.skip = 0
	if len(wanted) == 0 {
		return nil
	}
	arrays, err := e.readTopRows(ctx, wanted, e.project)
	if err != nil {
		return err
	}
	return w.write(arrays, len(wanted))
}

// findTopRows returns the first LIMIT + OFFSET rows, sorted.
func (e *execution) findTopRows(ctx context.Context) ([]topRow, error) {
	best := &topRows{window: int(e.window()), budget: e.budget}
	bound := sorting.NewBound(best.window)
	find := func(ctx context.Context, t rankedTask) (*topResult, error) {
		defer e.opts.Meter.Done(t.count())
		if e.analyzed != nil && !bound.Excludes(t.best) {
			e.analyzed.add(t.task)
		}
		return findTopInBlock(ctx, e.Plan, t, bound)
	}
	scan := blockScan[rankedTask, *topResult]{
		tasks: func(ctx context.Context) iter.Seq2[rankedTask, error] {
			return bestFirst(e.Plan, e.markingSmall(e.tasksOf(ctx, e.opener, 0, e.rankedSegments(bound))), bound)
		},
		need: func(ctx context.Context, t rankedTask) readahead.Need {
			if bound.Excludes(t.best) {
				return readahead.Need{Reader: t.r}
			}
			return e.need(ctx, t.task)
		},
		work:  find,
		brief: e.leadingSearch() >= 0,
	}

	for found, err := range scan.run(ctx, e) {
		if err == nil && found != nil {
			err = best.add(found.rows)
		}
		if err != nil {
			return nil, err
		}
	}

	best.cut()
	return best.rows, nil
}

// topResult holds a block's candidate rows for ORDER BY with LIMIT.
type topResult struct{ rows []topRow }

func (p *topResult) Size() int64 {
	if p == nil {
		return 0
	}
	return topBytes(p.rows)
}

func topBytes(rows []topRow) (n int64) {
	for _, r := range rows {
		n += int64(len(r.key)) + topRowBytes
		if r.cached != nil {
			n += r.cached.bytes
		}
	}
	return n
}

// topRowBytes is the approximate size of a topRow without its key.
const topRowBytes = 128

// findTopInBlock filters a block and returns its candidate rows for ORDER BY with LIMIT.
func findTopInBlock(ctx context.Context, p *Plan, t rankedTask, bound *sorting.Bound) (*topResult, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}

	if bound.Excludes(t.best) && (t.all || !eval.MayFail(p.filter)) {
		// whether a filter fails must not depend on the order of blocks
		return nil, nil
	}

	s := newSelection(ctx, p, t.task)
	defer s.release()
	if some, err := applyFilter(ctx, p, t.task, s, int64(t.rows)); !some || err != nil {
		return nil, err
	}

	keys, err := cutToTop(ctx, p, t.task, s, bound)
	if err != nil || keys.Len() == 0 {
		return nil, err
	}

	t.mask = nil // applyFilter has released it
	out := &topResult{rows: make([]topRow, s.N)}
	cached := cacheColumns(p, s)
	for i := range out.rows {
		key := bytes.Clone(keys.At(i)) // lets the block's keys be freed
		out.rows[i] = topRow{key, rowPlace{t.position, int32(s.RowOf(i)), t.task, cached, int32(i)}}
	}

	return out, nil
}

// cutToTop drops a block's rows that cannot be in the top-N result, because enough other rows sort before them. It
// returns the sort keys of the remaining rows.
func cutToTop(ctx context.Context, p *Plan, t task, s *selection, bound *sorting.Bound) (keys index.RowKeys, _ error) {
	if p.nearest != nil {
		if err := p.keepNearest(ctx, t, s); err != nil {
			return keys, err
		}
	}
	if len(p.searches) > 0 {
		if err := p.keepBest(ctx, t, s, bound); s.N == 0 || err != nil {
			return keys, err
		}
	}
	if p.topKey != nil {
		if err := p.read(ctx, t, s, forTop); err != nil {
			return keys, err
		}
		if some, err := p.topKey.Cut(&s.Selection, bound); !some || err != nil {
			return keys, err
		}
	}

	s.Compact()
	if err := p.read(ctx, t, s, forOrder); err != nil {
		return keys, err
	}

	keys, err := sorting.EncodeKeys(p.order, s.Batch)
	if err != nil || int64(s.N) <= p.window() {
		return keys, err
	}
	best := sorting.Smallest(keys, int(p.window()))
	s.Keep(best)
	return keys.Take(best), nil
}

// topRows collects all blocks' candidate rows for ORDER BY with LIMIT, up to about twice LIMIT + OFFSET.
type topRows struct {
	window int
	budget *quota.Query
	rows   []topRow
	held   int64
}

func (r *topRows) add(rows []topRow) error {
	r.rows = append(r.rows, rows...)
	if len(r.rows) > 2*r.window+1000 {
		r.cut()
	}
	now := topBytes(r.rows)
	err := r.budget.Take(now-r.held, sorting.Clause)
	r.held = now
	return err
}

// cut sorts the rows and keeps the first LIMIT + OFFSET.
func (r *topRows) cut() {
	slices.SortFunc(r.rows, compareTopRows)
	if len(r.rows) > r.window {
		clear(r.rows[r.window:])
		r.rows = r.rows[:r.window]
	}
}

// readTopRows reads the remaining columns of the top-N rows, block by block. It returns the output columns in the order
// of rows.
func (e *execution) readTopRows(
	ctx context.Context, rows []topRow, output func(*eval.Batch) ([]arrow.Array, error),
) ([]arrow.Array, error) {
	blocks, places := byBlock(rows)
	read := func(ctx context.Context, places []rowPlace) (*sorting.Rows, error) {
		return readPlaces(ctx, e.Plan, places, output)
	}

	scan := blockScan[[]rowPlace, *sorting.Rows]{
		tasks: func(context.Context) iter.Seq2[[]rowPlace, error] { return ordered.WithoutErrors(blocks) },
		need:  e.needOfPlaces,
		work:  read,
		brief: true,
	}
	var parts []*sorting.Rows
	for part, err := range scan.run(ctx, e) {
		if err == nil {
			err = e.budget.Take(part.Bytes, sorting.Clause)
		}
		if err != nil {
			return nil, err
		}
		parts = append(parts, part)
	}

	all, err := sorting.Concat(parts)
	if err != nil {
		return nil, err
	}

	return all.Take(places).Arrays, nil
}

// needOfPlaces returns what readPlaces will have to read from a disk.
func (p *Plan) needOfPlaces(ctx context.Context, places []rowPlace) readahead.Need {
	t, cached := places[0].t, places[0].cached
	var columns []format.ColumnPath
	for slot, in := range p.inputs {
		if p.shown(slot) && (cached == nil || cached.cols[slot] == nil) {
			columns = append(columns, in.column())
		}
	}
	spans, _ := t.r.ColdSpans(ctx, t.block, columns) // the worker will meet the error, too
	return readahead.Need{Reader: t.r, Spans: spans, Reserves: p.reservationOfPlaces(ctx, places)}
}

// byBlock groups rows by block, in table order. places maps each input row to its position in that order.
func byBlock(rows []topRow) (blocks [][]rowPlace, places []int32) {
	order := make([]int32, len(rows))
	for i := range order {
		order[i] = int32(i)
	}

	slices.SortFunc(order, func(a, b int32) int {
		return cmp.Or(cmp.Compare(rows[a].position, rows[b].position), cmp.Compare(rows[a].row, rows[b].row))
	})

	places = make([]int32, len(rows))
	for i, r := range order {
		places[r] = int32(i)
		if i == 0 || rows[r].position != rows[order[i-1]].position {
			blocks = append(blocks, nil)
		}
		last := &blocks[len(blocks)-1]
		*last = append(*last, rows[r].rowPlace)
	}

	return blocks, places
}

// readPlaces computes the output columns for the given rows of one block.
func readPlaces(
	ctx context.Context, p *Plan, places []rowPlace, output func(*eval.Batch) ([]arrow.Array, error),
) (*sorting.Rows, error) {
	t := places[0].t
	s := newSelection(ctx, p, t)
	defer s.release()
	s.Keep(eval.Convert(places, func(l rowPlace) int32 { return l.row }))
	restoreCached(s, places)
	if err := p.readSlots(ctx, t, s, p.shown); err != nil {
		return nil, err
	}
	out := &sorting.Rows{N: s.N}
	var err error
	out.Arrays, err = output(s.Batch)
	out.Measure()
	return out, err
}

// rankedTask is a block to scan for ORDER BY with LIMIT, with its position in the table and the best sort key that its
// zone map allows.
type rankedTask struct {
	task
	position int
	best     int64
	attained bool // a row that passes the filter has this key
}

// bestFirst orders the blocks of a top-N query so that those with the best sort keys come first, and later blocks can
// be skipped. If enough blocks certainly contain their best key, the worst of these keys is the initial cutoff.
func bestFirst(p *Plan, tasks iter.Seq2[task, error], bound *sorting.Bound) iter.Seq2[rankedTask, error] {
	key := p.topKey
	return func(yield func(rankedTask, error) bool) {
		var some []rankedTask
		var nulls leadingNulls
		segments := 0 // whose blocks are all in some
		flush := func() bool {
			slices.SortStableFunc(some, func(a, b rankedTask) int { return cmp.Compare(a.best, b.best) })
			lowerByZones(bound, some)
			for _, t := range some {
				if !yield(t, nil) {
					return false
				}
			}
			some = some[:0]
			segments = 0
			return true
		}
		for t, err := range tasks {
			if err != nil {
				yield(rankedTask{}, err)
				return
			}
			best := int64(sorting.MinPrefix)
			has := false
			if !p.opts.NoPrune {
				zones := p.zonesOf(t.seg, t.r, t.block)
				best, has = key.Best(zones.of)
				if nulls.fillWindowBefore(t, bound.Window) {
					bound.Lower(sorting.MinPrefix)
					best = math.MaxInt64
				} else {
					nulls.add(t, key, zones.of)
				}
			}
			if len(some) > 0 && some[len(some)-1].nth != t.nth {
				segments++
			}
			if (len(some) == sortedTasks || segments == sortedSegments) && !flush() {
				return
			}
			some = append(some, rankedTask{
				t, t.nth<<32 + t.block*format.BlockRows + t.from, best, has && t.all && t.from == 0,
			})
		}
		flush()
	}
}

// lowerByZones tightens the top-N bound if enough blocks certainly contain their zone map's best sort key. Blocks must
// be sorted by that key.
func lowerByZones(t *sorting.Bound, blocks []rankedTask) {
	enough := 0
	for _, b := range blocks {
		if !b.attained {
			continue
		}
		enough++
		if enough == t.Window {
			t.Lower(b.best)
			return
		}
	}
}

// leadingNulls counts the nulls of a single sort key with NULLS FIRST, which is PostgreSQL's order for DESC. They tie,
// so the first ones in the table win, and the blocks after them need not be read.
type leadingNulls struct {
	count int64
	last  int // see blockNumber
}

// blockNumber orders the blocks of a table.
func blockNumber(t task) int { return t.nth<<32 + t.block }

func (n *leadingNulls) add(t task, k *sorting.TopKey, zoneOf zones) {
	if k == nil || k.Column == nil || !k.Alone || !k.NullsFirst || !t.all || t.from > 0 {
		return
	}
	if z, ok := zoneOf(k.Column.Field); ok && z.Nulls > 0 {
		n.count += int64(z.Nulls)
		n.last = max(n.last, blockNumber(t))
	}
}

func (n *leadingNulls) fillWindowBefore(t task, window int) bool {
	return window > 0 && n.count >= int64(window) && blockNumber(t) > n.last
}

// Limits for the blocks that a top-N query reorders at a time by their zone maps.
const (
	sortedTasks    = 4096
	sortedSegments = 16
)

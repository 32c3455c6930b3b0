package scan

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/query/exchange"
	"github.com/tarnlake/tarn/daemon/query/quota"
	"github.com/tarnlake/tarn/daemon/storage/deletion"
)

// Explain reports what Run would read. It opens the segments that the catalog cannot prune, to consult their zone maps
// and indexes, but reads no rows. The caller adds the SQL text of the query.
func (p *Plan) Explain(ctx context.Context, o Opener, s exchange.Cluster) (wire.Explanation, error) {
	e := wire.Explanation{
		Version: int64(p.snap.Version), Segments: p.pruned.requested, Rows: p.pruned.rows,
		PrunedPartition: p.pruned.partition, PrunedZone: p.pruned.zone, Columns: []string{},
	}

	for slot, in := range p.inputs {
		if in.path != nil {
			e.Columns = append(e.Columns, in.path.Text)
		} else if !slices.ContainsFunc(p.searches, func(s *search) bool { return s.slot == slot }) {
			e.Columns = append(e.Columns, in.field.Name)
		}
	}

	var done unread
	if p.limit > 0 {
		var err error
		done, err = p.count(ctx, o, &e)
		if err != nil {
			return e, wrapError(err)
		}
	}

	e.Plan = p.steps(e, done, p.place(s).Explain(yieldOf(p)))
	return e, nil
}

// unread counts the segments and blocks that zone maps and indexes answer without reading rows.
type unread struct {
	segments, blocks int
	opened           int // blocks in segments that were opened and answered by their indexes
}

// text returns the EXPLAIN line for the segments and blocks that are answered without reading rows.
func (u unread) text() string {
	var parts []string
	if u.segments > 0 {
		parts = append(parts, fault.Count(u.segments, "segment"))
	}
	if u.blocks > 0 {
		parts = append(parts, fault.Count(u.blocks, "block"))
	}
	indexes := "their indexes"
	if u.segments+u.blocks == 1 {
		indexes = "its index"
	}
	return fmt.Sprintf("answer %s from %s, without reading rows", strings.Join(parts, " and "), indexes)
}

// count sets the numbers of segments, blocks and rows that the query would read, and returns the counts answered from
// metadata.
func (p *Plan) count(ctx context.Context, o Opener, e *wire.Explanation) (done unread, err error) {
	deleted := &deletion.Files{Open: o.OpenSegment}
	done.segments = p.pruned.summarized
	for _, seg := range p.Segments() {
		if p.answeredBy(seg) {
			done.segments++
			continue
		}
		r, err := p.openSegment(ctx, o, seg)
		if err != nil {
			return done, fmt.Errorf("segment %s: %w", seg.ID, err)
		}
		e.Blocks += r.Blocks()
		if groups, err := groupsFromIndexes(ctx, p, seg, r); err != nil {
			return done, fmt.Errorf("segment %s: %w", seg.ID, err)
		} else if groups != nil {
			done.segments++
			done.opened += r.Blocks()
			continue
		}
		gone, err := p.deletedRows(ctx, deleted, seg)
		if err != nil {
			return done, err
		}
		read := 0
		var out skippedBlocks
		p.blockTasks(ctx, openedSegment{seg: seg, r: r}, gone, &out, func(t task, failed error) bool {
			err = failed
			if err != nil {
				return false
			}
			if _, ok := p.fromZones(t); ok {
				done.blocks++
				return true
			}
			read++
			e.RowsRead += int64(t.rows)
			return true
		})
		if err != nil {
			return done, err
		}
		e.BlocksRead += read
		e.BlocksByIndex += out.index
		if read > 0 {
			e.SegmentsRead++
		}
	}

	return done, ctx.Err()
}

// steps returns the EXPLAIN text, one line per step, last step first.
func (p *Plan) steps(e wire.Explanation, done unread, exchange string) []string {
	var out []string
	add := func(format string, args ...any) { out = append(out, fmt.Sprintf(format, args...)) }
	limited := p.limit < math.MaxInt64
	switch {
	case len(p.order) > 0 && limited:
		add("top %d by %s", p.window(), strings.Join(p.orderBy, ", "))
	case len(p.order) > 0:
		add("sort by %s, in memory (at most %s)", strings.Join(p.orderBy, ", "), quota.SizeText(p.opts.MemoryBytes))
	case limited:
		add("stop after %s", fault.Count(p.window(), "row"))
	}

	if p.offset > 0 {
		add("skip %s", fault.Count(p.offset, "row"))
	}

	add("compute %s", strings.Join(fieldNames(p.schema), ", "))
	if p.groupBy.Having != nil {
		add("keep groups where %s", p.q.Having)
	}

	if p.grouped {
		add("%s", p.groupStep())
	}

	if exchange != "" {
		add("%s", exchange)
	}

	if p.filter != nil {
		add("filter %s", p.q.Where)
	}

	if done.segments+done.blocks > 0 {
		add("%s", done.text())
	}

	most := ""
	if p.topKey != nil && !p.grouped {
		most = "at most " // more blocks may be skipped while the query runs
	}

	add("read %s%d of %s in %s of %s of %s, version %d", most, e.RowsRead, fault.Count(e.Rows, "row"),
		fault.Count(e.BlocksRead, "block"), fault.Count(e.SegmentsRead, "segment"), p.snap.Name, p.snap.Version)
	if e.BlocksByIndex > 0 {
		add("pruned %d of %s by index", e.BlocksByIndex, fault.Count(e.Blocks, "block"))
	}

	if byZone := e.Blocks - e.BlocksRead - e.BlocksByIndex - done.blocks - done.opened; byZone > 0 {
		add("pruned %d of %s by zone map", byZone, fault.Count(e.Blocks, "block"))
	}

	if e.PrunedPartition+e.PrunedZone > 0 {
		add("pruned %d of %s by partition, %d by zone map",
			e.PrunedPartition, fault.Count(e.Segments, "segment"), e.PrunedZone)
	}

	if p.nearest != nil {
		add("search the vector index of %s in each block for the %d nearest rows",
			p.inputs[p.nearest.column.Slot].field.Name, p.nearest.query.K)
	}
	if p.counting != nil {
		add("count the words of bm25 in %s", fault.Count(len(p.counting.segments), "segment"))
	}

	return out
}

func (p *Plan) groupStep() string {
	keys := p.labels[:len(p.groupBy.Keys)]
	aggs := p.labels[len(p.groupBy.Keys):]
	text := "group"
	if len(keys) > 0 {
		text += " by " + strings.Join(keys, ", ")
	}
	if len(aggs) > 0 {
		text += ": " + strings.Join(aggs, ", ")
	}
	return text
}

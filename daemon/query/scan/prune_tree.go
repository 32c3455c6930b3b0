package scan

import (
	"bytes"
	"cmp"
	"context"
	"math"
	"slices"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/index"
)

// pruneCount counts the requested segments and their rows, and the segments that are not read, by reason.
type pruneCount struct {
	requested, partition, zone int
	summarized                 int // answered by the bounds of their subtree
	rows                       int64
}

// pruneSegments sets the segments to read: the requested segments that may contain a result row.
func (p *Plan) pruneSegments(ctx context.Context) error {
	from := p.snap
	if p.q.Segments != nil {
		named, err := p.snap.Named(p.q.Segments)
		if err != nil && (p.q.Take != nil || p.q.IsPart) {
			err = fault.Errorf(fault.VersionNotFound,
				"rows were purged from version %d of table %q after the read was planned", p.snap.Version, p.snap.Name).
				WithHint("create the reader, or split the scan, again")
		}
		if err != nil {
			return err
		}
		from = p.snap.WithSegments(named)
	}

	tree := from.Search(p.searchFields()...)
	p.findOlderTypes(tree)
	p.pruned = pruneCount{requested: tree.Len(), rows: tree.Totals().Rows}
	if p.opts.NoPrune {
		p.segments = from.Segments()
		return nil
	}

	d := descent{p: p, cutoff: p.topCutoff(tree)}
	for seg := range tree.Walk(d.enter) {
		if ctx.Err() != nil {
			return wrapError(ctx.Err())
		}
		d.visit(seg)
	}
	from.Sort(p.segments)
	p.segments = append(p.segments, d.summaries...)
	return nil
}

// searchFields returns the columns whose bounds can prune segments.
func (p *Plan) searchFields() []int32 {
	var fields []int32
	for _, c := range p.columns[forFilter] {
		if c.Path == nil {
			fields = append(fields, c.FieldID)
		}
	}
	if len(fields) == 0 && p.ranksSegments() {
		return []int32{p.topKey.Column.Field}
	}
	return fields
}

// descent is the planner's walk through a tree of segments.
type descent struct {
	p         *Plan
	cutoff    int64              // see Plan.topCutoff
	rows      int64              // readable rows in the segments found so far, at least
	summaries []*catalog.Segment // bounds of the subtrees that answer the query
	zones     int                // of the segments found so far
}

// enter reports whether the segments of a subtree must be visited.
func (d *descent) enter(sub *mvcc.Tree) bool {
	p := d.p
	switch {
	case p.takesAnyRows() && d.rows >= p.window(), d.prunes(sub.Len(), sub.Bounds()...):
		return false
	case p.opts.SkipArchived && sub.Totals().Archived > 0:
		return true
	case slices.ContainsFunc(sub.Bounds(), func(b *catalog.Segment) bool { return !p.answeredBy(b) }):
		return true
	}
	d.summaries = append(d.summaries, sub.Bounds()...)
	p.pruned.summarized += sub.Len()
	return false
}

func (d *descent) visit(seg *catalog.Segment) {
	if d.prunes(1, seg) {
		return
	}
	d.p.segments = append(d.p.segments, d.trimmed(seg))
	if seg.Except == nil && !seg.IsArchived() {
		d.rows += seg.LiveRows()
	}
}

// maxWholeZones is how many zone maps a plan may keep without need, about 1.5 MB.
const maxWholeZones = 16 << 10

// trimmed returns the entry for the plan to keep. In a large plan it has only the zone maps that the query can use,
// because the others are most of its memory, and the cache of manifests does not count an entry that it has evicted.
func (d *descent) trimmed(seg *catalog.Segment) *catalog.Segment {
	d.zones += len(seg.Zones)
	if d.zones <= maxWholeZones || seg.Archived != nil { // a restore needs the whole entry
		return seg
	}

	trimmed := *seg
	trimmed.Zones = nil
	for _, in := range d.p.inputs {
		if in.step == forOutput && !d.p.grouped {
			continue
		}
		if z, ok := seg.Zones.Of(in.field.ID); ok {
			z.Min = bytes.Clone(z.Min) // they point into a page of a manifest
			z.Max = bytes.Clone(z.Max)
			trimmed.Zones = append(trimmed.Zones, index.FieldZone{Field: in.field.ID, Zone: z})
		}
	}
	slices.SortFunc(trimmed.Zones, func(a, b index.FieldZone) int { return cmp.Compare(a.Field, b.Field) })
	return &trimmed
}

// prunes reports whether n segments with these bounds have no result row, and then counts them.
func (d *descent) prunes(n int, bounds ...*catalog.Segment) bool {
	p := d.p
	switch {
	case !p.excludesAll(bounds, p.catalogZones) && (d.cutoff == math.MaxInt64 || p.bestKeyOf(bounds...) <= d.cutoff):
		return false
	case p.excludesAll(bounds, p.partitionZones):
		p.pruned.partition += n
	default:
		p.pruned.zone += n
	}
	return true
}

// excludesAll reports whether zone maps show that no row of the segments passes the filter.
func (p *Plan) excludesAll(segments []*catalog.Segment, zonesOf func(*catalog.Segment) zones) bool {
	return p.pred != nil &&
		!slices.ContainsFunc(segments, func(seg *catalog.Segment) bool {
			return p.pruneBy(seg, zonesOf(seg)) != index.None
		})
}

// takesAnyRows reports whether the query only returns the table's first rows.
func (p *Plan) takesAnyRows() bool { return p.filter == nil && !p.grouped && len(p.order) == 0 }

// isSummary reports whether an element of Plan.segments stands for a subtree; see mvcc.Tree.Bounds.
func isSummary(seg *catalog.Segment) bool { return seg.ID == 0 }

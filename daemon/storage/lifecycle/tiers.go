package lifecycle

import (
	"context"
	"encoding/binary"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/catalog/tablerules"
	"github.com/tarnlake/tarn/format"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/tiering"
	"github.com/tarnlake/tarn/tiering/disktier"
	"github.com/tarnlake/tarn/tiering/policy"
)

// Placer computes each segment's target tier. It caches the newest row time of segments, which are immutable. It is
// safe for concurrent use.
type Placer struct {
	Open   func(context.Context, *catalog.Segment) (*format.Reader, error)
	Now    func() time.Time
	Logger *slog.Logger
	Reads  Reads

	mu       sync.Mutex // guards the caches below
	newest   map[segmentColumn]time.Time
	divided  map[catalog.TableID]tierDivision
	moved    map[readKey]string           // new tiers of the groups that were demoted for lack of space
	cutoffs  map[catalog.TableID][]*Group // replaces moved for large tables; see cutoffsOf
	samples  map[catalog.TableID]spaceSample
	movedAt  time.Time
	policies []string // the storage policies as of movedAt
}

// tierDivision is the target tier of each segment of a table version. It holds no snapshot, which would pin obsolete
// manifests.
type tierDivision struct {
	version        catalog.Version
	computedAt     time.Time
	segmentsByTier map[string]map[catalog.SegmentID]bool
}

// divideEvery is how long a table version's target tiers are cached before they are recomputed from the rows' ages.
const divideEvery = time.Minute

// segmentColumn is the cache key for the newest timestamp in one column of a segment.
type segmentColumn struct {
	segment catalog.SegmentID
	field   int32
}

// Group is the unit that moves between tiers: a partition's segments, or a single segment of an unpartitioned table.
type Group struct {
	Partition []schema.PartitionValue
	Segments  []*catalog.Segment
	Newest    time.Time // the newest row; zero: no row has a time
	Reads     float64   // estimated reads in the last week; 0 if the policy does not use them
	Full      string    // the tier that has no space for the group, or ""
	Err       error     // why a segment's age cannot be read; the group stays where it is
	policy.Decision
}

// Of returns a table's partitions with their target tiers, according to its storage policy and the tiers' last known
// free space.
func (p *Placer) Of(ctx context.Context, t *catalog.Snapshot, by *policy.Policy) []*Group {
	groups := p.groupsByPolicy(ctx, t, by)
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, g := range groups {
		if to := p.demotedTo(t, g); to != "" && policy.Slower(to, g.Tier) {
			g.Full = g.Tier
			g.Tier = to
		}
	}
	return groups
}

// groupsByPolicy returns a table's partitions with their target tiers according to the policy alone.
func (p *Placer) groupsByPolicy(ctx context.Context, t *catalog.Snapshot, by *policy.Policy) []*Group {
	now := p.Now()
	groups := groupsOf(t)
	for _, g := range groups {
		field := t.Schema.Fields[t.Schema.Index(by.By)].ID
		g.Err = p.findNewest(ctx, t.Whole(), g, field)
		if g.Err != nil {
			continue
		}
		if len(by.Keep) > 0 {
			g.Reads = p.Reads.weeklyReads(t.ID, groupKey(g.Segments[0]))
		}
		g.decide(by, now)
	}
	return groups
}

// findNewest sets g.Newest. In a large table g may be part of a partition, whose age then comes from the bounds of its
// subtrees.
func (p *Placer) findNewest(ctx context.Context, t *catalog.Snapshot, g *Group, field int32) error {
	segments := slices.Values(g.Segments)
	if t.IsLarge() && len(g.Partition) > 0 {
		mustDescend := func(sub *mvcc.Tree) bool { return !g.includeBounds(t, sub, field) }
		segments = t.WalkPartition(g.Partition, mustDescend)
	}
	for seg := range segments {
		newest, err := p.newestRow(ctx, t, seg, field)
		if err != nil {
			return fmt.Errorf("the age of segment %s cannot be read: %w", seg.ID, err)
		}
		g.include(newest)
	}
	return nil
}

// includeBounds raises g.Newest to the newest row of a subtree. It returns false if the bounds do not tell that for g's
// partition.
func (g *Group) includeBounds(t *catalog.Snapshot, sub *mvcc.Tree, field int32) bool {
	for _, bounds := range sub.Bounds() {
		newest, known := newestInCatalog(t, bounds, field)
		if !known || !slices.Equal(bounds.Partition, g.Partition) {
			return false
		}
		g.include(newest)
	}
	return true
}

func (g *Group) include(row time.Time) {
	if row.After(g.Newest) {
		g.Newest = row
	}
}

// decide sets a partition's target tier from its age and read count. A partition without any timestamp never ages.
func (g *Group) decide(by *policy.Policy, now time.Time) {
	age := time.Duration(0)
	if !g.Newest.IsZero() {
		age = now.Sub(g.Newest)
	}
	g.Decision = by.At(max(0, age), func(per time.Duration) float64 {
		return g.Reads * float64(per) / float64(policy.Week)
	})
	switch {
	case g.Newest.IsZero():
		g.Next = 0
	case age < 0 && g.Next > 0: // rows of the future
		g.Next -= age
	}
}

func groupsOf(t *catalog.Snapshot) []*Group {
	var all []*Group
	at := map[string]*Group{}
	for seg := range t.All() {
		key := groupKey(seg)
		if at[key] == nil {
			at[key] = &Group{Partition: seg.Partition}
			all = append(all, at[key])
		}
		at[key].Segments = append(at[key].Segments, seg)
	}
	return all
}

// newestRow returns the time of a segment's newest row. Rows without a time never age.
func (p *Placer) newestRow(
	ctx context.Context, t *catalog.Snapshot, seg *catalog.Segment, field int32,
) (time.Time, error) {
	if newest, known := newestInCatalog(t, seg, field); known && (seg.IsArchived() || t.IsLarge()) {
		return newest, nil
	}
	if seg.IsArchived() {
		column := t.Schema.Fields[t.Schema.ByID(field)].Name
		return time.Time{}, fmt.Errorf(
			"segment %s is archived, and the catalog does not know its newest value in column %s", seg.ID, column,
		)
	}

	at := segmentColumn{seg.ID, field}
	p.mu.Lock()
	newest, known := p.newest[at]
	p.mu.Unlock()
	if known {
		return newest, nil
	}

	r, err := p.Open(ctx, seg)
	if err != nil {
		return newest, err
	}
	newest, err = newestValue(r, t.Schemas[seg.SchemaID], field)
	if err != nil {
		return newest, err
	}
	if newest.IsZero() { // no row has a time
		return newest, nil
	}
	p.remember(at, newest)
	return newest, nil
}

// newestInCatalog returns the time of a segment's newest row, from the zone maps in the catalog.
func newestInCatalog(t *catalog.Snapshot, seg *catalog.Segment, field int32) (newest time.Time, known bool) {
	of := t.Schemas[seg.SchemaID]
	i := of.ByID(field)
	if i < 0 {
		return newest, true
	}
	zone, known := seg.Zones.Of(field)
	if len(zone.Max) != 8 {
		return newest, known && zone.Nulls >= zone.Rows
	}
	return timeOf(of.Fields[i].Type, decodeZoneBound(zone.Max)), true
}

// decodeZoneBound decodes an integer in a zone map: 8 bytes in big-endian order, with the sign bit flipped.
func decodeZoneBound(b []byte) int64 { return int64(binary.BigEndian.Uint64(b) ^ (1 << 63)) }

// maxRemembered limits the number of cached segment ages, which take 40 bytes each.
const maxRemembered = 1 << 20

func (p *Placer) remember(at segmentColumn, newest time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.newest == nil || len(p.newest) >= maxRemembered { // most cached segments were merged away
		p.newest = map[segmentColumn]time.Time{}
	}
	p.newest[at] = newest
}

// newestValue returns the largest value of a column in the zone maps of a segment, or the zero time if it has none.
func newestValue(r *format.Reader, of *schema.Schema, field int32) (newest time.Time, err error) {
	i := of.ByID(field)
	if i < 0 || !r.Has(field) {
		return newest, nil
	}
	for b := range r.Blocks() {
		zone, err := r.Zone(field, b)
		if err != nil {
			return newest, err
		}
		if len(zone.Max) != 8 {
			continue
		}
		if value := timeOf(of.Fields[i].Type, decodeZoneBound(zone.Max)); value.After(newest) {
			newest = value
		}
	}
	return newest, nil
}

// timeOf converts a date or timestamp value. Other types, which the column may have had earlier, give the zero time.
func timeOf(t arrow.DataType, value int64) time.Time {
	switch t := t.(type) {
	case *arrow.Date32Type:
		return arrow.Date32(value).ToTime().Add(policy.Day - 1) // a date lasts until the end of the day
	case *arrow.TimestampType:
		return arrow.Timestamp(value).ToTime(t.Unit)
	}
	return time.Time{}
}

// ByTier returns the merge job's input: all small tables, without the segments that have copies in vaults. A table with
// a storage policy appears once per target tier, with the segments that belong there. Segments whose age cannot be read
// are left out.
func (p *Placer) ByTier(view *catalog.State) []*catalog.Snapshot {
	p.updateRoom(view)
	var all []*catalog.Snapshot
	divided := map[catalog.TableID]tierDivision{}
	for _, t := range SmallTables(view) {
		by := tablerules.PolicyOf(t.Options)
		if by == nil {
			all = append(all, onlyOnDisks(view, t))
			continue
		}
		d := p.divisionOf(t, by)
		divided[t.ID] = d
		for _, t := range d.split(t) {
			all = append(all, onlyOnDisks(view, t))
		}
	}

	p.mu.Lock()
	defer p.mu.Unlock()
	p.divided = divided
	return all
}

// Divide is ByTier for some partitions of one table, or any Subset of a large table. It uses the free space that ByTier
// last found.
func (p *Placer) Divide(view *catalog.State, t *catalog.Snapshot) []*catalog.Snapshot {
	all := []*catalog.Snapshot{t}
	if by := tablerules.PolicyOf(t.Options); by != nil {
		all = p.divide(t, by).split(t)
	}
	for i, t := range all {
		all[i] = onlyOnDisks(view, t)
	}
	return all
}

// onlyOnDisks returns a table without the segments that have copies in vaults. A merge would invalidate these copies.
func onlyOnDisks(view *catalog.State, t *catalog.Snapshot) *catalog.Snapshot {
	if view.Following() != nil && (!naming.IsSystemTable(t.Name) || naming.IsRestoredAudit(t.Name)) {
		return t.WithSegments(nil) // a merge would make them differ from those of the other cluster
	}

	by := tablerules.PolicyOf(t.Options)
	toVaults := by != nil && by.Vaults != nil
	if len(view.Vaults.All()) == 0 || (!toVaults && t.Totals().Archived == 0) {
		return t
	}
	isInVault := func(seg *catalog.Segment) bool {
		if seg.IsArchived() {
			return true
		}
		return toVaults && (seg.Archived != nil || len(view.Vaults.CopiesOf(seg.ID)) > 0)
	}
	return t.WithSegments(slices.DeleteFunc(t.Segments(), isInVault))
}

// updateRoom finds the partitions that do not fit on their tier. A recent result for the same policies is reused.
func (p *Placer) updateRoom(view *catalog.State) {
	now := p.Now()
	var policies []string
	for _, t := range view.Tables() {
		if t.Options.StoragePolicy != "" {
			policies = append(policies, t.Options.StoragePolicy)
		}
	}

	p.mu.Lock()
	passed := now.Sub(p.movedAt)
	same := slices.Equal(policies, p.policies)
	p.mu.Unlock()
	isRecent := 0 <= passed && passed < divideEvery
	if same && (isRecent || len(policies) == 0) {
		return
	}

	moved, cutoffs := p.makeRoom(view)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.moved = moved
	p.cutoffs = cutoffs
	p.movedAt = now
	p.policies = policies
	p.divided = nil
}

// divisionOf splits a table's segments by target tier, reusing a recent result for the same table version.
func (p *Placer) divisionOf(t *catalog.Snapshot, by *policy.Policy) tierDivision {
	now := p.Now()
	p.mu.Lock()
	last := p.divided[t.ID]
	p.mu.Unlock()
	passed := now.Sub(last.computedAt)
	isRecent := 0 <= passed && passed < divideEvery
	if last.version == t.Version && isRecent {
		return last
	}
	return p.divide(t, by)
}

func (p *Placer) divide(t *catalog.Snapshot, by *policy.Policy) tierDivision {
	on := map[string]map[catalog.SegmentID]bool{}
	for _, g := range p.Of(context.Background(), t, by) {
		if g.Err != nil {
			p.Logger.Warn("cannot determine the age of rows; they stay on their tier",
				"table", t.Name, "segments", len(g.Segments), "error", g.Err)
			continue
		}
		if on[g.Tier] == nil {
			on[g.Tier] = map[catalog.SegmentID]bool{}
		}
		for _, seg := range g.Segments {
			on[g.Tier][seg.ID] = true
		}
	}
	return tierDivision{t.Version, p.Now(), on}
}

// split returns a snapshot of t for each target tier, with the segments that belong on that tier.
func (d tierDivision) split(t *catalog.Snapshot) (tables []*catalog.Snapshot) {
	for _, tier := range disktier.Names {
		if d.segmentsByTier[tier] == nil {
			continue
		}
		segments := slices.DeleteFunc(t.Segments(), func(seg *catalog.Segment) bool {
			return !d.segmentsByTier[tier][seg.ID]
		})
		tables = append(tables, t.On(tier, profileOn(tier)).WithSegments(segments))
	}
	return tables
}

// profileOn returns the compression for a tier: rows that are seldom read are stored as small as possible.
func profileOn(tier string) string {
	if tiering.IsSlow(tier) {
		return "compact"
	}
	return ""
}

// Why explains a partition's target tier to the user. by is the table's storage policy.
func (g *Group) Why(by *policy.Policy) string {
	if g.Err != nil {
		return g.Err.Error()
	}
	newest := fmt.Sprintf("the newest %s is %s", by.By, g.Newest.UTC().Format(time.DateOnly))
	if g.Newest.IsZero() {
		newest = fmt.Sprintf("no row has a value in %s", by.By)
	}
	if g.Kept != nil {
		return fmt.Sprintf("%s, but rows were read about %.0f times in a week", newest, g.Reads)
	}
	if g.Full != "" {
		return fmt.Sprintf("%s, but the disks of tier %s are full, and newer partitions have priority", newest, g.Full)
	}
	if g.Expired {
		return newest + ", and rows are deleted after " + policy.Text(by.Delete)
	}
	return newest
}

package merge

import (
	"cmp"
	"slices"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/storage/shards"
	"github.com/tarnlake/tarn/daemon/write/ingest"
	"github.com/tarnlake/tarn/daemon/write/segment"
	"github.com/tarnlake/tarn/internal/schema"
)

// The policy is tiered: within a partition, segments of similar size form a tier, and fanIn of them are merged into one
// that is about fanIn times as large. So a row is written once for each tier, and a tier has fewer than fanIn segments,
// except for those that wait for a merge. Example with a target of 256 MiB: 8 segments of 4 MiB become one of 32 MiB,
// and 8 of these become a final one. See docs/internals/writes.md#merges.
const (
	// DefaultTarget is the target size of a merged segment, in stored bytes.
	DefaultTarget = ingest.DefaultTarget

	fanIn     = 8  // segments of a tier that are merged into one
	maxInputs = 64 // inputs of one merge; each is an open file with a block in memory
	maxTotal  = 8  // size limit for the inputs of one merge, in targets

	// An event log (segment.IsEventLog) commits many times a second, and is mostly read by offset or time. So it has
	// more segments, and is merged less often.
	topicFanIn = 32
	// so that one merge makes a full segment; rowSources has one byte for an input's number
	topicMaxInputs   = 256
	topicCompression = 4         // of a merged segment, relative to the uncompressed level 0 segments
	minUncompressed  = 256 << 10 // bytes from which such a segment is compressed even if it stays alone

	// FinalLevel is the level of a segment that is large enough. The lower levels are the size tiers; fresh
	// segments have level 0.
	FinalLevel = mvcc.FinalLevel

	// large is the first size tier whose merges are slow. These merges have a separate worker, so that fresh segments
	// do not wait for them.
	large = 4
)

// Job is one merge. Each Part (partition) gets separate output segments, which then form stripes.
type Job struct {
	Table *catalog.Snapshot
	Parts []Part
	Tier  int // the inputs' size tier; FinalLevel: the inputs are only moved into stripes

	shrinksIn *shards.StorageClass // of the inputs and outputs of a shrinkJob; nil for other jobs

	isOfTombstones bool // no version contains the inputs; see MergeTombstones
}

// Part lists a merge's input segments from one partition.
type Part struct {
	Values []schema.PartitionValue
	Inputs []*catalog.Segment // rows with equal sort keys keep this order
}

// inOneSchema returns a job for the inputs that have the schema of the first input, and whose outputs keep it.
func (j *Job) inOneSchema() *Job {
	id := j.Parts[0].Inputs[0].SchemaID
	next := &Job{Table: j.Table.WithSchema(id), Tier: j.Tier, shrinksIn: j.shrinksIn}
	for _, p := range j.Parts {
		p.Inputs = slices.DeleteFunc(slices.Clone(p.Inputs), func(s *catalog.Segment) bool { return s.SchemaID != id })
		if len(p.Inputs) > 0 {
			next.Parts = append(next.Parts, p)
		}
	}
	return next
}

// Bytes returns the stored size of all inputs.
func (j *Job) Bytes() int64 {
	var total int64
	for _, p := range j.Parts {
		total += p.bytes()
	}
	return total
}

func (p Part) bytes() (total int64) {
	for _, s := range p.Inputs {
		total += s.Bytes
	}
	return total
}

// isFresh reports whether the inputs are level 0 segments without deleted rows. The output of any other merge depends
// only on its rows, so that no symbol table keeps fragments of deleted values.
func (p Part) isFresh() bool {
	return !slices.ContainsFunc(p.Inputs, func(s *catalog.Segment) bool { return s.Level > 0 || s.Deleted != nil })
}

func (p Part) rows() (total int64) {
	for _, s := range p.Inputs {
		total += s.LiveRows()
	}
	return total
}

// Policy decides what to merge. It is a pure function of its fields and a snapshot.
type Policy struct {
	Target int64 // bytes

	// Skip excludes segments that cannot be read or belong to another node. Nil excludes
	// none.
	Skip func(table catalog.TableID, partition string, s *catalog.Segment) bool

	// Width is the number of data shards of a stripe; 1: merged segments are stored as
	// copies; 0: no stripe can be written now. Placement says how a segment is stored.
	Width     int
	Placement func(catalog.SegmentID) Placement

	// WaitedLongEnough reports whether a fresh segment should stop waiting for more segments to merge with. Nil: never.
	WaitedLongEnough func(catalog.SegmentID) bool
}

// Placement says whether a segment is stored with its table's storage tier and redundancy scheme.
type Placement uint8

// Placements of a segment.
const (
	Final     Placement = iota // as it should be
	Unstriped                  // stored as copies; moves into a stripe once there are enough segments for one
	Misplaced                  // on the wrong tier or in a stripe of another scheme; moves even if it is alone
)

// full returns the size in bytes from which a table's segments are no longer merged with other segments: 3/4 of the
// target size. A topic has smaller segments, which saves one encoding of each record, unless compaction will shrink
// them.
func (p Policy) full(t *catalog.Snapshot) int64 {
	if t.Traits().HasSmallSegments(t.Options) {
		return min(p.Target*3/4, segment.FullTopicSegment)
	}
	return p.Target * 3 / 4
}

// hasMergeable returns a predicate that reports whether any of a table's summarized segments is in a size tier below
// FinalLevel.
func (p Policy) hasMergeable(t *catalog.Snapshot) func(mvcc.Totals) bool {
	full := p.full(t)
	return func(sum mvcc.Totals) bool { return sum.Smallest < full }
}

// tier returns a segment's size tier for size-tiered merging, not its storage tier. It is never below the segment's
// level, so each merge moves its rows to a higher size tier.
func (p Policy) tier(t *catalog.Snapshot, s *catalog.Segment) int {
	switch {
	case s.Level >= FinalLevel || s.Bytes >= p.full(t):
		return FinalLevel
	case isUncompressed(t, s): // consecutive commits are merged, so that the outputs have disjoint offsets
		return 0
	}
	tier := 5
	for size := p.Target / fanIn; tier > 0 && s.Bytes < size; size /= fanIn {
		tier--
	}
	return max(tier, s.Level)
}

// levelOf returns the level for the output segments of a merge in a size tier.
func (p Policy) levelOf(t *catalog.Snapshot, tier, segments int, bytes int64) int {
	if tier == FinalLevel || segments > 1 || bytes >= p.full(t) {
		return FinalLevel
	}
	return min(tier+1, FinalLevel-1)
}

// tierBucket identifies a partition and a size tier. Segments in the same bucket are merged with each other.
type tierBucket struct {
	partition string
	tier      int
	schema    int // 0 unless the table keeps the schemas of its segments
}

// tierBuckets groups the segments in size tiers [from, to) by partition and tier, in commit order.
func (p Policy) tierBuckets(t *catalog.Snapshot, from, to int) map[tierBucket][]*catalog.Segment {
	all := map[tierBucket][]*catalog.Segment{}
	wouldInflate := inflationTest(t)
	for s := range t.All() {
		tier := p.tier(t, s)
		if tier < from || tier >= to || wouldInflate(s) {
			continue
		}
		at := tierBucket{partition: schema.PartitionKey(s.Partition), tier: tier}
		if t.Traits().KeepsSchemas {
			at.schema = s.SchemaID
		}
		if p.Skip == nil || !p.Skip(t.ID, at.partition, s) {
			all[at] = append(all[at], s)
		}
	}
	return all
}

// inflationTest returns a predicate for the segments whose merge would occupy a worker with writing nulls, as after ADD
// COLUMN x BINARY(1000000). They stay as they are.
func inflationTest(t *catalog.Snapshot) func(*catalog.Segment) bool {
	const maxRowBytes, maxSegmentBytes = 16 << 10, 64 << 20
	rowBytes := map[int]int64{} // by schema
	return func(s *catalog.Segment) bool {
		older := t.Schemas[s.SchemaID]
		if older == nil || older == t.Schema {
			return false
		}
		added, isKnown := rowBytes[s.SchemaID]
		if !isKnown {
			added = addedRowBytes(older, t.Schema)
			rowBytes[s.SchemaID] = added
		}
		return added > maxRowBytes && s.LiveRows() > maxSegmentBytes/added
	}
}

// isUncompressed reports whether a commit has left the compression of a segment to a merge.
func isUncompressed(t *catalog.Snapshot, s *catalog.Segment) bool {
	return s.Level == 0 && s.Bytes < segment.FullTopicSegment && segment.IsEventLog(t)
}

// maxInputsOf returns the maximum number of inputs for a merge of a table.
func maxInputsOf(t *catalog.Snapshot) int {
	if segment.IsEventLog(t) {
		return topicMaxInputs
	}
	return maxInputs
}

// isDue reports whether the segments of a size tier are enough for a merge.
func (p Policy) isDue(t *catalog.Snapshot, segments []*catalog.Segment) bool {
	if len(segments) < fanIn {
		return false
	}
	if !segment.IsEventLog(t) {
		return true
	}
	goal := p.full(t)
	output := int64(0)
	for _, s := range segments {
		if isUncompressed(t, s) {
			goal = min(goal, segment.FullTopicSegment) // so that they do not pile up
			output += s.Bytes / topicCompression
		} else {
			output += s.Bytes
		}
	}

	// If one merge can make a segment of that size, it waits for enough inputs, so that no second merge is needed.
	enough := goal * 5 / 4
	n := int64(len(segments))
	return output >= enough || (n >= topicFanIn && output*int64(maxInputsOf(t))/n < enough)
}

// Next returns the next merge for size tiers [from, to), or nil. The partition and size tier with the most segments
// goes first.
func (p Policy) Next(t *catalog.Snapshot, from, to int) *Job {
	var best tierBucket
	most := 0
	all := p.tierBuckets(t, from, to)
	for at, segments := range all {
		n := len(segments)
		if at.tier < FinalLevel && p.isDue(t, segments) && (n > most || (n == most && at.before(best))) {
			best = at
			most = n
		}
	}

	if most > 0 {
		inputs := p.cut(t, all[best])
		return &Job{Table: t, Tier: best.tier, Parts: []Part{{inputs[0].Partition, inputs}}}
	}

	if job := p.rewriteOutdated(t, all); job != nil {
		return job
	}
	if job := p.moveMisplaced(t, all); job != nil || to <= FinalLevel {
		return job
	}

	// A stripe has segments of several partitions, but of one schema.
	bySchema := map[int]map[tierBucket][]*catalog.Segment{}
	for at, segments := range all {
		if bySchema[at.schema] == nil {
			bySchema[at.schema] = map[tierBucket][]*catalog.Segment{}
		}
		bySchema[at.schema][at] = segments
	}
	for _, buckets := range bySchema {
		if job := p.stripeJob(t, buckets); job != nil {
			return job
		}
	}
	return nil
}

// rewriteOutdated returns a merge for the small segments of one partition that lack the table's sort key or indexes.
func (p Policy) rewriteOutdated(t *catalog.Snapshot, all map[tierBucket][]*catalog.Segment) *Job {
	if p.Width == 0 || t.Layout.Since == 0 {
		return nil
	}
	var first tierBucket
	var inputs []*catalog.Segment
	for at, segments := range all {
		isEarliest := inputs == nil || at.before(first)
		if at.tier >= FinalLevel || !isEarliest {
			continue
		}
		outdated := base.Omit(segments, func(s *catalog.Segment) bool { return !t.IsOutdated(s) })
		if len(outdated) > 0 {
			first = at
			inputs = p.cut(t, outdated)
		}
	}
	if inputs == nil {
		return nil
	}
	return &Job{Table: t, Tier: first.tier, Parts: []Part{{inputs[0].Partition, inputs}}}
}

// moveMisplaced returns a merge for small segments that are too few for a regular merge, but have the wrong storage
// tier or scheme, many deleted rows, or no compression. Level 0 segments wait for a while, because more of them may
// come.
func (p Policy) moveMisplaced(t *catalog.Snapshot, all map[tierBucket][]*catalog.Segment) *Job {
	if p.Width == 0 {
		return nil
	}
	mayMove := t.Options.Tier != "" || t.Options.Scheme != "" // only such tables have segments in the wrong place
	for at, segments := range all {
		misplaced := slices.DeleteFunc(slices.Clone(segments), func(s *catalog.Segment) bool {
			wastesSpace := isUncompressed(t, s) && s.Bytes >= minUncompressed
			return (!wastesSpace && !hasManyDeleted(s) && (!mayMove || p.Placement(s.ID) != Misplaced)) ||
				(s.Level == 0 && (p.WaitedLongEnough == nil || !p.WaitedLongEnough(s.ID)))
		})
		if at.tier < FinalLevel && len(misplaced) > 0 {
			inputs := p.cut(t, misplaced)
			return &Job{Table: t, Tier: at.tier, Parts: []Part{{inputs[0].Partition, inputs}}}
		}
	}
	return nil
}

// hasManyDeleted reports whether a fifth of a segment's rows are deleted, so that it should be rewritten.
func hasManyDeleted(s *catalog.Segment) bool {
	return 5*(s.Rows-s.LiveRows()) >= s.Rows && s.Deleted != nil
}

func (s tierBucket) before(o tierBucket) bool {
	return cmp.Or(cmp.Compare(s.tier, o.tier), cmp.Compare(s.partition, o.partition),
		cmp.Compare(s.schema, o.schema)) < 0
}

// cut returns the oldest segments, up to the limits of one merge.
func (p Policy) cut(t *catalog.Snapshot, segments []*catalog.Segment) []*catalog.Segment {
	n := 0
	total := int64(0)
	for n < min(len(segments), maxInputsOf(t)) && (n < 2 || total+segments[n].Bytes <= maxTotal*p.Target) {
		total += segments[n].Bytes
		n++
	}
	return segments[:n]
}

// stripeJob returns a job that rewrites full-size segments that are stored as copies, have the wrong storage tier or
// scheme, have many deleted rows, or are outdated. It puts the largest segments into one stripe, because parity is as
// long as the stripe's longest segment.
func (p Policy) stripeJob(t *catalog.Snapshot, all map[tierBucket][]*catalog.Segment) *Job {
	var unstriped []*catalog.Segment
	enough := p.Width
	for at, segments := range all {
		for _, s := range segments {
			if at.tier != FinalLevel || s.Rows == 0 || p.Width == 0 {
				continue
			}
			placement := p.Placement(s.ID)
			if hasManyDeleted(s) || t.IsOutdated(s) {
				placement = Misplaced
			}
			switch placement {
			case Unstriped:
				unstriped = append(unstriped, s)
			case Misplaced:
				unstriped = append(unstriped, s)
				enough = 1
			}
		}
	}

	if len(unstriped) == 0 || len(unstriped) < enough {
		return nil
	}

	slices.SortFunc(unstriped, func(a, b *catalog.Segment) int {
		return cmp.Or(cmp.Compare(b.Bytes, a.Bytes), cmp.Compare(a.ID, b.ID))
	})
	job := &Job{Table: t, Tier: FinalLevel}
	for _, s := range unstriped[:min(p.Width, len(unstriped))] {
		job.Parts = append(job.Parts, Part{s.Partition, []*catalog.Segment{s}})
	}

	return job
}

// Backlog counts a table's level 0 segments in the partitions that have enough segments for a merge. An event log has
// an allowance of 192 segments, because its merges wait for more inputs.
func (p Policy) Backlog(t *catalog.Snapshot) (waiting int) {
	for _, segments := range p.tierBuckets(t, 0, FinalLevel) {
		if !p.isDue(t, segments) {
			continue
		}
		for _, s := range segments {
			if s.Level == 0 {
				waiting++
			}
		}
	}
	return max(0, waiting-(maxInputsOf(t)-maxInputs))
}

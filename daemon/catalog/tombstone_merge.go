package catalog

import (
	"cmp"
	"slices"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/internal/schema"
)

func init() { register(&MergeTombstones{}) }

// MergeTombstones replaces tombstone segments that no version contains by one with the same rows. It adds no version.
// The inputs must be in one result of MergeableTombstones, and the output gets the versions of the newest input.
type MergeTombstones struct {
	Table    TableID              `json:"table"`
	Epoch    Epoch                `json:"epoch"`
	Inputs   []SegmentID          `json:"inputs"`
	Output   Segment              `json:"output"`   // only the fields that describe the file
	Deletion topology.Shard       `json:"deletion"` // a deletion file with all rows of Output
	Stripes  []topology.NewStripe `json:"stripes"`  // they hold both files
}

func (*MergeTombstones) kind() changeKind { return changeKind{"merge_tombstones", routine} }

func (*MergeTombstones) audit(*State, Result) audit.Entry { return audit.Entry{} }

func (c *MergeTombstones) apply(s *State) (Result, error) {
	if s.TableStore.IsReferenced(c.Output.ID) { // the proposal was repeated
		return Result{}, nil
	}
	inputs := c.findInputs(s)
	if inputs == nil {
		return Result{}, fault.Errorf(fault.Conflict, "the tombstones of a merge were changed concurrently")
	}
	files := StageSegments{
		Epoch:     c.Epoch,
		Segments:  []StagedSegment{{New: &c.Output}},
		Deletions: []topology.Shard{c.Deletion},
		Stripes:   c.Stripes,
	}
	if err := files.admitFiles(s); err != nil {
		return Result{}, err
	}

	newest := inputs[len(inputs)-1]
	out := c.Output
	out.SchemaID = newest.SchemaID
	out.Partition = newest.Partition
	out.Tombstones = true
	out.Added = newest.Added
	out.Removed = newest.Removed
	out.Deleted = &mvcc.Deleted{Version: out.Added, File: c.Deletion.Segment, Rows: out.Rows, Bytes: c.Deletion.Bytes}
	next := []*Segment{&out}
	for _, seg := range inputs {
		replaced := *seg
		replaced.Tombstones = false
		next = append(next, &replaced)
	}

	t := *s.TableStore.referrer(c.Table)
	s.Topology = s.Topology.AddStripes(c.Stripes)
	s.TableStore.swapEntries(&t, inputs, next)
	t.tombstoneMerges = append(slices.Clip(t.tombstoneMerges), tombstoneMerge{s.index, s.time, c.Inputs})
	s.TableStore.set(t.publish())
	return Result{}, nil
}

// findInputs returns the entries of the inputs in table order, or nil if they cannot be merged.
func (c *MergeTombstones) findInputs(s *State) []*Segment {
	for _, group := range s.MergeableTombstones(c.Table) {
		inputs := slices.DeleteFunc(group, func(seg *Segment) bool { return !slices.Contains(c.Inputs, seg.ID) })
		if len(inputs) > 0 && len(inputs) == len(c.Inputs) {
			return inputs
		}
	}
	return nil
}

// MergeableTombstones returns groups of a table's tombstone segments that no version contains, each in table order. The
// members of a group apply to the same versions, whatever is rolled back or cloned later.
func (s *State) MergeableTombstones(id TableID) (groups [][]*Segment) {
	t, ok := s.TableStore.tables.Get(id)
	if !ok || s.Protocol() < 2 || s.follow != nil || t.Entries().Len()-t.Live().Len() < 2 {
		return nil
	}

	type groupKey struct {
		schema         int
		partition      string
		added, removed int // the number of boundaries below these versions
	}
	places := map[groupKey]int{}
	var boundaries []Version
	for seg := range t.RemovedTombstones() {
		isSpecial := seg.From != 0 || seg.IsArchived() || t.OperationOf(seg.Removed) == mvcc.OperationRestore
		if isSpecial || t.retainsEntry(seg) {
			continue
		}
		if boundaries == nil {
			boundaries = t.tombstoneBoundaries()
		}
		key := groupKey{schema: seg.SchemaID, partition: schema.PartitionKey(seg.Partition)}
		key.added, _ = slices.BinarySearch(boundaries, seg.Added)
		key.removed, _ = slices.BinarySearch(boundaries, seg.Removed)
		place, isKnown := places[key]
		if !isKnown {
			place = len(groups)
			places[key] = place
			groups = append(groups, nil)
		}
		groups[place] = append(groups[place], seg)
	}
	return groups
}

// tombstoneBoundaries returns the sorted versions with which those of a tombstone segment may be compared; see
// UndoneAt. The mark is among them, because tombstones would never expire if they could always join newer ones.
func (t *tableState) tombstoneBoundaries() []Version {
	all := []Version{t.tombstoneMark.Version}
	for _, c := range t.Commits() {
		all = append(all, c.Version, c.LastTruncate)
		if to, ok := c.RolledBackTo(); ok {
			all = append(all, to)
		}
	}
	for _, h := range t.legalHolds {
		c := cmp.Or(h.Commit, &Commit{})
		all = append(all, c.Version, c.LastTruncate)
	}
	slices.Sort(all)
	return all
}

// tombstoneMerge retains the inputs of a MergeTombstones for the readers of earlier states. Their entries stay in the
// table, without Segment.Tombstones. Its JSON is part of the disk format.
type tombstoneMerge struct {
	Index  uint64      `json:"index"`
	Time   time.Time   `json:"time"`
	Inputs []SegmentID `json:"inputs"`
}

// mergedTombstonesKeep is how long an upsert may search the tombstones of a state that it has not pinned.
const mergedTombstonesKeep = 5 * time.Minute

// lastingTombstoneMerges returns the merges whose inputs an upsert, a transaction or a backup may still read.
func (t *tableState) lastingTombstoneMerges(now time.Time, inUse []TableVersion) []tombstoneMerge {
	return base.Omit(t.tombstoneMerges, func(m tombstoneMerge) bool {
		isEarlier := func(v TableVersion) bool { return v.Table == allTables && uint64(v.Version) < m.Index }
		age := now.Sub(m.Time).Abs() // the clock may have been set back
		return age > mergedTombstonesKeep && !slices.ContainsFunc(inUse, isEarlier)
	})
}

// orMergedTombstones extends a test for the entries that outlast their versions to the inputs of t.tombstoneMerges.
func (t *tableState) orMergedTombstones(outlasts func(*Segment) bool) func(*Segment) bool {
	inputs := map[SegmentID]bool{}
	for _, m := range t.tombstoneMerges {
		for _, id := range m.Inputs {
			inputs[id] = true
		}
	}
	return func(seg *Segment) bool { return (inputs[seg.ID] && !seg.Tombstones) || outlasts(seg) }
}

package catalog

import (
	"slices"
	"sort"
	"time"

	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/daemon/catalog/collections"
	"github.com/tarnlake/tarn/fault"
)

// Old versions keep segments that were merged away, so a table takes more space than its rows. For
// example, a row that is appended alone takes 4 KiB in its first segment, and after merges a few
// bytes. Without a limit, the old segments of a table that is written steadily take seventy times
// the space of its rows.
//
// So old versions may take as much space as the newest version, and a little more. If they need
// more, first the versions between full minutes go, then the oldest. See
// docs/decisions/0124-space-of-old-versions.md.
const (
	// minHistoryBytes is the minimum space budget for a table's old versions.
	minHistoryBytes = 1 << 20

	// readersKeep is the minimum lifetime of a version. Within this time the leader learns which versions are being read.
	readersKeep = 10 * time.Second

	// fileBlock is the file system's allocation unit.
	fileBlock = 4096
)

// spaceFor returns the space budget for a table's old versions, given the size of its newest version. An eighth is added
// because merged segments are smaller than their inputs, and the versions before a table's first merge should fit.
func spaceFor(newest int64) int64 { return max(minHistoryBytes, newest+newest/8) }

// DiskSpace returns the space that a file of this size takes on a disk.
func DiskSpace(bytes int64) int64 { return (bytes + fileBlock - 1) / fileBlock * fileBlock }

// history is the versions of a table, with the space that old versions take.
type history struct {
	table    *table
	versions []Commit
	replaced []replacedSegment
	limit    int64            // space budget for the replaced segments
	read     map[Version]bool // versions that queries read
}

// replacedSegment is a segment that only old table versions contain: those at the indexes first to end-1 of the table's history.
type replacedSegment struct {
	first, end int
	space      int64
}

func newHistory(t *table, versions collections.List[Commit], read map[Version]bool) *history {
	h := &history{table: t, versions: versions.View(), read: read}
	newest := int64(0)
	for s := range t.lastEntries() {
		if s.Removed == 0 {
			newest += DiskSpace(s.Bytes)
			continue
		}
		first, _ := findVersion(h.versions, s.Added)
		end, _ := findVersion(h.versions, s.Removed)
		if first < end {
			h.replaced = append(h.replaced, replacedSegment{first, end, DiskSpace(s.Bytes)})
		}
	}

	h.limit = spaceFor(newest)
	return h
}

// affordable returns the table versions that fit into the disk space budget for old versions.
func (h *history) affordable(now time.Time) collections.List[Commit] {
	secure := h.secure(now)
	full, between := h.byBoundary(min(h.outdated(now), secure), secure, now)
	kept := make([]bool, len(h.versions))
	for i, c := range h.versions {
		kept[i] = i >= secure || h.read[c.Version]
	}

	// A query by timestamp must not resolve to a much older version that stays only because it is being read.
	oldestRead := slices.Index(kept, true)
	for _, i := range full {
		kept[i] = kept[i] || i > oldestRead
	}

	order := slices.Concat(full, between)
	fit := sort.Search(len(order), func(n int) bool { return h.space(with(kept, order[:n+1])) > h.limit })
	kept = with(kept, order[:fit])
	if !slices.Contains(kept, false) {
		return collections.ListOf(h.versions)
	}

	var stay []Commit
	for i, c := range h.versions {
		if kept[i] {
			stay = append(stay, c)
		}
	}

	return collections.ListOf(stay)
}

// with returns a copy of kept, which flags the table versions to retain, with the indexes in more also set.
func with(kept []bool, more []int) []bool {
	kept = slices.Clone(kept)
	for _, i := range more {
		kept[i] = true
	}
	return kept
}

// secure returns the index in a table's history from which versions are kept regardless of the disk space budget: versions that a query
// may have begun to read, and versions that the table options require. A RetainFor up to the default requires nothing, because its
// purpose is to save space.
func (h *history) secure(now time.Time) int {
	o := h.table.options // zero where unset
	keepFor := readersKeep
	if o.RetainFor > DefaultRetainFor {
		keepFor = o.RetainFor
	}
	return max(0, min(h.replacedSince(now.Add(-keepFor)), len(h.versions)-int(min(o.RetainVersions, 1<<31))))
}

// replacedSince returns the index, in a table's history, of the version that was current at the given time.
func (h *history) replacedSince(at time.Time) int {
	return sort.Search(len(h.versions)-1, func(i int) bool { return !h.versions[i+1].Time.Before(at) })
}

// outdated returns the index in a table's history before which versions must expire, because they contain segments that were replaced
// more than the retention period (RetainFor) ago.
func (h *history) outdated(now time.Time) (first int) {
	old := h.replacedSince(now.Add(-h.table.newest.Options.RetainFor))
	for _, s := range h.replaced {
		if s.end <= old {
			first = max(first, s.end)
		}
	}
	return first
}

// byBoundary splits the table versions at the indexes first to end-1, newest first, into versions that were current at a full minute or
// hour, which retention prefers, and the rest.
func (h *history) byBoundary(first, end int, now time.Time) (full, between []int) {
	for i := end - 1; i >= first; i-- {
		c := h.versions[i]
		if c.newestAtBoundary(h.versions[i+1], spacing(now.Sub(c.Time))) {
			full = append(full, i)
		} else {
			between = append(between, i)
		}
	}
	return full, between
}

// space returns the disk space of the segments that only old table versions need, if the versions flagged in kept are retained.
func (h *history) space(kept []bool) (total int64) {
	before := make([]int, len(kept)+1) // how many kept versions come before a position
	for i, k := range kept {
		before[i+1] = before[i] + btoi(k)
	}
	for _, s := range h.replaced {
		if before[s.end] > before[s.first] {
			total += s.space
		}
	}
	return total
}

// Entries returns a table's newest snapshot, its retained versions and their segment entries, in order. The table is found by
// id, or by name if the id is "". Do not change the results, because they are shared.
func (s *State) Entries(name, id string) (*Snapshot, []Commit, collections.Sorted[*Segment], error) {
	t, err := s.tableOf(name, id)
	if err != nil {
		return nil, nil, collections.Sorted[*Segment]{}, err
	}
	return t.newest, t.commits.View(), t.all, nil
}

// EntriesOf returns a segment's catalog entries in a table, oldest first: each row deletion or rollback adds an entry. It fails with
// fault.VersionNotFound if there are none.
func (ts *TableStore) EntriesOf(table *Snapshot, segment string) (found []*Segment, _ error) {
	id, _ := ParseSegmentID(segment) // no segment has id 0
	ref, onDisk := ts.segments.Get(id)
	if t, ok := ts.tables.Get(table.ID); ok {
		for seg := range t.all.From(&Segment{ID: id, Added: ref.added}) {
			if seg.ID == id {
				found = append(found, seg)
			} else if onDisk || found != nil {
				break
			}
		}
	}
	if found == nil {
		return nil, fault.Errorf(fault.VersionNotFound, "no retained version of table %q has segment %.40q", table.Name, segment).
			WithHint("read a newer version; to keep versions longer: tarn table alter %s set retain-for=TIME", table.Name)
	}
	return found, nil
}

// Stored returns a table snapshot with the given schema and all rows of the given segments, including deleted rows. Its version is the
// newest that contains the last segment. The table is found by id, or by name if the id is "". See expr.Query.Stored.
func (s *State) Stored(name, id string, schemaID int, segments []string) (*Snapshot, error) {
	t, err := s.tableOf(name, id)
	if err != nil {
		return nil, err
	}
	if t.schemas[schemaID] == nil || len(segments) == 0 {
		return nil, fault.Errorf(fault.InvalidArgument, "reading stored rows of table %q requires segments and a valid schema id", t.name)
	}

	whole := make([]*Segment, len(segments))
	for i, id := range segments {
		entries, err := s.TableStore.EntriesOf(t.newest, id)
		if err != nil {
			return nil, err
		}
		seg := *entries[len(entries)-1]
		if seg.SchemaID > schemaID {
			return nil, fault.Errorf(fault.InvalidArgument, "segment %s of table %q is newer than schema %d", id, t.name, schemaID)
		}
		seg.Deleted = nil
		whole[i] = &seg
	}

	commit := t.lastCommit()
	if i, _ := findVersion(t.commits.View(), whole[len(whole)-1].Removed); i > 0 {
		commit = t.commits.View()[i-1]
	}
	commit.SchemaID = schemaID
	stored := t.snapshot(commit, func() []*Segment { return whole })
	stored.Stored = true
	return stored, nil
}

// KeptSegments returns the distinct segments of all retained versions of a table, except versions that were rolled back.
func (ts *TableStore) KeptSegments(id TableID) []*Segment {
	t, ok := ts.tables.Get(id)
	if !ok {
		return nil
	}

	undone := map[Version]bool{}
	commits := t.commits.View()
	for i := len(commits) - 1; i >= 0; i-- {
		to, rolledBack := wire.Commit{Operation: commits[i].Operation, Detail: commits[i].Detail}.RolledBackTo()
		if !rolledBack {
			continue
		}
		for ; i > 0 && commits[i-1].Version > Version(to); i-- {
			undone[commits[i-1].Version] = true
		}
	}

	var kept []*Segment
	for seg := range t.all.All() {
		if !undone[seg.Added] && (len(kept) == 0 || kept[len(kept)-1].ID != seg.ID) {
			kept = append(kept, seg)
		}
	}
	return kept
}

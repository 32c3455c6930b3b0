package catalog

import (
	"cmp"
	"strings"
	"time"

	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/expr"
	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/schema"
)

// Snapshot is one table at one version, with everything that a scan needs. It is immutable and safe
// for concurrent use.
type Snapshot struct {
	ID          TableID
	Name        string
	Created     time.Time // zero: unknown
	Version     Version
	Commit      Commit
	Schema      *schema.Schema         // as of Version
	Schemas     map[int]*schema.Schema // by id; includes the schema of every segment
	PartitionBy []schema.Transform
	SortBy      []schema.SortKey
	Options     wire.TableOptions
	Stored      bool // the snapshot comes from State.Stored and includes deleted rows

	segments   func() []*Segment  // nil: none
	partitions func() int         // nil: they are counted each time
	declared   *wire.TableOptions // the table's own options, if On has overridden Options
}

// Segments returns the table version's segments, ordered by the version that added them, then by id. The first call takes linear time. Do
// not change the slice, because it is shared.
func (t *Snapshot) Segments() []*Segment {
	if t.segments == nil {
		return nil
	}
	return t.segments()
}

// Partitions returns the number of non-empty partitions. The first call takes time linear in the number of segments.
func (t *Snapshot) Partitions() int {
	if t.partitions == nil {
		return countPartitions(t.Segments())
	}
	return t.partitions()
}

func countPartitions(segments []*Segment) int {
	seen := map[string]bool{}
	for _, seg := range segments {
		seen[schema.PartitionKey(seg.Partition)] = true
	}
	return len(seen)
}

// Named returns the segments with these ids, in table order. A missing segment is fault.InvalidArgument.
func (t *Snapshot) Named(ids []string) ([]*Segment, error) {
	missing := map[SegmentID]bool{}
	for _, text := range ids {
		id, _ := ParseSegmentID(text) // no segment has id 0
		missing[id] = true
	}

	var found []*Segment
	for _, seg := range t.Segments() {
		if missing[seg.ID] {
			found = append(found, seg)
			delete(missing, seg.ID)
		}
	}

	for _, text := range ids {
		if id, _ := ParseSegmentID(text); missing[id] {
			return nil, fault.Errorf(fault.InvalidArgument, "segment %s is not part of table %s at version %d", text, t.Name, t.Version).
				WithHint("tarn segment list %s", t.Name)
		}
	}
	return found, nil
}

// On returns a copy of the snapshot whose options place new segments on the given tier. profile overrides the compression
// profile, unless it is "".
func (t *Snapshot) On(tier, profile string) *Snapshot {
	next := *t
	if t.declared == nil {
		next.declared = &t.Options
	}
	next.Options.Tier = tier
	next.Options.Profile = cmp.Or(profile, t.Options.Profile)
	return &next
}

// WithSegments returns a copy of the snapshot with the given segments.
func (t *Snapshot) WithSegments(segments []*Segment) *Snapshot {
	next := *t
	next.segments = func() []*Segment { return segments }
	next.partitions = nil
	return &next
}

// PartitionText formats a partition's leading values, as in "country=DE/year=2024", or returns "" for an unpartitioned table.
func (t *Snapshot) PartitionText(values []schema.PartitionValue) string {
	var parts []string
	for i, v := range values {
		if i >= len(t.PartitionBy) {
			break
		}
		text := v.Text
		if v.Null {
			text = "NULL"
		}
		parts = append(parts, t.PartitionBy[i].Name(t.Schema)+"="+text)
	}
	return strings.Join(parts, "/")
}

// Except returns the difference of two table versions: the snapshot without the rows that other has in the same segments. The result has
// the newer of the two schemas.
func (t *Snapshot) Except(other *Snapshot) *Snapshot {
	there := map[SegmentID]*Segment{}
	for _, seg := range other.Segments() {
		there[seg.ID] = seg
	}

	var left []*Segment
	for _, seg := range t.Segments() {
		same := there[seg.ID]
		if same != nil && (same.Deleted == nil || seg.sameRows(same)) {
			continue
		}
		entry := *seg
		entry.Except = same
		left = append(left, &entry)
	}

	next := t.WithSegments(left)
	if other.Schema.ID > t.Schema.ID {
		next.Schema = other.Schema
	}
	return next
}

// Queried returns the table snapshot that a query reads: one version, the difference of two versions, or given segments with their
// deleted rows.
func (s *State) Queried(name string, q *expr.Query) (*Snapshot, error) {
	if q.Stored != 0 {
		return s.Stored(name, q.At.Table, q.Stored, q.Segments)
	}
	t, err := s.Snapshot(name, q.At)
	if err != nil || q.Except == (expr.At{}) {
		return t, err
	}
	other, err := s.Snapshot(name, q.Except)
	if err != nil {
		return nil, err
	}
	return t.Except(other), nil
}

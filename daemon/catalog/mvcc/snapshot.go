package mvcc

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/tablekind"
	"github.com/tarnlake/tarn/internal/schema"
)

// Snapshot is one table at one version, with everything that a scan needs. It is immutable and safe
// for concurrent use.
type Snapshot struct {
	ID          base.TableID
	Name        string
	Kind        wire.TableKind // the current kind, whatever the version
	Parent      base.TableID   // the parent of a companion, even if either is dropped; 0: it is not a companion
	Created     time.Time      // zero: unknown
	Version     base.Version
	Commit      Commit
	Schema      *schema.Schema         // the schema as of Version
	Schemas     map[int]*schema.Schema // maps ids to schemas, including that of every segment
	PartitionBy []schema.Transform     // the partition key as of Version
	SortBy      []schema.SortKey       // likewise
	Options     wire.TableOptions
	Rules       *wire.Rules  // the current rules, whatever the version; nil: none
	LastPurge   base.Version // the value of the newest commit, whatever the version
	Stored      bool         // the snapshot comes from State.Stored and includes deleted rows

	FormerPartitions schema.PartitionHistory // all of the table, whatever the version
	Layout           Layout                  // likewise

	segments *segmentSet        // nil: none
	whole    *Snapshot          // set by Subset
	declared *wire.TableOptions // the table's own options, if On has overridden Options
}

// On returns a copy of the snapshot whose options place new segments on the given tier. profile overrides the
// compression profile, unless it is "".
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
	next.segments = listedSegments(segments)
	return &next
}

// WithSegmentsOf returns a copy of the snapshot with the segments of another.
func (t *Snapshot) WithSegmentsOf(other *Snapshot) *Snapshot {
	next := *t
	next.segments = other.segments
	return &next
}

// PartitionText formats a partition's leading values, as in "country=DE/year=2024", or returns "" for an unpartitioned
// table.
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

// Except returns the difference of two table versions: the snapshot without the rows that other has in the same
// segments. The result has the newer of the two schemas.
func (t *Snapshot) Except(other *Snapshot) *Snapshot {
	var left []*Segment
	for _, seg := range t.EntriesNotIn(other) {
		same := other.Segment(seg.ID)
		if same != nil && (same.Deleted == nil || seg.SameRows(same)) {
			continue
		}
		entry := *seg
		entry.Except = same
		left = append(left, &entry)
	}

	next := t.WithSegments(left)
	if other.Schema.ID > t.Schema.ID {
		return next.WithSchema(other.Schema.ID)
	}
	return next
}

// ParentText returns the value of wire.TableInfo.Parent.
func (t *Snapshot) ParentText() string {
	if t.Parent == 0 {
		return ""
	}
	return fmt.Sprint(t.Parent)
}

// Traits returns the declaration of the table's kind.
func (t *Snapshot) Traits() *tablekind.Traits { return tablekind.Of(t.Kind) }

// Check returns fault.Unsupported unless the table's kind allows a client to run an operation.
func (t *Snapshot) Check(op tablekind.Operation) error { return t.Traits().Check(t.Name, op) }

// ReportedName returns the name under which the table's storage is reported; see tablekind.Traits.ReportedName.
func (t *Snapshot) ReportedName() string { return t.Traits().ReportedName(t.Name) }

// PartitionedAs returns a copy of the snapshot with the partition and sort keys of a segment of this or an older
// version.
func (t *Snapshot) PartitionedAs(seg *Segment) *Snapshot {
	next := *t
	next.PartitionBy = t.FormerPartitions.At(seg.SchemaID, t.PartitionBy)
	next.SortBy = t.Layout.SortAt(seg.SchemaID, t.SortBy)
	return &next
}

// IsShadow reports whether the table is the hidden copy that a rewrite of its parent fills.
func (t *Snapshot) IsShadow() bool { return t.Kind == wire.KindShadow }

// FileOwner returns the table that new files name. The files of a shadow table will belong to its parent.
func (t *Snapshot) FileOwner() base.TableID {
	if t.IsShadow() {
		return t.Parent
	}
	return t.ID
}

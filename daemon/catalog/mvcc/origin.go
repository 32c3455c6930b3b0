package mvcc

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/idset"
	"github.com/tarnlake/tarn/daemon/catalog/manifest"
	"github.com/tarnlake/tarn/daemon/catalog/tablekind"
	"github.com/tarnlake/tarn/daemon/catalog/tablerules"
	"github.com/tarnlake/tarn/internal/schema"
)

// Origin is the table metadata in a segment file, with which a recovery finds the rows that its checkpoint lacks. It is
// written before the commit, so it does not tell whether the segment was committed. Its JSON is part of the disk
// format.
type Origin struct {
	Table       string                   `json:"table"`          // name
	Kind        wire.TableKind           `json:"kind,omitempty"` // see TableKind
	Version     base.Version             `json:"version"`        // table version when the write began
	PartitionBy []schema.Transform       `json:"partition_by,omitempty"`
	SortBy      []schema.SortKey         `json:"sort_by,omitempty"`
	Options     wire.TableOptions        `json:"options,omitzero"`
	Defaults    map[int32]schema.Default `json:"defaults,omitempty"` // by field id; the file's own schema has none
	Partition   []schema.PartitionValue  `json:"partition,omitempty"`
	Merged      *Merged                  `json:"merged,omitempty"` // nil: not the output of a merge
	Change      RowChange                `json:"change,omitempty"` // "": inserted, upserted or merged rows
	Key         string                   `json:"key,omitempty"`    // idempotency key of the load

	Declared map[int32]schema.DeclaredType `json:"declared,omitempty"` // like Defaults
	Inferred []int32                       `json:"inferred,omitempty"` // the ids of the columns with inferred types

	IsRestored bool `json:"restored,omitempty"` // it was copied from a backup into a staged table
}

// RowChange says that the rows of a segment are not new rows; see Origin.Change.
type RowChange string

// The changes that a segment's rows may stand for.
const (
	ChangeUpdate RowChange = "update" // they may be new versions of other rows
	ChangeDelete RowChange = "delete" // they are the keys of rows to delete
)

// OriginProperty names the segment file property with the table metadata (Origin).
const OriginProperty = "origin"

// Origin returns the table metadata to store in a new segment file of a partition, for catalog recovery. merged is nil
// for an append or a load.
func (t *Snapshot) Origin(values []schema.PartitionValue, merged *Merged) Origin {
	options := t.Options
	if t.declared != nil {
		options = *t.declared
	}
	options.ForeignKeys = nil  // a recovery may lack the referenced tables
	options.View = nil         // its query can be long
	if options.Bucket != nil { // its rules can be long
		options.Bucket = &wire.BucketOptions{}
	}
	o := Origin{
		Table:       t.Name,
		Version:     t.Version,
		PartitionBy: t.PartitionBy,
		SortBy:      t.SortBy,
		Options:     options,
		Partition:   values,
		Merged:      merged,
	}
	if t.IsShadow() {
		o.Table = t.ReportedName()
	} else if t.Traits().IsCompanion() {
		o.Kind = t.Kind
	}
	for _, f := range t.Schema.Fields {
		if f.IsInferred {
			o.Inferred = append(o.Inferred, f.ID)
		}
		if f.Declared.Name == "" {
			continue
		}
		if o.Declared == nil {
			o.Declared = map[int32]schema.DeclaredType{}
		}
		o.Declared[f.ID] = f.Declared
	}
	if !slices.ContainsFunc(t.Schema.Fields, schema.Field.HasDefault) {
		return o
	}

	o.Defaults = map[int32]schema.Default{}
	for _, f := range t.Schema.Fields {
		if f.HasDefault() {
			o.Defaults[f.ID] = f.Default
		}
	}
	return o
}

// TableKind returns the kind of the table that a recovery creates for the segment. Only that of a companion is stored.
// A materialized view counts as an ordinary table, because the origin lacks its query.
func (o Origin) TableKind() wire.TableKind {
	return cmp.Or(o.Kind, tablekind.Requested(o.Table, o.Options))
}

// WithDefaults returns a segment file's schema with the defaults and declared types of its columns.
func (o Origin) WithDefaults(s *schema.Schema) *schema.Schema {
	fields := slices.Clone(s.Fields)
	for i, f := range fields {
		fields[i].Default = o.Defaults[f.ID]
		fields[i].Declared = o.Declared[f.ID]
		fields[i].IsInferred = slices.Contains(o.Inferred, f.ID)
	}
	return &schema.Schema{ID: s.ID, Fields: fields}
}

// String returns the JSON that is stored in a segment file for catalog recovery; see ParseOrigin.
func (o Origin) String() string {
	b, err := json.Marshal(o)
	if err != nil {
		panic(fmt.Sprintf("BUG: catalog: an origin that has no JSON: %v", err))
	}
	return string(b)
}

// ParseOrigin parses and validates the table metadata that a segment file stores for catalog recovery.
func ParseOrigin(text string) (o Origin, err error) {
	if err := manifest.StrictJSON([]byte(text), &o); err != nil {
		return Origin{}, fmt.Errorf("table metadata in a segment file: %w", err)
	}
	if err := o.check(); err != nil {
		return Origin{}, fmt.Errorf("table metadata in a segment file: %w", err)
	}
	return o, nil
}

func (o Origin) check() error {
	parent := tablekind.Of(o.TableKind()).ParentName(o.Table)
	if err := base.CheckTableName(parent); err != nil {
		return err
	}
	if len(o.Partition) != len(o.PartitionBy) || o.Version < 1 {
		return fmt.Errorf("version %d with %d values for %d partition expressions is invalid",
			o.Version, len(o.Partition), len(o.PartitionBy))
	}
	if err := o.Merged.check(); err != nil {
		return err
	}
	return tablerules.CheckOptions(o.Options)
}

// CheckColumns returns an error if the partition expressions or sort keys refer to a column that a segment's schema
// lacks.
func (o Origin) CheckColumns(s *schema.Schema) error {
	unknownInPartition := slices.ContainsFunc(o.PartitionBy, func(p schema.Transform) bool {
		return p.SourceType(s) == nil
	})
	unknownInSortKey := slices.ContainsFunc(o.SortBy, func(k schema.SortKey) bool { return s.ByID(k.FieldID) < 0 })
	if unknownInPartition || unknownInSortKey {
		return errors.New("the table is partitioned or sorted by a column that the segment lacks")
	}
	return nil
}

// Merged lists a merge's direct and indirect input segments, and is stored in each output segment. A catalog recovery
// may find inputs and outputs on a disk, and must count their rows only once. A merge part is a set of outputs that
// together have exactly the rows of the segments in Replaces.
type Merged struct {
	Part     base.SegmentID   `json:"part"` // identifies the merge part by its first output segment
	Rows     int64            `json:"rows"` // total over the part's output segments
	Replaces []base.SegmentID `json:"replaces"`

	// Older lists the segments that earlier merges replaced. Parts lists the ids of earlier merge
	// parts with several outputs. Both are limited in size; of ids below Cut some may be missing.
	Older idset.Set      `json:"older,omitempty"`
	Parts idset.Set      `json:"parts,omitempty"`
	Cut   base.SegmentID `json:"cut,omitempty"`
}

// Input is a merge's input segment, with the list of earlier merge inputs from its file. Merged is nil if no merge
// wrote the segment.
type Input struct {
	ID     base.SegmentID
	Merged *Merged
}

// NewMerged returns the list of direct and indirect inputs to store in a merge's output segments, which together get
// all rows of the inputs. part is the first output's id, and rows the outputs' total row count.
func NewMerged(part base.SegmentID, rows int64, inputs []Input) (*Merged, error) {
	m := &Merged{Part: part, Rows: rows}
	var older, parts []idset.Run[base.SegmentID]
	for _, in := range inputs {
		m.Replaces = append(m.Replaces, in.ID)
		if in.Merged == nil {
			continue
		}
		o, err1 := idset.Runs[base.SegmentID](in.Merged.Older)
		p, err2 := idset.Runs[base.SegmentID](in.Merged.Parts)
		if err := errors.Join(err1, err2); err != nil {
			return nil, fmt.Errorf("segment %s: %w", in.ID, err)
		}
		older = append(older, o...)
		parts = append(parts, p...)
		for _, id := range in.Merged.Replaces {
			older = append(older, idset.Run[base.SegmentID]{First: id, Last: id})
		}
		if in.Merged.Part != in.ID {
			parts = append(parts, idset.Run[base.SegmentID]{First: in.Merged.Part, Last: in.Merged.Part})
		}
		m.Cut = max(m.Cut, in.Merged.Cut)
	}

	var cut1, cut2 base.SegmentID
	m.Older, cut1 = idset.Pack(older, maxSetBytes)
	m.Parts, cut2 = idset.Pack(parts, maxSetBytes)
	m.Cut = max(m.Cut, cut1, cut2)
	return m, nil
}

func (m *Merged) check() error {
	if m == nil {
		return nil
	}
	if m.Part == 0 || m.Rows < 0 {
		return fmt.Errorf("merge part %s with %d rows is invalid", m.Part, m.Rows)
	}
	return errors.Join(m.Older.Check(maxSetBytes), m.Parts.Check(maxSetBytes))
}

// maxSetBytes limits the list of earlier merge inputs in a segment file to about 16,000 scattered ids, or any number of
// consecutive ids. The highest ids are kept, which are each node's newest.
const maxSetBytes = 32 << 10

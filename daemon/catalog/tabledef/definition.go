package tabledef

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
	"github.com/tarnlake/tarn/daemon/catalog/tablekind"
	"github.com/tarnlake/tarn/daemon/catalog/tablerules"
	"github.com/tarnlake/tarn/internal/objdef"
	"github.com/tarnlake/tarn/internal/schema"
)

// TableDefinition is a table's metadata, without rows and history. Its JSON is part of the disk format.
type TableDefinition struct {
	Name      string            `json:"name"`
	Kind      wire.TableKind    `json:"kind"`
	Options   wire.TableOptions `json:"options,omitzero"`
	LastField int32             `json:"last_field"`

	// Schemas has the schemas of older segments and the current schema, in ascending order of id.
	Schemas     []wire.SchemaInfo  `json:"schemas"`
	PartitionBy []schema.Transform `json:"partition_by,omitempty"`
	SortBy      []schema.SortKey   `json:"sort_by,omitempty"`
	Rules       *wire.Rules        `json:"rules,omitempty"`
	Webhooks    []objdef.Webhook   `json:"webhooks,omitempty"`
	Layouts     []FeedLayout       `json:"layouts,omitempty"`
	Originals   []Original         `json:"originals,omitempty"` // the sources of a restored table, oldest first

	FormerPartitions schema.PartitionHistory `json:"former_partitions,omitempty"`
	Layout           mvcc.Layout             `json:"layout,omitzero"`
}

// PartitionAt returns the partition key of the segments that have a schema.
func (d TableDefinition) PartitionAt(schemaID int) []schema.Transform {
	return d.FormerPartitions.At(schemaID, d.PartitionBy)
}

// FeedLayout describes the changes that were committed while a table had one schema. Its JSON is part of the disk
// format.
type FeedLayout struct {
	Schema int      `json:"schema"`        // of the feed
	Source int      `json:"source"`        // the table's schema
	Key    []string `json:"key,omitempty"` // see wire.TableOptions.RowKey
	Index  uint64   `json:"index"`         // of the command that gave the table this schema
}

// OmittedPath replaces all of a URL but its origin.
const OmittedPath = "/…"

// WithoutSecrets returns the definition for a vault that is not encrypted. Like objdef.OriginOf, it treats the URL of a
// webhook as a secret.
func (d TableDefinition) WithoutSecrets() TableDefinition {
	d.Webhooks = slices.Clone(d.Webhooks)
	for i, w := range d.Webhooks {
		d.Webhooks[i].Secret = ""
		if origin := objdef.OriginOf(w.URL); strings.TrimSuffix(w.URL, "/") != origin {
			d.Webhooks[i].URL = origin + OmittedPath
		}
	}
	return d
}

// Check validates a decoded definition, and returns its schemas by id.
func (d TableDefinition) Check() (map[int]*schema.Schema, error) {
	schemas := map[int]*schema.Schema{}
	for _, info := range d.Schemas {
		s := info.Schema()
		if schemas[s.ID] != nil {
			return nil, fmt.Errorf("table %q: schema %d is a duplicate", d.Name, s.ID)
		}
		if err := s.Validate(); err != nil {
			return nil, fmt.Errorf("table %q: schema %d: %w", d.Name, s.ID, err)
		}
		for _, f := range s.Fields {
			if f.ID > d.LastField {
				return nil, fmt.Errorf("table %q: field id %d was never assigned", d.Name, f.ID)
			}
		}
		schemas[s.ID] = s
	}

	if err := d.checkFormerPartitions(schemas); err != nil {
		return nil, err
	}
	if err := d.checkLayout(schemas); err != nil {
		return nil, err
	}
	kind := tablekind.Of(d.Kind)
	nameErr := base.CheckTableName(kind.ParentName(d.Name))
	return schemas, errors.Join(nameErr, tablerules.CheckDefinition(kind, d.Name, d.Options))
}

func (d TableDefinition) checkFormerPartitions(schemas map[int]*schema.Schema) error {
	last := 0
	for id := range schemas {
		last = max(last, id)
	}

	previous := 0
	for _, former := range d.FormerPartitions {
		s := schemas[former.LastSchema]
		lacksSource := func(by schema.Transform) bool { return by.SourceType(s) == nil }
		isInOrder := s != nil && previous < s.ID && s.ID < last
		if !isInOrder || slices.ContainsFunc(former.By, lacksSource) {
			return fmt.Errorf("table %q: the partition key of schema %d is invalid", d.Name, former.LastSchema)
		}
		previous = s.ID
	}
	return nil
}

func (d TableDefinition) checkLayout(schemas map[int]*schema.Schema) error {
	isValid := d.Layout.Since == 0 || schemas[d.Layout.Since] != nil
	for _, former := range d.Layout.FormerSorts {
		isValid = isValid && schemas[former.LastSchema+1] != nil
	}
	for id, s := range schemas {
		isMissing := func(k schema.SortKey) bool { return s.ByID(k.FieldID) < 0 }
		isValid = isValid && !slices.ContainsFunc(d.Layout.SortAt(id, nil), isMissing)
	}
	if !isValid {
		return fmt.Errorf("table %q: the history of its sort keys and indexes is invalid", d.Name)
	}
	return nil
}

// CheckFieldsOf checks that a schema has all columns of the table's partition expressions and sort key.
func (d TableDefinition) CheckFieldsOf(s *schema.Schema) error {
	var ids []int32
	for _, p := range d.PartitionBy {
		ids = append(ids, p.FieldID)
	}
	for _, k := range d.SortBy {
		ids = append(ids, k.FieldID)
	}

	for _, id := range ids {
		if s.ByID(id) < 0 {
			return fmt.Errorf("table %q: field %d of its partition expressions or sort key is missing", d.Name, id)
		}
	}
	return nil
}

// CheckRestorable is Check for a definition from a backup, which may be forged. It also checks the keys and options
// against the newest schema.
func (d TableDefinition) CheckRestorable() error {
	if len(d.Schemas) == 0 {
		return fault.Errorf(fault.InvalidArgument, "table %q has no columns", d.Name)
	}
	if _, err := d.Check(); err != nil {
		return base.Invalid(err)
	}

	newest := d.Schemas[len(d.Schemas)-1].Schema()
	if err := d.CheckFieldsOf(newest); err != nil {
		return base.Invalid(err)
	}
	resolved, err := tablerules.ResolveIndexes(newest, d.Options)
	if err != nil {
		return err
	}
	for _, i := range d.Options.UniqueKeys() {
		if _, err := tablerules.IndexedColumns(newest, "primary key", i.Columns()); err != nil || len(i.Keys) == 0 {
			return fault.Errorf(fault.InvalidArgument, "unique key %q of table %q has invalid columns", i.Name, d.Name)
		}
	}
	if tablerules.PolicyOf(d.Options) != nil && resolved.StoragePolicy != d.Options.StoragePolicy {
		return fault.Errorf(fault.InvalidArgument, "the storage policy %q of table %q is not in canonical form",
			d.Options.StoragePolicy, d.Name)
	}
	return nil
}

// RestoredTable returns an empty version of a table that is in a backup, or an error if its definition is invalid.
func (d TableDefinition) RestoredTable(id base.TableID) (*mvcc.Snapshot, error) {
	if err := d.CheckRestorable(); err != nil {
		return nil, err
	}

	schemas := map[int]*schema.Schema{}
	for _, info := range d.Schemas {
		schemas[info.ID] = info.Schema()
	}
	first := mvcc.Commit{Version: 1, SchemaID: d.Schemas[len(d.Schemas)-1].ID}
	t := &mvcc.Snapshot{
		ID:          id,
		Name:        d.Name,
		Kind:        d.Kind,
		Version:     first.Version,
		Commit:      first,
		Schema:      schemas[first.SchemaID],
		Schemas:     schemas,
		PartitionBy: d.PartitionAt(first.SchemaID),
		SortBy:      d.SortBy,
		Options:     tablerules.WithDefaults(d.Options),
		Rules:       rights.WithoutDropped(d.Rules, schemas[first.SchemaID]),

		FormerPartitions: d.FormerPartitions,
		Layout:           d.Layout,
	}
	history := mvcc.History{}.Append(first).WithLive(nil).SortedFor(t)
	return history.Attach(t), nil
}

package catalog

import (
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/schema"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/collections"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
	"github.com/tarnlake/tarn/daemon/catalog/tablerules"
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
	Webhooks    []wire.Webhook     `json:"webhooks,omitempty"`
	Layouts     []FeedLayout       `json:"layouts,omitempty"`
	Originals   []Original         `json:"originals,omitempty"` // the sources of a restored table, oldest first

	FormerPartitions schema.PartitionHistory `json:"former_partitions,omitempty"`
}

func (t *tableState) definition() TableDefinition {
	d := TableDefinition{
		Name:        t.name,
		Kind:        t.kind,
		Options:     t.options,
		LastField:   t.lastField,
		PartitionBy: t.partition,
		SortBy:      t.sort,
		Rules:       t.rules,
		Webhooks:    t.webhooks,
		Layouts:     t.layouts,
		Originals:   t.originals,

		FormerPartitions: t.formerPartitions,
	}
	for _, id := range slices.Sorted(maps.Keys(t.schemas)) {
		d.Schemas = append(d.Schemas, wire.SchemaInfo{ID: id, Fields: t.schemas[id].Fields})
	}
	return d
}

// Definition returns the definition of a table, which must exist.
func (ts *TableStore) Definition(id TableID) TableDefinition {
	t, _ := ts.tables.Get(id)
	return t.definition()
}

// HasDefinition reports whether a table exists with this definition, ignoring old schemas that d does not need.
func (ts *TableStore) HasDefinition(id TableID, d TableDefinition) bool {
	t, ok := ts.tables.Get(id)
	if !ok {
		return false
	}
	now := t.definition()
	now.Schemas = slices.DeleteFunc(now.Schemas, func(s wire.SchemaInfo) bool {
		return !slices.ContainsFunc(d.Schemas, func(needed wire.SchemaInfo) bool { return needed.ID == s.ID })
	})
	return reflect.DeepEqual(now, d)
}

// WithCurrentRules returns the definition from an earlier backup of a table with the access rules that the table has
// now, even if it is dropped or replaced. It returns d unchanged if the table is gone without a successor, or its id
// was reused after a recovery.
func (s *State) WithCurrentRules(id TableID, d TableDefinition) TableDefinition {
	if len(d.Schemas) == 0 {
		return d
	}
	last := d.Schemas[len(d.Schemas)-1]
	t := s.TableStore.tableEvenDropped(id)
	if t == nil {
		if all := s.TableStore.successors(); all[id] != nil {
			d.Rules = all.rulesOf(s, id, d.Rules, last.Schema())
		}
		return d
	}

	if own := t.schemas[last.ID]; own != nil && reflect.DeepEqual(own.Fields, last.Fields) {
		d.Rules = rights.ForSchema(s.EvenDropped(id).Rules, t.schemas, own)
		d.LastField = max(d.LastField, t.lastField) // so that no new column gets the rules of a later column
	}
	return d
}

// Continues reports whether d can be a later definition of a table, which may be dropped. A cluster that was recovered
// to an earlier state may have reused the ids of the table or its schemas.
func (ts *TableStore) Continues(id TableID, d TableDefinition) bool {
	t := ts.tableEvenDropped(id)
	if t == nil || len(d.Schemas) == 0 {
		return false
	}
	for _, later := range d.Schemas {
		if old := t.schemas[later.ID]; old != nil && !reflect.DeepEqual(old.Fields, later.Fields) {
			return false
		}
	}
	newest := d.Schemas[len(d.Schemas)-1].ID
	return newest >= t.newest.Schema.ID && slices.Equal(t.partition, d.PartitionAt(t.newest.Schema.ID))
}

// PartitionAt returns the partition key of the segments that have a schema.
func (d TableDefinition) PartitionAt(schemaID int) []schema.Transform {
	return d.FormerPartitions.At(schemaID, d.PartitionBy)
}

// table builds a table from the definition, without id and versions.
func (d TableDefinition) table() (*tableState, error) {
	t := &tableState{
		name:      d.Name,
		kind:      d.Kind,
		options:   d.Options,
		lastField: d.LastField,
		schemas:   map[int]*schema.Schema{},
		partition: d.PartitionBy,
		sort:      d.SortBy,
		rules:     d.Rules,
		webhooks:  d.Webhooks,
		layouts:   d.Layouts,
		originals: d.Originals,
		producers: collections.NewWindow[producerState](),
		keys:      collections.NewWindow[Keyed](),
		positions: newPositions(),

		formerPartitions: d.FormerPartitions,
	}
	for _, info := range d.Schemas {
		s := info.Schema()
		if t.schemas[s.ID] != nil {
			return nil, fmt.Errorf("table %q: schema %d is a duplicate", d.Name, s.ID)
		}
		if err := s.Validate(); err != nil {
			return nil, fmt.Errorf("table %q: schema %d: %w", d.Name, s.ID, err)
		}
		for _, f := range s.Fields {
			if f.ID > t.lastField {
				return nil, fmt.Errorf("table %q: field id %d was never assigned", d.Name, f.ID)
			}
		}
		t.schemas[s.ID] = s
	}
	if err := t.checkFormerPartitions(); err != nil {
		return nil, err
	}
	return t, errors.Join(base.CheckTableName(t.traits().ParentName(t.name)), t.checkDefinition())
}

// newEmptyTable builds an empty table from a backup's table definition. Its version is 0 until the first commit.
func (d TableDefinition) newEmptyTable(id TableID) (*tableState, error) {
	if len(d.Schemas) == 0 {
		return nil, fault.Errorf(fault.InvalidArgument, "table %q has no columns", d.Name)
	}
	t, err := d.table()
	if err != nil {
		return nil, base.Invalid(err)
	}
	newest := d.Schemas[len(d.Schemas)-1]
	if err := t.checkFieldsOf(newest.Schema()); err != nil {
		return nil, base.Invalid(err)
	}
	resolved, err := tablerules.ResolveIndexes(newest.Schema(), t.options)
	if err != nil {
		return nil, err
	}
	if tablerules.PolicyOf(t.options) != nil && resolved.StoragePolicy != t.options.StoragePolicy {
		return nil, fault.Errorf(fault.InvalidArgument, "the storage policy %q of table %q is not in canonical form",
			t.options.StoragePolicy, d.Name)
	}

	t.id = id
	t.History = t.WithLive(nil)
	t.newest = t.snapshot(Commit{SchemaID: newest.ID})
	return t, nil
}

// RestoredTable returns an empty version of a table that is in a backup, or an error if its definition is invalid.
func (d TableDefinition) RestoredTable(id TableID) (*Snapshot, error) {
	t, err := d.newEmptyTable(id)
	if err != nil {
		return nil, err
	}
	t.History = t.Append(Commit{Version: 1, SchemaID: t.newest.Schema.ID})
	return t.publish().newest, nil
}

// Estimated memory use per table, excluding columns, and per column, excluding name and comment.
const (
	tableBytes  = 2 << 10
	columnBytes = 64
	keyBytes    = 512 // an index or a foreign key
)

// SequenceBytes estimates the memory of a sequence.
const SequenceBytes = 1 << 10

// DefinitionBytes estimates the memory used by the definitions of all tables and views, including dropped tables.
// Earlier schemas count in full, because a restart decodes each separately.
func (s *State) DefinitionBytes() (total int64) {
	for t := range s.TableStore.eachTable {
		total += tableBytes + int64(t.options.Properties.Bytes())
		total += int64(len(t.options.Indexes)+len(t.options.ForeignKeys)) * keyBytes
		if v := t.options.View; v != nil {
			total += ViewBytes(v.Query, v.Sources, v.QueryColumns)
		}
		for _, schema := range t.schemas {
			total += SchemaBytes(schema.Fields)
		}
	}
	for _, v := range s.Namespace.AllViews {
		total += ViewBytes(v.Query, v.Sources, v.Output)
		for _, comment := range v.ColumnComments {
			total += int64(len(comment))
		}
	}
	total += int64(s.SequenceStore.Len()) * SequenceBytes
	return total + int64(s.Namespace.CreatedCount())*columnBytes
}

// ViewBytes estimates the memory of a view.
func ViewBytes(query string, sources wire.ViewSources, output []string) int64 {
	total := tableBytes + len(query)
	for _, source := range sources {
		total += columnBytes * len(source.Altered)
		for _, c := range source.Columns {
			total += columnBytes + len(c.Name) + len(c.Current) + 8*len(source.Lineage[c.Name])
		}
	}
	for _, name := range output {
		total += columnBytes + len(name)
	}
	return int64(total)
}

// SchemaBytes estimates the memory used by a schema's columns.
func SchemaBytes(fields []schema.Field) (total int64) {
	for _, f := range fields {
		total += columnBytes + int64(len(f.Name)+len(f.Doc)+len(f.Default.SQL)+len(f.Default.Value))
	}
	return total
}

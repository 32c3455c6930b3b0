package catalog

import (
	"maps"
	"reflect"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/collections"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
	"github.com/tarnlake/tarn/daemon/catalog/tabledef"
	"github.com/tarnlake/tarn/internal/schema"
)

func (t *tableState) definition() tabledef.TableDefinition {
	d := tabledef.TableDefinition{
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
		Layout:           t.layout,
	}
	for _, id := range slices.Sorted(maps.Keys(t.schemas)) {
		d.Schemas = append(d.Schemas, wire.SchemaInfo{ID: id, Fields: t.schemas[id].Fields})
	}
	return d
}

// Definition returns the definition of a table, which must exist.
func (ts *TableStore) Definition(id TableID) tabledef.TableDefinition {
	t, _ := ts.tables.Get(id)
	return t.definition()
}

// HasDefinition reports whether a table exists with this definition, ignoring old schemas that d does not need.
func (ts *TableStore) HasDefinition(id TableID, d tabledef.TableDefinition) bool {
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
func (s *State) WithCurrentRules(id TableID, d tabledef.TableDefinition) tabledef.TableDefinition {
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
func (ts *TableStore) Continues(id TableID, d tabledef.TableDefinition) bool {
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

// tableFrom builds a table from a definition, without id and versions.
func tableFrom(d tabledef.TableDefinition) (*tableState, error) {
	schemas, err := d.Check()
	if err != nil {
		return nil, err
	}

	return &tableState{
		name:      d.Name,
		kind:      d.Kind,
		options:   d.Options,
		lastField: d.LastField,
		schemas:   schemas,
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
		layout:           d.Layout,
	}, nil
}

// newEmptyTable builds an empty table from a backup's table definition. Its version is 0 until the first commit.
func newEmptyTable(d tabledef.TableDefinition, id TableID) (*tableState, error) {
	if err := d.CheckRestorable(); err != nil {
		return nil, err
	}
	t, err := tableFrom(d)
	if err != nil {
		return nil, err
	}

	t.id = id
	t.History = t.WithLive(nil)
	t.newest = t.snapshot(Commit{SchemaID: d.Schemas[len(d.Schemas)-1].ID})
	return t, nil
}

// Estimated memory use per table, excluding columns, and per column, excluding name and comment.
const (
	tableBytes  = 2 << 10
	columnBytes = 64
	fieldBytes  = 176 // a column of a table
	termBytes   = 128 // a node of an expression
	keyBytes    = 512 // an index or a foreign key
)

// SequenceBytes estimates the memory of a sequence.
const SequenceBytes = 1 << 10

// DefinitionBytes estimates the memory used by all definitions, including those of dropped tables, in constant time.
func (s *State) DefinitionBytes() int64 {
	return s.currentSummary().ownedByAll + int64(s.Namespace.CreatedCount())*columnBytes
}

// DefinitionBytesOf returns the part of DefinitionBytes that belongs to an owner, as in wire.Rules.Owner.
func (s *State) DefinitionBytesOf(owner string) int64 {
	bytes, _ := s.currentSummary().owned.Get(owner)
	return bytes
}

// DefinitionBytesByOwner returns DefinitionBytesOf for all owners.
func (s *State) DefinitionBytesByOwner() map[string]int64 {
	return maps.Collect(s.currentSummary().owned.Scan)
}

// definitionBytes counts earlier schemas in full, because a restart decodes each separately.
func (t *tableState) definitionBytes() int64 {
	total := t.bytesBesideSchemas(ViewBytes)
	for _, schema := range t.schemas {
		total += SchemaBytes(schema.Fields)
	}
	return total
}

// currentDefinitionBytes returns what a table adds to Usage.Definitions.
func (t *tableState) currentDefinitionBytes() int64 {
	return t.bytesBesideSchemas(declaredViewBytes) + SchemaBytes(t.newest.Schema.Fields)
}

func (t *tableState) bytesBesideSchemas(viewBytes func(string, wire.ViewSources, []string) int64) int64 {
	total := tableBytes + OptionsBytes(t.options) + rulesBytes(t.rules)
	if v := t.options.View; v != nil {
		total += viewBytes(v.Query, v.Sources, v.QueryColumns)
	}
	for _, f := range t.newest.Schema.Fields {
		if f.HasSequence() {
			total += SequenceBytes
		}
	}
	return total
}

// OptionsBytes estimates the memory of a table's properties, comment, keys and checks.
func OptionsBytes(o wire.TableOptions) int64 {
	total := int64(o.Properties.Bytes() + len(o.Comment) + (len(o.Indexes)+len(o.ForeignKeys))*keyBytes)
	for _, check := range o.Checks {
		total += ConditionBytes(check.Condition)
	}
	return total
}

func rulesBytes(rules *wire.Rules) (total int64) {
	if rules == nil {
		return 0
	}
	for _, p := range rules.Policies {
		total += ConditionBytes(p.Using, p.Check)
	}
	return total
}

// ConditionBytes estimates the memory of the conditions of checks or policies, which may be nil.
func ConditionBytes(conditions ...*expr.Expr) (total int64) {
	for _, e := range conditions {
		if e == nil {
			continue
		}
		total += termBytes + int64(len(e.Name)) + ConditionBytes(e.Args...)
		if e.Lit != nil {
			total += int64(len(e.Lit.Text))
		}
	}
	return total
}

// declaredViewBytes is the part of ViewBytes that no change of a source affects, which may be in another schema.
func declaredViewBytes(query string, sources wire.ViewSources, output []string) int64 {
	total := ViewBytes(query, nil, output)
	for _, source := range sources {
		total += columnBytes * int64(len(source.Columns))
	}
	return total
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
		total += fieldBytes + int64(len(f.Name)+len(f.Doc)+len(f.Default.SQL)+len(f.Default.Value))
		total += nestedBytes(f.Type)
	}
	return total
}

func nestedBytes(t arrow.DataType) (total int64) {
	if nested, ok := t.(arrow.NestedType); ok {
		for _, f := range nested.Fields() {
			total += fieldBytes + int64(len(f.Name)) + nestedBytes(f.Type)
		}
	}
	return total
}

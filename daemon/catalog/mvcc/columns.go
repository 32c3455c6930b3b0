package mvcc

import (
	"cmp"
	"maps"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/ident"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/rights"
	"github.com/tarnlake/tarn/daemon/catalog/tablerules"
	"github.com/tarnlake/tarn/internal/schema"
)

// WithSchema returns a copy of the snapshot that has the columns of another of its schemas, which must exist.
func (t *Snapshot) WithSchema(id int) *Snapshot {
	next := *t
	next.Schema = t.Schemas[id]
	if t.FormerPartitions.ChangesBetween(t.Schema.ID, id) {
		next.PartitionBy = nil // its columns may be gone, or have types that hash differently
	}
	next.Rules = rights.ForSchema(t.Rules, t.Schemas, next.Schema)
	return &next
}

// IsUnconvertible reports whether the rows of an earlier schema have values in a column that cannot be read in its
// present type.
func (t *Snapshot) IsUnconvertible(schemaID int, field int32) bool {
	i := t.Schema.ByID(field)
	return i >= 0 && IsRefilled(t.Schemas[schemaID], t.Schema.Fields[i])
}

// IsRefilled reports whether a column had another field id in an earlier schema; see retypeColumn.
func IsRefilled(earlier *schema.Schema, f schema.Field) bool {
	return f.Origin != 0 && earlier.ByID(f.ID) < 0 && earlier.ByIdentity(f.Origin) >= 0
}

// CheckConvertible rejects the copy of segments into an ordinary table with t's columns, if they have values that
// cannot be read in a column's present type. The copy would have nulls instead.
func (t *Snapshot) CheckConvertible(segments []*Segment) error {
	for _, f := range t.Schema.Fields {
		isUnconvertible := func(seg *Segment) bool {
			written := t.Schemas[seg.SchemaID] // nil in a damaged backup, whose commit is refused
			return written != nil && seg.Rows > 0 && IsRefilled(written, f)
		}
		if f.Origin != 0 && slices.ContainsFunc(segments, isUnconvertible) {
			return fault.Errorf(fault.SchemaMismatch,
				"table %q cannot become an ordinary table, because it has rows from before column %q got the type %s",
				t.Name, f.Name, schema.TypeText(f.Type)).
				WithHint("copy the other columns or the later rows with CREATE TABLE … AS SELECT; " +
					"restore a change feed together with its table")
		}
	}
	return nil
}

// FormerColumnNames returns the current name of each column by its earlier names, which are folded. That of a dropped
// column is "". If several columns have had a name, the last of them counts.
func (t *Snapshot) FormerColumnNames() map[string]string {
	current := map[int32]string{}
	for _, f := range cmp.Or(t.Schema, &schema.Schema{}).Fields {
		current[f.ID] = f.Name
	}
	names := map[string]string{}
	for _, id := range slices.Sorted(maps.Keys(t.Schemas)) {
		for _, f := range t.Schemas[id].Fields {
			if f.Name != current[f.ID] {
				names[ident.Fold(f.Name)] = current[f.ID]
			}
		}
	}
	return names
}

// AddedColumns returns the names of the columns that the table's first schema lacks.
func (t *Snapshot) AddedColumns() (names []string) {
	isInitial := map[int32]bool{}
	for _, f := range t.Schemas[slices.Min(slices.Collect(maps.Keys(t.Schemas)))].Fields {
		isInitial[f.Identity()] = true
	}
	for _, f := range t.Schema.Fields {
		if !isInitial[f.Identity()] {
			names = append(names, f.Name)
		}
	}
	return names
}

// TypesSince returns the successive types of a column since a schema, ending with the current type. It is empty if the
// column was dropped.
func (t *Snapshot) TypesSince(schemaID int, field int32) []arrow.DataType {
	if field == LoadField {
		return []arrow.DataType{LoadColumn.Type}
	}
	return TypesBetween(t.Schemas, schemaID, t.Schema.ID, field)
}

// TypesBetween returns the successive types of a column in the schemas with ids from first to last.
func TypesBetween(schemas map[int]*schema.Schema, first, last int, field int32) []arrow.DataType {
	var types []arrow.DataType
	for _, id := range slices.Sorted(maps.Keys(schemas)) {
		i := schemas[id].ByID(field)
		if id < first || id > last || i < 0 {
			continue
		}
		now := schemas[id].Fields[i].Type
		if n := len(types); n == 0 || !arrow.TypeEqual(types[n-1], now) {
			types = append(types, now)
		}
	}
	return types
}

// ContentField returns the id of the column whose values are computed from a bucket's chunks, or 0. Segments store null
// for it.
func (t *Snapshot) ContentField() int32 {
	if t.Traits().ContentIn == "" {
		return 0
	}
	i := t.Schema.Index(wire.ContentColumn)
	if i < 0 { // the definition comes from a damaged backup or segment file
		return 0
	}
	return t.Schema.Fields[i].ID
}

// StoredFields returns the columns other than ContentField.
func (t *Snapshot) StoredFields() []schema.Field {
	content := t.ContentField()
	return slices.DeleteFunc(slices.Clone(t.Schema.Fields), func(f schema.Field) bool { return f.ID == content })
}

// IsKeyed reports whether any of the columns is in the primary key, or in a unique key.
func (t *Snapshot) IsKeyed(columns []schema.Field) bool {
	keyed := t.Options.PrimaryKey
	for _, i := range t.Options.UniqueKeys() {
		keyed = slices.Concat(keyed, i.Columns())
	}
	return slices.ContainsFunc(columns, func(f schema.Field) bool { return slices.Contains(keyed, f.Name) })
}

// LookupColumns returns the columns of the option lookup, and those of the named indexes that can be lookup keys.
func (t *Snapshot) LookupColumns() []string {
	names := slices.Clip(t.Options.Lookup)
	for _, i := range t.Options.Indexes {
		for _, name := range i.Columns() {
			at := t.Schema.Index(name)
			isCovered := slices.Contains(names, name) || slices.Contains(t.Options.PrimaryKey, name)
			if at >= 0 && !isCovered && tablerules.CheckIndexed("lookup", t.Schema.Fields[at]) == nil {
				names = append(names, name)
			}
		}
	}
	return names
}

// IndexedLookups returns the columns that get a lookup index: LookupColumns, and primary key columns with unordered
// values such as UUIDs. Zone maps suffice for other key columns.
func (t *Snapshot) IndexedLookups() []string {
	names := t.LookupColumns()
	for _, name := range t.Options.PrimaryKey {
		f := t.Schema.Fields[t.Schema.Index(name)]
		isOrdered := arrow.IsInteger(f.Type.ID()) || arrow.IsFloating(f.Type.ID()) || f.Type.ID() == arrow.BOOL ||
			f.Type.ID() == arrow.DATE32 || f.Type.ID() == arrow.TIMESTAMP
		if !isOrdered && !slices.Contains(names, name) {
			names = append(slices.Clip(names), name)
		}
	}
	return names
}

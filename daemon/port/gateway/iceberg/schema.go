package iceberg

import (
	"sync"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/zeebo/xxh3"
)

// Iceberg finds everything by field id, also within nested columns. The catalog of Tarn keeps all schemas that a table
// ever had, so the ids follow from going through them in order. As in Iceberg's own library, new siblings get their ids
// before their children:
//
//	schema 1  a int32, s struct<x int32>             a 1, s 2, x 3
//	schema 2  a int64, s struct<x int32, y string>   y 4; Iceberg reads an int as a long
//	schema 3  a string, …                            a 5; Iceberg cannot read a long as a string
//
// So for Iceberg, schema 3 has dropped a column and added another one. Older segments get new data files that contain
// the new column.

// Schema is one version of a table's schema, with Iceberg field ids. It is immutable.
type Schema struct {
	ID     int
	Stored *schema.Schema // as Tarn has it
	File   *schema.Schema // as data files have it
	// Iceberg format version of the files: 3 if an engine has asked for it or the table ever had nanosecond timestamps,
	// otherwise 2
	Format int

	columns []column // in the order of Stored
	spec    *partitionSpec
	numbering
	hash func() uint64 // of the columns
	seal func() string // caches Table.seal
}

// column is a top-level field of a schema.
type column struct {
	field
	since   int            // the schema in which it got its id
	initial schema.Default // with which it was added
}

// field is a column, a struct field, a list element, or a map key or value.
type field struct {
	id       int32
	name     string
	typ      arrow.DataType // a FileType
	children []field
}

func numberSchemas(all []wire.SchemaInfo, format int, ids numbering) (numbered []*Schema) {
	before := &Schema{Stored: &schema.Schema{}, Format: format, numbering: ids}
	for _, info := range all {
		before = before.next(info.Schema())
		numbered = append(numbered, before)
	}
	return numbered
}

// next converts the table's next stored schema to an Iceberg schema, reusing the field ids in s where possible.
func (s *Schema) next(stored *schema.Schema) *Schema {
	next := &Schema{
		ID:        stored.ID,
		Stored:    stored,
		File:      &schema.Schema{ID: stored.ID},
		Format:    s.Format,
		numbering: s.numbering,
	}
	next.hash = sync.OnceValue(func() uint64 { return xxh3.HashString(jsonText(next.json())) })
	older := make(map[int32]int, len(s.columns))
	for i, f := range s.Stored.Fields {
		older[f.ID] = i
	}

	olds := make([]*field, len(stored.Fields))
	var files []arrow.Field
	for at, f := range stored.Fields {
		c := column{since: next.ID, initial: f.Default}
		f.Nullable = f.Nullable || s.ID != 0
		if i, was := older[f.ID]; was {
			c.initial = s.columns[i].initial
			f.Nullable = stored.Fields[at].Nullable || s.File.Fields[i].Nullable // deleted rows may still have nulls
			if evolves(s.Stored.Fields[i].Type, f.Type) {
				olds[at] = &s.columns[i].field
				c.since = s.columns[i].since
			}
		}
		f.Type = FileType(f.Type)
		files = append(files, arrow.Field{Name: f.Name, Type: f.Type})
		next.columns = append(next.columns, c)
		next.File.Fields = append(next.File.Fields, f)
	}
	for i, f := range next.number(files, olds) {
		next.columns[i].field = f
	}
	return next
}

// number assigns Iceberg field ids to siblings and their nested fields. olds has the previous version of each, whose
// ids it reuses, or nil.
func (s *Schema) number(siblings []arrow.Field, olds []*field) (numbered []field) {
	for i, f := range siblings {
		if olds[i] == nil {
			olds[i] = &field{id: s.newID()}
		}
		if stamp, is := f.Type.(*arrow.TimestampType); is && stamp.Unit == arrow.Nanosecond {
			s.Format = 3
		}
	}
	for i, f := range siblings {
		children := childrenOf(f.Type)
		before := childrenOf(olds[i].typ)
		same := make([]*field, len(children))
		for j := range children {
			if at := schema.SourceField(before, children, j); at >= 0 {
				same[j] = &olds[i].children[at]
			}
		}
		numbered = append(numbered, field{olds[i].id, f.Name, f.Type, s.number(children, same)})
	}
	return numbered
}

func childrenOf(t arrow.DataType) []arrow.Field {
	switch t := t.(type) {
	case *arrow.MapType:
		return []arrow.Field{{Name: "key", Type: t.KeyType()}, {Name: "value", Type: t.ItemType()}}
	case *arrow.ListType:
		return []arrow.Field{{Name: "element", Type: t.Elem()}}
	case *arrow.StructType:
		return t.Fields()
	}
	return nil
}

// evolves reports whether Iceberg's schema evolution reads data files of one stored type correctly as another.
func evolves(from, to arrow.DataType) bool {
	if isNested(from) || isNested(to) {
		return from.ID() == to.ID() && childrenEvolve(from, to)
	}
	if countsUnits(from) || countsUnits(to) || schema.IsJSON(to) { // a text becomes a JSON string, with quotes
		return arrow.TypeEqual(from, to)
	}
	from = FileType(from)
	to = FileType(to)
	return primitiveName(from) == primitiveName(to) || (!schema.IsUUID(to) && schema.Widens(from, to))
}

func childrenEvolve(from, to arrow.DataType) bool {
	m, is := from.(*arrow.MapType)
	if is && !arrow.TypeEqual(FileType(m.KeyType()), FileType(to.(*arrow.MapType).KeyType())) {
		return false
	}
	before := childrenOf(from)
	children := childrenOf(to)
	for i, child := range children {
		if at := schema.SourceField(before, children, i); at >= 0 && !evolves(before[at].Type, child.Type) {
			return false
		}
	}
	return true
}

// countsUnits reports whether data files store a temporal type as a bare integer.
func countsUnits(t arrow.DataType) bool {
	return !arrow.IsInteger(t.ID()) && FileType(t).ID() == arrow.INT64
}

// fileSchema returns the id of the schema with which a segment's data file is rendered in a snapshot with schema s.
// That is the segment's original schema, unless an incompatible type change has since given one of its columns a new
// Iceberg field id.
func (s *Schema) fileSchema(written *Schema) int {
	id := written.ID
	had := make(map[int32]bool, len(written.columns))
	for _, f := range written.Stored.Fields {
		had[f.ID] = true
	}
	for i, c := range s.columns {
		if had[s.Stored.Fields[i].ID] {
			id = max(id, c.since)
		}
	}
	return id
}

// FieldIDs returns the ids of all fields, including nested fields, in preorder.
func (s *Schema) FieldIDs() (ids []int32) {
	var add func(field)
	add = func(f field) {
		ids = append(ids, f.id)
		for _, child := range f.children {
			add(child)
		}
	}
	for _, c := range s.columns {
		add(c.field)
	}
	return ids
}

// icebergID returns the id by which engines know a schema. DuckDB assumes that the first is 0.
func icebergID(schema int) int { return schema - 1 }

// object is a JSON object. Its keys are written in sorted order, so the output is deterministic.
type object = map[string]any

func (s *Schema) json() object {
	fields := make([]object, len(s.columns))
	for i, c := range s.columns {
		f := s.Stored.Fields[i]
		fields[i] = c.json(!f.Nullable)
		if f.Doc != "" {
			fields[i]["doc"] = f.Doc
		}
		for name, d := range map[string]schema.Default{"initial-default": c.initial, "write-default": f.Default} {
			if value := defaultJSON(d, f.Type); value != nil && s.Format >= 3 {
				fields[i][name] = value
			}
		}
	}
	return object{"type": "struct", "schema-id": icebergID(s.ID), "fields": fields}
}

func (f field) json(required bool) object {
	return object{"id": f.id, "name": f.name, "required": required, "type": f.typeJSON()}
}

func (f field) typeJSON() any {
	in := f.children
	switch f.typ.ID() {
	case arrow.MAP:
		return object{
			"type":           "map",
			"key-id":         in[0].id,
			"key":            in[0].typeJSON(),
			"value-id":       in[1].id,
			"value":          in[1].typeJSON(),
			"value-required": false,
		}
	case arrow.LIST:
		return object{"type": "list", "element-id": in[0].id, "element": in[0].typeJSON(), "element-required": false}
	case arrow.STRUCT:
		fields := make([]object, len(in))
		for i, child := range in {
			fields[i] = child.json(false)
		}
		return object{"type": "struct", "fields": fields}
	}
	return primitiveName(f.typ)
}

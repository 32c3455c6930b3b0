package icebergfile

import (
	"encoding/json"
	"fmt"
	"slices"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/ident"
	"github.com/tarnlake/tarn/format/files/source"
	"github.com/tarnlake/tarn/internal/schema"
)

// Metadata is the part of a table's metadata that a copy of its definition and its current snapshot needs.
type Metadata struct {
	Format        int               `json:"format-version"`
	Location      string            `json:"location"`
	Properties    map[string]string `json:"properties"`
	LastColumn    int32             `json:"last-column-id"`
	Schemas       []Schema          `json:"schemas"`
	CurrentSchema int               `json:"current-schema-id"`
	Specs         []Spec            `json:"partition-specs"`
	DefaultSpec   int               `json:"default-spec-id"`
	DefaultOrder  int               `json:"default-sort-order-id"` // 0: unsorted
	Current       *int64            `json:"current-snapshot-id"`
	Snapshots     []snapshotEntry   `json:"snapshots"`

	// Format version 1 may have only the current schema and spec.
	Schema     Schema      `json:"schema"`
	SpecFields []SpecField `json:"partition-spec"`
}

type snapshotEntry struct {
	ID        int64    `json:"snapshot-id"`
	List      string   `json:"manifest-list"`
	Manifests []string `json:"manifests"` // instead of List, in format version 1
	KeyID     string   `json:"key-id"`
}

const copyHint = "copy the table with an engine that reads it: CREATE TABLE tarn.public.t AS SELECT …"

// normalize sets Schema and Specs in all format versions, and rejects an unknown version.
func (m *Metadata) normalize() error {
	if m.Format < 1 || m.Format > 3 {
		return fault.Errorf(fault.Unsupported, "the Iceberg table has format version %d; Tarn reads 1 to 3", m.Format).
			WithHint(copyHint)
	}
	if len(m.Specs) == 0 {
		m.Specs = []Spec{{ID: m.DefaultSpec, Fields: m.SpecFields}}
	}
	for _, s := range m.Schemas {
		if s.ID == m.CurrentSchema {
			m.Schema = s
		}
	}
	if len(m.Schema.Fields) == 0 {
		return fault.Errorf(fault.BadInput, "the table metadata lacks its current schema %d", m.CurrentSchema)
	}
	return nil
}

func (m Metadata) spec(id int) (Spec, error) {
	for _, spec := range m.Specs {
		if spec.ID == id {
			return spec, nil
		}
	}
	return Spec{}, fault.Errorf(fault.BadInput, "the table metadata lacks the partition spec %d", id)
}

// definition returns the table without its rows.
func (m Metadata) definition() (*source.Table, error) {
	columns, err := m.Schema.withDefaults(func(f Field) json.RawMessage { return f.WriteDefault })
	if err != nil {
		return nil, fault.FromError(err).WithHint(copyHint)
	}
	spec, err := m.spec(m.DefaultSpec)
	if err != nil {
		return nil, err
	}
	t := &source.Table{
		Schema:      columns,
		Comment:     m.Properties["comment"],
		PartitionBy: func() ([]string, error) { return spec.PartitionBy(&m.Schema) },
		PrimaryKey:  m.Schema.PrimaryKey,
	}
	if m.DefaultOrder != 0 {
		t.Omitted = append(t.Omitted, "the sort order; only --sort-by sets a sort key")
	}
	for _, f := range m.Schema.Fields {
		if hasNestedAnnotations(f) {
			t.Omitted = append(t.Omitted, fmt.Sprintf("NOT NULL and comments within column %q", f.Name))
		}
	}
	return t, nil
}

func hasNestedAnnotations(f Field) bool {
	return f.Type.hasAnnotations || slices.ContainsFunc(f.Type.Children, hasNestedAnnotations)
}

// withDefaults returns the columns, with their Iceberg ids and one of their two defaults.
func (s *Schema) withDefaults(defaultOf func(Field) json.RawMessage) (*schema.Schema, error) {
	columns := &schema.Schema{}
	for _, f := range s.Fields {
		column, err := f.Column()
		if err != nil {
			return nil, err
		}
		column.Default, err = f.Default(defaultOf(f))
		if err != nil {
			return nil, err
		}
		column.ID = f.ID
		columns.Fields = append(columns.Fields, column)
	}
	return columns, nil
}

// maxExpiredID limits the ids that count as dropped although no schema in the metadata has them any more.
const maxExpiredID = 1 << 16

// columns returns the projection of data files on the current schema.
func (m Metadata) columns() (Columns, error) {
	seen := map[string]string{}
	for _, f := range m.Schema.Fields {
		if other, found := seen[ident.Fold(f.Name)]; found {
			return Columns{}, fault.Errorf(fault.Unsupported,
				"the columns %q and %q differ only in case", other, f.Name).
				WithHint("rename one of them in the Iceberg table")
		}
		seen[ident.Fold(f.Name)] = f.Name
	}

	names := map[int32]string{}
	for _, s := range m.Schemas {
		AddNames(names, s.Fields...)
	}
	for id := range names {
		names[id] = ""
	}
	for id := range min(m.LastColumn, maxExpiredID) {
		names[id+1] = ""
	}
	AddNames(names, m.Schema.Fields...)

	want, err := m.Schema.withDefaults(func(f Field) json.RawMessage { return f.InitialDefault })
	return Columns{want, names}, err
}

// nameMapping returns nil if the table has none.
func (m Metadata) nameMapping() (mapping source.NameMapping, _ error) {
	const property = "schema.name-mapping.default"
	text, exists := m.Properties[property]
	if !exists {
		return nil, nil
	}
	if err := json.Unmarshal([]byte(text), &mapping); err != nil {
		return nil, fault.Errorf(fault.BadInput, "the table property %s is invalid: %w", property, err)
	}
	return mapping, nil
}

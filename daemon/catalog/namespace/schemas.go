package namespace

import (
	"iter"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/collections"
)

// CreatedSchema is what the catalog stores about a schema that was created explicitly.
type CreatedSchema struct {
	Token      string          `hash:"token"` // id of a temporary schema's access token, if any
	Properties wire.Properties `hash:"properties"`
}

// Schemas returns the sorted names of all schemas except the default schema.
func (ns *Namespace) Schemas() []string {
	all := ns.schemas.Keys()
	for _, name := range slices.Concat(ns.tables.Keys(), ns.views.Keys(), ns.sequences.Keys()) {
		if in, _ := wire.SplitName(name); in != "" {
			all = append(all, in)
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// HasSchema reports whether a schema exists.
func (ns *Namespace) HasSchema(name string) bool {
	if ns.IsCreated(name) || wire.IsDefaultSchema(name) || wire.IsSystemSchema(name) {
		return true
	}
	for sequence := range ns.sequences.From(name + ".") {
		if strings.HasPrefix(sequence, name+".") {
			return true
		}
		break
	}
	return hasNameIn(ns.tables, name) || hasNameIn(ns.views, name)
}

func hasNameIn[V any](names collections.Map[string, V], schemaName string) bool {
	for name := range names.From(schemaName + ".") {
		if in, _ := wire.SplitName(name); in == schemaName || !strings.HasPrefix(name, schemaName+".") {
			return in == schemaName && in != ""
		}
	}
	return false
}

// NamesInSchema returns the names of the tables and views in a schema.
func (ns *Namespace) NamesInSchema(schemaName string) []string {
	var found []string
	prefix := schemaName + "."
	add := func(name string) bool {
		if !strings.HasPrefix(name, prefix) {
			return false
		}
		if in, _ := wire.SplitName(name); in == schemaName {
			found = append(found, name)
		}
		return true
	}
	for name := range ns.tables.From(prefix) {
		if !add(name) {
			break
		}
	}
	for name := range ns.views.From(prefix) {
		if !add(name) {
			break
		}
	}
	return found
}

// Created returns a schema, if it was created explicitly.
func (ns *Namespace) Created(name string) (_ CreatedSchema, isCreated bool) {
	return ns.schemas.Get(name)
}

// IsCreated reports whether a schema was created explicitly.
func (ns *Namespace) IsCreated(name string) bool { return ns.schemas.Contains(name) }

// CreatedCount returns the number of schemas that were created explicitly.
func (ns *Namespace) CreatedCount() int { return ns.schemas.Len() }

// CreatedFrom yields the explicitly created schemas whose names are not less than first, ordered by name.
func (ns *Namespace) CreatedFrom(first string) iter.Seq2[string, CreatedSchema] {
	return ns.schemas.From(first)
}

// WithSchema creates or replaces a schema.
func (ns Namespace) WithSchema(name string, schema CreatedSchema) Namespace {
	collections.Edit(&ns.schemas).Set(name, schema)
	return ns
}

// WithoutSchema removes what WithSchema has stored. The schema still exists while a name is in it.
func (ns Namespace) WithoutSchema(name string) Namespace {
	collections.Edit(&ns.schemas).Delete(name)
	return ns
}

// WithoutSchemas is WithoutSchema for all schemas.
func (ns Namespace) WithoutSchemas() Namespace {
	ns.schemas = collections.NewMap[string, CreatedSchema]()
	return ns
}

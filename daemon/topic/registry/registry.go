// Package registry serves the schema registry with Confluent's REST API, and gives its schemas to the decoders of topics. The state is
// in package subjects. See docs/guides/schema-registry.md.
package registry

import (
	"errors"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/subjects"
	"github.com/tarnlake/tarn/daemon/topic/decode"
)

// ErrUnknownID is the error for an id that a catalog state lacks. The schema may exist in a newer state.
var ErrUnknownID = errors.New("the registry has no schema with this id")

// Schemas returns a decode.Config.Schemas for a catalog state. It finds soft-deleted schemas too, and checks no privileges.
func Schemas(view *catalog.State) func(id int32) (*decode.Schema, error) {
	state := view.Registry
	return func(id int32) (*decode.Schema, error) {
		s := state.Schema(id)
		if s == nil {
			return nil, ErrUnknownID
		}
		return resolve(state, s), nil
	}
}

// resolve returns a schema with the schemas that it imports.
func resolve(state *subjects.State, root *subjects.Schema) *decode.Schema {
	resolved := map[int32]*decode.Schema{}
	var visit func(*subjects.Schema) *decode.Schema
	visit = func(s *subjects.Schema) *decode.Schema {
		out := &decode.Schema{Type: s.Type, Text: s.Text}
		for _, r := range s.References {
			if resolved[r.ID] == nil {
				resolved[r.ID] = visit(state.Schema(r.ID))
			}
			out.References = append(out.References, decode.Reference{Name: r.Name, Schema: resolved[r.ID]})
		}
		return out
	}
	return visit(root)
}

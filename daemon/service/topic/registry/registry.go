package registry

import (
	"errors"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/subjects"
	"github.com/tarnlake/tarn/daemon/service/topic/decode"
)

// ErrUnknownID is the error for an id that a catalog state lacks. The schema may exist in a newer state.
var ErrUnknownID = errors.New("the registry has no schema with this id")

// Schemas returns a decode.Config.Schemas for a topic. It finds soft-deleted schemas too, and checks no privileges.
func Schemas(view *catalog.State, topic string) func(id int32) (*decode.Schema, error) {
	state := view.Registry
	return func(id int32) (*decode.Schema, error) {
		s := state.Schema(id)
		if s == nil {
			return nil, ErrUnknownID
		}
		found := resolve(state, s)
		found.Subject = subjectOf(state, topic, id)
		for _, v := range state.Subject(found.Subject).Live() {
			found.Versions = append(found.Versions, resolve(state, state.Schema(v.ID)))
		}
		return found, nil
	}
}

// subjectOf returns the subject through which a topic uses a schema, or "": its own, or else one that is named after a
// record type. It is never the subject of another topic, whose producers could then choose the defaults.
func subjectOf(state *subjects.State, topic string, id int32) (name string) {
	for _, s := range state.Subjects {
		switch owner, isOfTopic := topicOf(s.Name); {
		case !s.Has(id):
		case isOfTopic && owner == topic:
			return s.Name
		case !isOfTopic && name == "":
			name = s.Name
		}
	}
	return name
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

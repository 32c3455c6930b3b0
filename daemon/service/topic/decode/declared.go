package decode

import (
	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/schema"
)

// shape is a declared type with its size. A schema that uses a named type several times is a graph, whose tree may be
// exponentially larger. A type that is too large, too deep or recursive is declared as JSON.
type shape struct {
	declared      arrow.DataType
	leaves, depth int
}

const (
	maxShapeLeaves = 30_000 // a Debezium event has the row twice
	maxShapeDepth  = 24
)

func leaf(t arrow.DataType) shape { return shape{declared: t, leaves: 1} }

var documentShape = leaf(schema.JSON)

// nest returns the shape of a nested type t with the given children.
func nest(t arrow.DataType, children ...shape) shape {
	s := shape{declared: t}
	for _, c := range children {
		s.leaves += c.leaves
		s.depth = max(s.depth, c.depth+1)
	}
	if s.leaves == 0 || s.leaves > maxShapeLeaves || s.depth > maxShapeDepth {
		return documentShape
	}
	return s
}

func listShape(elem shape) shape { return nest(arrow.ListOf(elem.declared), elem) }

func mapShape(key, value shape) shape {
	return nest(arrow.MapOf(key.declared, value.declared), key, value)
}

// structShape returns the shape of a record. Deep fields become JSON, so that the record keeps its own fields.
func structShape(names []string, children []shape) shape {
	fields := make([]arrow.Field, len(names))
	for i, name := range names {
		if children[i].depth == maxShapeDepth {
			children[i] = documentShape
		}
		fields[i] = arrow.Field{Name: name, Type: children[i].declared, Nullable: true}
	}
	return nest(arrow.StructOf(fields...), children...)
}

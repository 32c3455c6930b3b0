package transcode

import (
	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/internal/schema"
)

// Shape is a declared type with its size. A schema that uses a named type several times is a graph, whose tree may be
// exponentially larger. A type that is too large, too deep or recursive is declared as JSON.
type Shape struct {
	Declared      arrow.DataType
	Nodes         int // the types in the tree of Declared
	leaves, depth int
}

// Limits of a shape.
const (
	MaxLeaves = 30_000 // a Debezium event has the row twice
	MaxLevels = 24
)

// Leaf returns the shape of a type that is not nested.
func Leaf(t arrow.DataType) Shape { return Shape{Declared: t, Nodes: 1, leaves: 1} }

// DocumentShape is the shape of values that have no common type. Each value is itself the document.
var DocumentShape = Leaf(schema.JSON)

// QuotedJSON is the declared type of a JSON document inside a JSON string.
var QuotedJSON arrow.DataType = &schema.JSONType{ExtensionBase: schema.JSON.ExtensionBase}

// AnyDecimal is the declared type of a decimal whose values have their own precisions and scales. A new column begins
// with these digits, and grows with its values.
var AnyDecimal arrow.DataType = &arrow.Decimal128Type{Precision: 12}

// nest returns the shape of a nested type t with the given children.
func nest(t arrow.DataType, children ...Shape) Shape {
	s := Shape{Declared: t, Nodes: 1}
	for _, c := range children {
		s.Nodes += c.Nodes
		s.leaves += c.leaves
		s.depth = max(s.depth, c.depth+1)
	}
	if s.leaves == 0 || s.leaves > MaxLeaves || s.depth > MaxLevels {
		return DocumentShape
	}
	return s
}

// ListShape returns the shape of a list.
func ListShape(elem Shape) Shape { return nest(arrow.ListOf(elem.Declared), elem) }

// MapShape returns the shape of a map.
func MapShape(key, value Shape) Shape {
	return nest(arrow.MapOf(key.Declared, value.Declared), key, value)
}

// StructShape returns the shape of a record. Deep fields become JSON, so that the record keeps its own fields.
func StructShape(names []string, children []Shape) Shape {
	fields := make([]arrow.Field, len(names))
	for i, name := range names {
		if children[i].depth == MaxLevels {
			children[i] = DocumentShape
		}
		fields[i] = arrow.Field{Name: name, Type: children[i].Declared, Nullable: true}
	}
	return nest(arrow.StructOf(fields...), children...)
}

package icebergfile

import (
	"encoding/json"
	"fmt"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/schema"
)

// Schema is an Iceberg schema, decoded from JSON.
type Schema struct {
	ID          int     `json:"schema-id"`
	Fields      []Field `json:"fields"`
	Identifiers []int32 `json:"identifier-field-ids"`
}

// Field is a column, a struct field, a list element, or a map key or value.
type Field struct {
	ID       int32  `json:"id"`
	Name     string `json:"name"`
	Required bool   `json:"required"`
	Doc      string `json:"doc"`
	Type     Type   `json:"type"`

	InitialDefault json.RawMessage `json:"initial-default"`
	WriteDefault   json.RawMessage `json:"write-default"`
}

// Type is an Iceberg type.
type Type struct {
	Name     string // without spaces, such as decimal(9,2), or struct, list or map
	Children []Field

	hasAnnotations bool // a child is required or has a comment, which Children omits
}

// UnmarshalJSON implements json.Unmarshaler.
func (t *Type) UnmarshalJSON(text []byte) error {
	var tree any
	if err := json.Unmarshal(text, &tree); err != nil {
		return err
	}
	*t = typeOf(tree)
	return nil
}

// childNames has the JSON keys of the children of a list and a map.
var childNames = map[string][]string{"list": {"element"}, "map": {"key", "value"}}

// typeOf converts decoded JSON. Anything invalid becomes a type that Arrow rejects.
func typeOf(tree any) Type {
	if name, is := tree.(string); is {
		return Type{Name: strings.ReplaceAll(name, " ", "")}
	}
	r := recordOf(tree)
	t := Type{Name: r.text("type")}
	for _, part := range childNames[t.Name] {
		t.Children = append(t.Children, Field{ID: int32(r.number(part + "-id")), Name: part, Type: typeOf(r[part])})
		t.hasAnnotations = t.hasAnnotations || r[part+"-required"] == true
	}
	if fields, _ := r["fields"].([]any); t.Name == "struct" {
		for _, f := range fields {
			f := recordOf(f)
			child := Field{ID: int32(f.number("id")), Name: f.text("name"), Type: typeOf(f["type"])}
			child.InitialDefault = rawJSON(f["initial-default"])
			child.WriteDefault = rawJSON(f["write-default"])
			t.Children = append(t.Children, child)
			t.hasAnnotations = t.hasAnnotations || f["required"] == true || f.text("doc") != ""
		}
	}
	return t
}

func rawJSON(tree any) (text json.RawMessage) {
	if tree != nil {
		text, _ = json.Marshal(tree) // it was decoded from JSON
	}
	return text
}

var primitives = map[string]arrow.DataType{
	"boolean":        arrow.FixedWidthTypes.Boolean,
	"int":            arrow.PrimitiveTypes.Int32,
	"long":           arrow.PrimitiveTypes.Int64,
	"float":          arrow.PrimitiveTypes.Float32,
	"double":         arrow.PrimitiveTypes.Float64,
	"date":           arrow.FixedWidthTypes.Date32,
	"time":           arrow.FixedWidthTypes.Time64us,
	"string":         arrow.BinaryTypes.String,
	"binary":         arrow.BinaryTypes.Binary,
	"uuid":           schema.UUID,
	"timestamp":      &arrow.TimestampType{Unit: arrow.Microsecond},
	"timestamptz":    arrow.FixedWidthTypes.Timestamp_us,
	"timestamp_ns":   &arrow.TimestampType{Unit: arrow.Nanosecond},
	"timestamptz_ns": arrow.FixedWidthTypes.Timestamp_ns,
}

// Arrow returns the Arrow type, in which all nested fields are nullable.
func (t Type) Arrow() (arrow.DataType, error) {
	var precision, scale int32
	var width int
	if known := primitives[t.Name]; known != nil {
		return known, nil
	}
	if _, err := fmt.Sscanf(t.Name, "decimal(%d,%d)", &precision, &scale); err == nil {
		return &arrow.Decimal128Type{Precision: precision, Scale: scale}, nil
	}
	if _, err := fmt.Sscanf(t.Name, "fixed[%d]", &width); err == nil {
		return &arrow.FixedSizeBinaryType{ByteWidth: width}, nil
	}

	children := make([]arrow.DataType, len(t.Children))
	for i, child := range t.Children {
		var err error
		children[i], err = child.Type.Arrow()
		if err != nil {
			return nil, err
		}
		if child.InitialDefault != nil {
			return nil, fmt.Errorf("field %q has an initial default", child.Name)
		}
	}
	return t.Nested(children)
}

// Nested returns the Arrow type of a struct, list or map with one type for each of its children.
func (t Type) Nested(children []arrow.DataType) (arrow.DataType, error) {
	switch {
	case len(children) == 0:
		return nil, fmt.Errorf("Tarn has no type for Iceberg's %.80q", t.Name)
	case t.Name == "list":
		return arrow.ListOf(children[0]), nil
	case t.Name == "map":
		return arrow.MapOf(children[0], children[1]), nil
	}
	fields := make([]arrow.Field, len(children))
	for i, child := range children {
		fields[i] = arrow.Field{Name: t.Children[i].Name, Type: child, Nullable: true}
	}
	return arrow.StructOf(fields...), nil
}

// Column returns the field as a column of a table, without an id and defaults.
func (f Field) Column() (schema.Field, error) {
	t, err := f.Type.Arrow()
	if err != nil {
		return schema.Field{}, fault.Errorf(fault.Unsupported, "column %q: %w", f.Name, err)
	}
	t, err = schema.Canonical(t)
	if err != nil {
		return schema.Field{}, fault.Errorf(fault.Unsupported, "column %q: %w", f.Name, err)
	}
	return schema.Field{Name: f.Name, Type: t, Nullable: !f.Required, Doc: f.Doc}, nil
}

// Column returns the top-level field with an id, or nil.
func (s *Schema) Column(id int32) *Field { return Find(s.Fields, id) }

// Find returns the field with an id, or nil.
func Find(fields []Field, id int32) *Field {
	for i := range fields {
		if fields[i].ID == id {
			return &fields[i]
		}
	}
	return nil
}

// AddNames adds the names of fields and their nested fields to a map for source.Options.FieldNames.
func AddNames(to map[int32]string, fields ...Field) {
	for _, f := range fields {
		to[f.ID] = f.Name
		AddNames(to, f.Type.Children...)
	}
}

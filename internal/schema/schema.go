package schema

import (
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/ident"
)

// Field is one column of a table. An ID is never reused: a renamed column keeps its data, and a new column with the
// name of a dropped column is empty.
type Field struct {
	ID       int32
	Name     string
	Type     arrow.DataType // a canonical type: see Canonical
	Nullable bool
	Doc      string // the comment
	Default  Default
	Declared DeclaredType

	// IsInferred is set if the type comes from loaded data and not from a user, so that schema evolution may change it.
	IsInferred bool

	// Origin is the column's first ID, if it has since got a type to which its stored values do not convert. An ID
	// names stored values, so the column then has a new one. The catalog sets it.
	Origin int32
}

// Identity identifies a column within its table, through all renames and changes of type.
func (f Field) Identity() int32 {
	if f.Origin != 0 {
		return f.Origin
	}
	return f.ID
}

// Schema is an ordered list of fields. ID numbers the schemas of one table from
// 1. A published Schema is immutable.
type Schema struct {
	ID     int
	Fields []Field
}

// Index returns the position of the field called name, or -1. An exact match takes precedence over a case-insensitive
// match.
func (s *Schema) Index(name string) int {
	if i := indexedPosition(s.Fields, name); i >= 0 {
		return i
	}
	folded := -1
	for i := range s.Fields {
		if s.Fields[i].Name == name {
			return i
		}
		if folded < 0 && ident.Equal(s.Fields[i].Name, name) {
			folded = i
		}
	}
	return folded
}

// ByIdentity returns the position of the field with that Field.Identity, or -1.
func (s *Schema) ByIdentity(identity int32) int {
	return slices.IndexFunc(s.Fields, func(f Field) bool { return f.Identity() == identity })
}

// ByID returns the position of the field with that id, or -1.
func (s *Schema) ByID(id int32) int {
	// Ids are assigned in order, so a field is at id-1, less the number of dropped fields before it.
	usual := max(0, min(int(id), len(s.Fields)))
	for i := usual - 1; i >= 0; i-- {
		if s.Fields[i].ID == id {
			return i
		}
	}
	for i := usual; i < len(s.Fields); i++ {
		if s.Fields[i].ID == id {
			return i
		}
	}
	return -1
}

// Names returns the field names in order.
func (s *Schema) Names() []string {
	names := make([]string, len(s.Fields))
	for i, f := range s.Fields {
		names[i] = f.Name
	}
	return names
}

// Arrow returns the Arrow schema of the same fields, in order. Field ids are in
// the metadata under FieldIDKey, like in Parquet readers.
func (s *Schema) Arrow() *arrow.Schema {
	fields := make([]arrow.Field, len(s.Fields))
	for i, f := range s.Fields {
		fields[i] = arrow.Field{
			Name: f.Name, Type: f.Type, Nullable: f.Nullable,
			Metadata: arrow.NewMetadata([]string{FieldIDKey}, []string{fmt.Sprint(f.ID)}),
		}
	}
	return arrow.NewSchema(fields, nil)
}

// FieldIDKey is the key of the field id in the metadata of an Arrow field.
const FieldIDKey = "PARQUET:field_id"

// FromArrow converts an Arrow schema, with ids 1 to n. Types become canonical;
// the error for an unsupported type names the column and the type.
func FromArrow(a *arrow.Schema) (*Schema, error) {
	s := &Schema{ID: 1}
	for i, f := range a.Fields() {
		t, err := Canonical(f.Type)
		if err != nil {
			return nil, fmt.Errorf("column %q: %w", f.Name, err)
		}
		s.Fields = append(s.Fields, Field{ID: int32(i + 1), Name: f.Name, Type: t, Nullable: true})
	}
	return s, s.Validate()
}

// Validate returns an error for the first violated rule: at least one field, case-insensitively unique names, unique
// positive ids, canonical types.
func (s *Schema) Validate() error {
	if len(s.Fields) == 0 {
		return fmt.Errorf("a table needs at least one column")
	}

	names := map[string]bool{}
	ids := map[int32]bool{}
	for _, f := range s.Fields {
		if err := checkName(f.Name); err != nil {
			return err
		}
		if names[ident.Fold(f.Name)] {
			return fmt.Errorf("duplicate column %q (names are case-insensitive)", f.Name)
		}
		if f.ID <= 0 || ids[f.ID] {
			return fmt.Errorf("column %q: field id %d is not positive or used twice", f.Name, f.ID)
		}
		if !f.Declared.suits(f.Type) {
			return fmt.Errorf("column %q cannot be declared as %.80s", f.Name, f.Declared)
		}
		if t, err := Canonical(f.Type); err != nil {
			return fmt.Errorf("column %q: %w", f.Name, err)
		} else if !arrow.TypeEqual(t, f.Type) {
			return fmt.Errorf("column %q: type %s is stored as %s; use that type", f.Name, f.Type, TypeText(t))
		} else if n := max(len(TypeText(t)), len(ArrowText(t))); n > MaxTypeText {
			return fmt.Errorf("column %q: type definition has %d bytes; the limit is %d", f.Name, n, MaxTypeText)
		}
		names[ident.Fold(f.Name)] = true
		ids[f.ID] = true
	}

	return nil
}

// MaxNameBytes is the maximum length of a table or column name, in bytes.
const MaxNameBytes = 255

func checkName(name string) error {
	switch {
	case name == "":
		return fmt.Errorf("a column has no name")
	case len(name) > MaxNameBytes:
		return fmt.Errorf("column name %.20q… is longer than %d bytes", name, MaxNameBytes)
	case strings.ContainsRune(name, 0):
		return fmt.Errorf("column name %q contains a zero byte", name)
	case !utf8.ValidString(name):
		return fmt.Errorf("column name %q is not valid UTF-8", name)
	}
	return nil
}

package schema

import (
	"errors"
	"fmt"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/ident"
)

// Struct fields have no ids. One change of a column's type either drops a field, renames a field, or converts the
// values (see Converts), so two successive types show which fields correspond:
//
//	STRUCT(a, b)  → STRUCT(a)         b is dropped
//	STRUCT(a)     → STRUCT(a, b)      b is new, and null
//	STRUCT(a, b)  → STRUCT(a, c)      b is renamed

// SourceField returns the position in from of field i of to, or -1 if the field is new. to must directly follow from in
// a column's history.
func SourceField(from, to []arrow.Field, i int) int {
	at := slices.IndexFunc(from, func(f arrow.Field) bool { return f.Name == to[i].Name })
	if at < 0 && len(from) == len(to) {
		return i
	}
	return at
}

// IsReshaped reports whether a column's next type results from AlterField.
func IsReshaped(from, to arrow.DataType) bool {
	return arrow.IsNested(from.ID()) && from.ID() == to.ID() && Converts(from, to) == NoValues
}

// ErrNoField is the error of AlterField for a struct field that does not exist.
var ErrNoField = errors.New("no such field")

// ErrFieldExists is the error of AddField for a struct field that exists.
var ErrFieldExists = errors.New("the struct already has a field")

// AlterField returns a type in which a struct field is renamed, or dropped if name is "". The path leads through lists
// by "element", and through maps by "key" or "value". Its names are case-insensitive.
func AlterField(t arrow.DataType, path []string, name string) (arrow.DataType, error) {
	apply := func(fields []arrow.Field, old string) ([]arrow.Field, error) {
		switch i := fieldNamed(fields, old); {
		case i < 0:
			return nil, noField(fields, old)
		case name == "" && len(fields) == 1:
			return nil, errors.New("it is the only field of its struct")
		case name == "":
			return slices.Delete(fields, i, i+1), nil
		case name == fields[i].Name || (fieldNamed(fields, name) >= 0 && fieldNamed(fields, name) != i):
			return nil, fmt.Errorf("%w %q", ErrFieldExists, name)
		default:
			fields[i].Name = name
			return fields, nil
		}
	}
	return fieldEdit{apply: apply, drops: name == ""}.in(t, path)
}

// AddField returns a type in which a struct has a new last field. The path is as for AlterField.
func AddField(t arrow.DataType, path []string, fieldType arrow.DataType) (arrow.DataType, error) {
	apply := func(fields []arrow.Field, name string) ([]arrow.Field, error) {
		if fieldNamed(fields, name) >= 0 {
			return nil, fmt.Errorf("%w %q", ErrFieldExists, name)
		}
		return append(fields, arrow.Field{Name: name, Type: fieldType, Nullable: true}), nil
	}
	return fieldEdit{apply: apply}.in(t, path)
}

// RetypeField returns a type in which a struct field has another type. The path is as for AlterField.
func RetypeField(t arrow.DataType, path []string, fieldType arrow.DataType) (arrow.DataType, error) {
	apply := func(fields []arrow.Field, name string) ([]arrow.Field, error) {
		i := fieldNamed(fields, name)
		if i < 0 {
			return nil, noField(fields, name)
		}
		fields[i].Type = fieldType
		return fields, nil
	}
	return fieldEdit{apply: apply}.in(t, path)
}

// fieldEdit is a change of one struct field.
type fieldEdit struct {
	// apply gets a copy of the struct's fields, and the last name of the path.
	apply func(fields []arrow.Field, name string) ([]arrow.Field, error)
	drops bool
}

// in returns a type with the edit at a path.
func (e fieldEdit) in(t arrow.DataType, path []string) (_ arrow.DataType, err error) {
	if len(path) == 0 {
		return nil, errors.New("it is not a struct field")
	}
	step := ident.Fold(path[0])
	switch t := t.(type) {
	case *arrow.StructType:
		return e.inStruct(t.Fields(), path)
	case *arrow.MapType:
		key := t.KeyType()
		value := t.ItemType()
		switch {
		case step == "value":
			value, err = e.in(value, path[1:])
		case step == "key" && e.drops:
			err = errors.New("the keys of the map might become equal")
		case step == "key":
			key, err = e.in(key, path[1:])
		default:
			err = errors.New("a map has only the fields key and value")
		}
		if err != nil {
			return nil, err
		}
		return arrow.MapOf(key, value), nil
	case *arrow.ListType:
		if step != "element" {
			return nil, errors.New("a list has only the field element")
		}
		element, err := e.in(t.Elem(), path[1:])
		if err != nil {
			return nil, err
		}
		return arrow.ListOf(element), nil
	}
	return nil, fmt.Errorf("the type %s has no fields", TypeText(t))
}

func (e fieldEdit) inStruct(fields []arrow.Field, path []string) (_ arrow.DataType, err error) {
	switch i := fieldNamed(fields, path[0]); {
	case len(path) == 1:
		fields, err = e.apply(fields, path[0])
	case i < 0:
		err = noField(fields, path[0])
	default:
		fields[i].Type, err = e.in(fields[i].Type, path[1:])
	}
	if err != nil {
		return nil, err
	}
	return arrow.StructOf(fields...), nil
}

func fieldNamed(fields []arrow.Field, name string) int {
	return slices.IndexFunc(fields, func(f arrow.Field) bool { return ident.Equal(f.Name, name) })
}

func noField(fields []arrow.Field, name string) error {
	return fmt.Errorf("%w: %q in %s", ErrNoField, name, TypeText(arrow.StructOf(fields...)))
}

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

// AlterField returns a type in which a struct field is renamed, or dropped if name is "". The path leads through lists
// by "element", and through maps by "key" or "value". Its names are case-insensitive.
func AlterField(t arrow.DataType, path []string, name string) (_ arrow.DataType, err error) {
	if len(path) == 0 {
		return nil, errors.New("it is not a struct field")
	}
	step := ident.Fold(path[0])
	switch t := t.(type) {
	case *arrow.StructType:
		return alterStruct(t.Fields(), path, name)
	case *arrow.MapType:
		key := t.KeyType()
		value := t.ItemType()
		switch {
		case step == "value":
			value, err = AlterField(value, path[1:], name)
		case step == "key" && name == "":
			err = errors.New("the keys of the map might become equal")
		case step == "key":
			key, err = AlterField(key, path[1:], name)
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
		element, err := AlterField(t.Elem(), path[1:], name)
		if err != nil {
			return nil, err
		}
		return arrow.ListOf(element), nil
	}
	return nil, fmt.Errorf("the type %s has no fields", TypeText(t))
}

func alterStruct(fields []arrow.Field, path []string, name string) (_ arrow.DataType, err error) {
	named := func(name string) int {
		return slices.IndexFunc(fields, func(f arrow.Field) bool { return ident.Equal(f.Name, name) })
	}
	switch i := named(path[0]); {
	case i < 0:
		err = fmt.Errorf("%w: %q in %s", ErrNoField, path[0], TypeText(arrow.StructOf(fields...)))
	case len(path) > 1:
		fields[i].Type, err = AlterField(fields[i].Type, path[1:], name)
	case name == "" && len(fields) == 1:
		err = errors.New("it is the only field of its struct")
	case name == "":
		fields = slices.Delete(fields, i, i+1)
	case name == fields[i].Name || (named(name) >= 0 && named(name) != i):
		err = fmt.Errorf("the struct already has a field %q", name)
	default:
		fields[i].Name = name
	}
	if err != nil {
		return nil, err
	}
	return arrow.StructOf(fields...), nil
}

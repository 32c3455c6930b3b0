package schema

import (
	"fmt"

	"github.com/apache/arrow-go/v18/arrow"
)

// TypeChange is one difference between two types of a column.
type TypeChange struct {
	Path string         // such as user.tags[].name
	From arrow.DataType // nil: the field is new
	To   arrow.DataType // nil: the field is dropped
}

// String describes the change for a user.
func (c TypeChange) String() string {
	switch {
	case c.From == nil:
		return fmt.Sprintf("new column %s %s", c.Path, TypeText(c.To))
	case c.To == nil:
		return fmt.Sprintf("column %s is dropped", c.Path)
	}
	return fmt.Sprintf("column %s is %s now", c.Path, TypeText(c.To))
}

// IsTextToJSON reports whether text becomes JSON. A cast parses such text, whereas stored values become strings.
func (c TypeChange) IsTextToJSON() bool {
	return c.From != nil && c.To != nil && c.From.ID() == arrow.STRING && IsJSON(c.To)
}

// HasFieldNames reports whether a canonical type is a struct, or has one within its lists and maps. t may be nil.
func HasFieldNames(t arrow.DataType) bool {
	switch t := t.(type) {
	case *arrow.MapType:
		return HasFieldNames(t.KeyType()) || HasFieldNames(t.ItemType())
	case *arrow.ListType:
		return HasFieldNames(t.Elem())
	case *arrow.StructType:
		return true
	}
	return false
}

// TypeChanges returns the innermost differences between two canonical types of the column or field at path. Struct
// fields correspond by name. from is nil for a new column.
func TypeChanges(path string, from, to arrow.DataType) []TypeChange {
	switch {
	case from == nil || from.ID() != to.ID() || Dimensions(from) != Dimensions(to):
	case from.ID() == arrow.STRUCT:
		return fieldChanges(path, from.(*arrow.StructType), to.(*arrow.StructType))
	case from.ID() == arrow.LIST:
		return TypeChanges(path+"[]", from.(*arrow.ListType).Elem(), to.(*arrow.ListType).Elem())
	case from.ID() == arrow.MAP:
		before := from.(*arrow.MapType)
		after := to.(*arrow.MapType)
		keys := TypeChanges(path+".key", before.KeyType(), after.KeyType())
		return append(keys, TypeChanges(path+".value", before.ItemType(), after.ItemType())...)
	case arrow.TypeEqual(from, to):
		return nil
	}
	return []TypeChange{{path, from, to}}
}

func fieldChanges(path string, from, to *arrow.StructType) (changes []TypeChange) {
	for _, f := range from.Fields() {
		if _, isKept := to.FieldIdx(f.Name); !isKept {
			changes = append(changes, TypeChange{Path: path + "." + f.Name, From: f.Type})
		}
	}
	for _, f := range to.Fields() {
		old, _ := from.FieldByName(f.Name)
		changes = append(changes, TypeChanges(path+"."+f.Name, old.Type, f.Type)...)
	}
	return changes
}

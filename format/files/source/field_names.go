package source

import (
	"cmp"
	"fmt"
)

// fieldNames is Options.FieldNames. A field without an id has a negative id.
type fieldNames map[int32]string

// firstReservedID is the lowest field id of Iceberg's metadata columns, such as _row_id.
const firstReservedID = 2147483447

// checkColumn rejects a column that can be neither named nor skipped.
func (names fieldNames) checkColumn(name string, id int32) error {
	switch _, isKnown := names[id]; {
	case id < 0:
		return fmt.Errorf("column %q has no Iceberg field id, and no schema.name-mapping.default applies", name)
	case !isKnown && id < firstReservedID:
		return fmt.Errorf("column %q has the field id %d, which the table does not have", name, id)
	}
	return nil
}

// droppedPrefix begins the name of a struct field that is skipped, because the table has dropped it.
const droppedPrefix = "(dropped field "

func droppedName(name string) string { return droppedPrefix + name + ")" }

// nameOf returns the name of a field. A field with an unknown id gets a name that matches no field of the table,
// because its own name may have been reused.
func (names fieldNames) nameOf(name string, id int32) string {
	if names == nil || id < 0 {
		return name
	}
	if current, isKnown := names[id]; isKnown && current == "" {
		return droppedName(name)
	}
	return cmp.Or(names[id], fmt.Sprintf("%s (field id %d)", name, id))
}

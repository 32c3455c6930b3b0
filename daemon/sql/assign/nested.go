package assign

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/schema"
	"github.com/tarnlake/tarn/format/files/source"
)

// toNested converts values to a list, map or struct type, element by element.
func toNested(a arrow.Array, to arrow.DataType, zone *time.Location) (_ arrow.Array, err error) {
	switch a.DataType().ID() {
	case arrow.STRING:
		a, err = parseNested(a.(*array.String), to)
	case to.ID():
		a, err = compact(a)
	default:
		return source.Convert(a, to)
	}
	if err != nil {
		return nil, err
	}

	if s, ok := a.(*array.Struct); ok {
		return toStruct(s, to.(*arrow.StructType), zone)
	}
	elements, err := To(a.(array.ListLike).ListValues(), to.(arrow.ListLikeType).Elem(), zone)
	if err != nil {
		return nil, err
	}
	if to.ID() == arrow.MAP {
		err = checkKeys(a.(array.ListLike), elements.(*array.Struct).Field(0))
	}
	if err != nil {
		return nil, err
	}
	return withChildren(a, to, elements.Data()), nil
}

// compact copies a nested array without the elements that lie outside its slice or under a null, because those must not
// cause errors.
func compact(a arrow.Array) (arrow.Array, error) {
	rows := make([]int32, a.Len())
	for i := range rows {
		rows[i] = int32(i)
		if a.IsNull(i) {
			rows[i] = -1
		}
	}
	return schema.Take(mem, a, rows)
}

// withChildren returns an array with the nulls and offsets of the compact array a.
func withChildren(a arrow.Array, t arrow.DataType, children ...arrow.ArrayData) arrow.Array {
	return array.MakeFromData(array.NewData(t, a.Len(), a.Data().Buffers(), children, a.NullN(), 0))
}

// toStruct matches fields by name. A missing field is null, and an extra field is an error.
func toStruct(a *array.Struct, to *arrow.StructType, zone *time.Location) (arrow.Array, error) {
	children := make([]arrow.ArrayData, to.NumFields())
	for i, f := range a.DataType().(*arrow.StructType).Fields() {
		at := fieldIndex(to, f.Name)
		if at < 0 || children[at] != nil {
			return nil, fmt.Errorf("type %s has no field %q", schema.TypeText(to), f.Name)
		}
		child, err := To(a.Field(i), to.Field(at).Type, zone)
		if err != nil {
			return nil, fmt.Errorf("field %q: %w", f.Name, err)
		}
		children[at] = child.Data()
	}

	for i, f := range to.Fields() {
		if children[i] == nil {
			children[i] = schema.UncheckedNulls(mem, f.Type, a.Len()).Data()
		}
	}
	return withChildren(a, to, children...), nil
}

// fieldIndex returns the position of a struct field, or -1. Case matters only if several names match.
func fieldIndex(t *arrow.StructType, name string) int {
	if i, ok := t.FieldIdx(name); ok {
		return i
	}
	return slices.IndexFunc(t.Fields(), func(f arrow.Field) bool { return strings.EqualFold(f.Name, name) })
}

// checkKeys rejects null and duplicate map keys. Rounding can make keys equal.
func checkKeys(maps array.ListLike, keys arrow.Array) error {
	if keys.NullN() > 0 {
		return errors.New("a map key cannot be null")
	}

	text := formatterOf(keys, time.UTC)
	seen := map[string]bool{}
	for i := range maps.Len() {
		clear(seen)
		for k, end := maps.ValueOffsets(i); k < end; k++ {
			key := text(int(k))
			if seen[key] {
				return fmt.Errorf("duplicate map key %.80q", key)
			}
			seen[key] = true
		}
	}
	return nil
}

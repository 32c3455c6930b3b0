package convert

import (
	"errors"
	"fmt"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/ident"
	"github.com/tarnlake/tarn/internal/schema"
)

// toNested converts values to a list, map or struct type, one level at a time.
func (r Rules) toNested(mem memory.Allocator, a arrow.Array, to arrow.DataType) (_ arrow.Array, err error) {
	switch from := a.DataType(); {
	case from.ID() == arrow.STRING:
		a, err = r.Dialect.parseNested(mem, a.(*array.String), to)
		r.isParsed = true
		if schema.Dimensions(to) > 0 { // see schema.RoundsToVector
			r.Mode = Assign
		}
	case from.ID() != to.ID():
		err = Incompatible(from, to)
	case r.Mode != Exact:
		a, err = compact(mem, a)
	case schema.RoundsToVector(from, to):
		return schema.RoundToVector(mem, a, to)
	}
	if err != nil {
		return nil, err
	}

	if s, isStruct := a.(*array.Struct); isStruct {
		return r.toStruct(mem, s, to.(*arrow.StructType))
	}
	lists := a.(array.ListLike)
	return schema.RebuildList(mem, lists, to, func(elements arrow.Array) (arrow.Array, error) {
		converted, err := r.Array(mem, elements, to.(arrow.ListLikeType).Elem())
		if err != nil || to.ID() != arrow.MAP || r.Mode == Exact {
			return converted, err
		}
		return converted, checkKeys(lists, converted.(*array.Struct).Field(0))
	})
}

func (r Rules) toStruct(mem memory.Allocator, a *array.Struct, to *arrow.StructType) (arrow.Array, error) {
	sources, err := r.matchFields(a.DataType().(*arrow.StructType), to)
	if err != nil {
		return nil, err
	}

	children := make([]arrow.ArrayData, to.NumFields())
	for i, f := range to.Fields() {
		if sources[i] < 0 {
			children[i] = schema.UncheckedNulls(mem, f.Type, a.Len()).Data()
			continue
		}
		child, err := r.Array(mem, a.Field(sources[i]), f.Type)
		if err != nil {
			return nil, fmt.Errorf("field %q: %w", f.Name, err)
		}
		children[i] = child.Data()
	}
	buffers := []*memory.Buffer{schema.ValidityOf(mem, a)}
	return array.MakeFromData(array.NewData(to, a.Len(), buffers, children, a.NullN(), 0)), nil
}

// matchFields returns the position in from of each field of to, or -1. Fields match by name, and a field that would be
// lost is an error. Only the change of a column's type may drop or rename one.
func (r Rules) matchFields(from, to *arrow.StructType) ([]int, error) {
	sources := slices.Repeat([]int{-1}, to.NumFields())
	fields := from.Fields()
	if r.isTypeChange {
		targets := to.Fields()
		for i := range sources {
			sources[i] = schema.SourceField(fields, targets, i)
		}
		return sources, nil
	}

	for i, f := range fields {
		at := i
		if i >= len(sources) || to.Field(i).Name != f.Name {
			at = fieldIndex(to, f.Name)
		}
		if at < 0 || sources[at] >= 0 {
			return nil, fmt.Errorf("type %s has no field %q", schema.TypeText(to), f.Name)
		}
		sources[at] = i
	}
	return sources, nil
}

// compact copies a nested array without the elements that lie outside its slice or under a null, because those must not
// cause errors.
func compact(mem memory.Allocator, a arrow.Array) (arrow.Array, error) {
	rows := make([]int32, a.Len())
	for i := range rows {
		rows[i] = int32(i)
		if a.IsNull(i) {
			rows[i] = -1
		}
	}
	return schema.Take(mem, a, rows)
}

// fieldIndex returns the position of a struct field, or -1. Case matters only if several names match.
func fieldIndex(t *arrow.StructType, name string) int {
	if i, ok := t.FieldIdx(name); ok {
		return i
	}
	return slices.IndexFunc(t.Fields(), func(f arrow.Field) bool { return ident.Equal(f.Name, name) })
}

// checkKeys rejects null and duplicate map keys. Rounding can make keys equal.
func checkKeys(maps array.ListLike, keys arrow.Array) error {
	if keys.NullN() > 0 {
		return errors.New("a map key cannot be null")
	}

	text := Rules{Dialect: DuckDB}.formatterOf(keys)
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

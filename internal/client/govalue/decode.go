package govalue

import (
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"unsafe"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/schema"
)

// span is some consecutive rows of an array, and the zeroed Go values for them.
type span struct {
	first, count int
	base         unsafe.Pointer // of the value for the first row
	stride       uintptr
}

// spanOf returns the span that fills a slice, from a row on.
func spanOf(slice reflect.Value, first int) span {
	return span{first, slice.Len(), slice.UnsafePointer(), slice.Type().Elem().Size()}
}

// at returns the value for row first+i.
func (s span) at(i int) unsafe.Pointer { return unsafe.Add(s.base, uintptr(i)*s.stride) }

// valueAt is at for a value of type t.
func (s span) valueAt(t reflect.Type, i int) reflect.Value { return reflect.NewAt(t, s.at(i)).Elem() }

// eachValid calls f for the index within the span of each row that is not null, until it fails.
func (s span) eachValid(a arrow.Array, f func(i int) error) error {
	nulls := nullsOf(a)
	for i := range s.count {
		if nulls.has(s.first + i) {
			continue
		}
		if err := f(i); err != nil {
			return err
		}
	}
	return nil
}

// decodeFunc fills a span. A column at a time is several times faster than a row at a time.
type decodeFunc func(a arrow.Array, s span) error

// decoderOf returns the decodeFunc for a Go type and a column type, or an error if no value could be read.
func decoderOf(t reflect.Type, from arrow.DataType, depth int) (decodeFunc, error) {
	decode, err := validDecoder(t, from, depth)
	if err != nil || isOptional(t) || (hasNil(t) && !isScanner(t)) {
		return decode, err
	}
	setNull := func(unsafe.Pointer) error {
		return fault.Errorf(fault.SchemaMismatch, "NULL cannot be read into a Go value of type %s", t).
			WithHint("use *%s or sql.Null[%[1]s], or coalesce in the query", t)
	}
	if isScanner(t) {
		setNull = func(p unsafe.Pointer) error { return as[sql.Scanner](t, p).Scan(nil) }
	}
	return func(a arrow.Array, s span) error {
		nulls := nullsOf(a)
		for i := 0; i < s.count && !nulls.isEmpty(); i++ {
			if !nulls.has(s.first + i) {
				continue
			}
			if err := setNull(s.at(i)); err != nil {
				return err
			}
		}
		return decode(a, s)
	}, nil
}

// validDecoder is like decoderOf, but its result skips the nulls.
func validDecoder(t reflect.Type, from arrow.DataType, depth int) (decodeFunc, error) {
	depth++
	switch {
	case depth > maxDepth:
		return nil, errTooDeep
	case from.ID() == arrow.NULL:
		return func(arrow.Array, span) error { return nil }, nil
	case t.Kind() == reflect.Pointer:
		return through(t.Elem(), from, depth, setPointer)
	case t.Kind() == reflect.Interface && t.NumMethod() == 0:
		return through(naturalType(from), from, depth, func(value reflect.Value, p unsafe.Pointer) error {
			*(*any)(p) = value.Interface()
			return nil
		})
	case isOptional(t):
		return optionalDecoder(t, from, depth)
	case isScanner(t) && !hasElementsOf(t, from):
		return scannerDecoder(t, from, depth)
	case schema.IsJSON(from) && !isJSONText[json.Unmarshaler](t):
		return through(rawJSONType, from, depth, func(text reflect.Value, p unsafe.Pointer) error {
			return json.Unmarshal(text.Bytes(), reflect.NewAt(t, p).Interface())
		})
	}

	switch from := from.(type) {
	case *arrow.MapType:
		if t.Kind() == reflect.Map {
			return mapDecoder(t, from, depth)
		}
	case *arrow.ListType:
		isText := isByteSlice(t) && from.Elem().ID() != arrow.UINT8
		if !isText && (t.Kind() == reflect.Slice || t.Kind() == reflect.Array) {
			return listDecoder(t, from, depth)
		}
	case *arrow.StructType:
		if t.Kind() == reflect.Struct {
			return structDecoder(t, from.Fields(), depth)
		}
		if hasStringKeys(t) {
			return fieldMapDecoder(t, from.Fields(), depth)
		}
	}
	if decode := scalarDecoder(t, from); decode != nil {
		return decode, nil
	}
	return nil, fault.Errorf(fault.SchemaMismatch, "%s cannot be read into a Go value of type %s",
		schema.TypeText(from), t).
		WithHint("use the type %s, or implement sql.Scanner", naturalType(from))
}

// through decodes to another Go type, and then passes each value to set.
func through(
	via reflect.Type, from arrow.DataType, depth int, set func(value reflect.Value, p unsafe.Pointer) error,
) (decodeFunc, error) {
	decode, err := validDecoder(via, from, depth)
	return indirect(via, decode, set), err
}

// indirect is through for the decodeFunc of via.
func indirect(via reflect.Type, decode decodeFunc, set func(value reflect.Value, p unsafe.Pointer) error) decodeFunc {
	sliceType := reflect.SliceOf(via)
	return func(a arrow.Array, s span) error {
		values := reflect.MakeSlice(sliceType, s.count, s.count)
		if err := decode(a, spanOf(values, s.first)); err != nil {
			return err
		}
		return s.eachValid(a, func(i int) error { return set(values.Index(i), s.at(i)) })
	}
}

// setPointer makes p point to a value. So the values of a span are allocated together.
func setPointer(value reflect.Value, p unsafe.Pointer) error {
	*(*unsafe.Pointer)(p) = value.Addr().UnsafePointer()
	return nil
}

func scannerDecoder(t reflect.Type, from arrow.DataType, depth int) (decodeFunc, error) {
	return through(driverType(from), from, depth, func(value reflect.Value, p unsafe.Pointer) error {
		v := value.Interface()
		if schema.IsInterval(from) { // scanners expect PostgreSQL's text
			v = strings.Replace(value.String(), " month", " mon", 1)
		}
		return as[sql.Scanner](t, p).Scan(v)
	})
}

func optionalDecoder(t reflect.Type, from arrow.DataType, depth int) (decodeFunc, error) {
	decode, err := validDecoder(t.Field(0).Type, from, depth)
	valid := t.Field(1).Offset
	return func(a arrow.Array, s span) error {
		nulls := nullsOf(a)
		for i := range s.count {
			*(*bool)(unsafe.Add(s.at(i), valid)) = !nulls.has(s.first + i)
		}
		return decode(a, s)
	}, err
}

func listDecoder(t reflect.Type, from *arrow.ListType, depth int) (decodeFunc, error) {
	decode, err := decoderOf(t.Elem(), from.Elem(), depth)
	return func(a arrow.Array, s span) error {
		lists := a.(*array.List)
		return s.eachValid(a, func(i int) error {
			first, end := lists.ValueOffsets(s.first + i)
			count := int(end - first)
			list := s.valueAt(t, i)
			if t.Kind() == reflect.Slice {
				list.Set(reflect.MakeSlice(t, count, count))
			}
			if list.Len() != count {
				return fmt.Errorf("a list of %d elements does not fit %s", count, t)
			}
			return decode(lists.ListValues(), spanOf(list.Slice(0, count), int(first)))
		})
	}, err
}

func mapDecoder(t reflect.Type, from *arrow.MapType, depth int) (decodeFunc, error) {
	if t.Key().Kind() == reflect.Interface && !naturalType(from.KeyType()).Comparable() {
		return nil, fmt.Errorf("the keys of %s are not comparable in Go", schema.TypeText(from))
	}
	decodeKeys, err := decoderOf(t.Key(), from.KeyType(), depth)
	if err != nil {
		return nil, err
	}
	decodeItems, err := decoderOf(t.Elem(), from.ItemType(), depth)
	return func(a arrow.Array, s span) error {
		maps := a.(*array.Map)
		return s.eachValid(a, func(i int) error {
			first, end := maps.ValueOffsets(s.first + i)
			count := int(end - first)
			keys := reflect.MakeSlice(reflect.SliceOf(t.Key()), count, count)
			if err := decodeKeys(maps.Keys(), spanOf(keys, int(first))); err != nil {
				return err
			}
			items := reflect.MakeSlice(reflect.SliceOf(t.Elem()), count, count)
			if err := decodeItems(maps.Items(), spanOf(items, int(first))); err != nil {
				return err
			}

			entries := reflect.MakeMapWithSize(t, count)
			for k := range count {
				entries.SetMapIndex(keys.Index(k), items.Index(k))
			}
			if entries.Len() != count {
				return errors.New("two keys of a map are equal in Go")
			}
			s.valueAt(t, i).Set(entries)
			return nil
		})
	}, err
}

func structDecoder(t reflect.Type, columns []arrow.Field, depth int) (decodeFunc, error) {
	fields, err := bindFields(t, columns)
	if err != nil {
		return nil, err
	}
	decoders := make([]decodeFunc, len(fields))
	for i, f := range fields {
		decoders[i], err = decoderOf(f.Type, columns[f.column].Type, depth)
		if err != nil {
			return nil, inColumn(columns[f.column].Name, err)
		}
	}

	return byValidRuns(func(a *array.Struct, s span) error {
		for i, f := range fields {
			inner := s
			inner.base = unsafe.Add(s.base, f.Offset)
			if err := decoders[i](a.Field(f.column), inner); err != nil {
				return inColumn(columns[f.column].Name, err)
			}
		}
		return nil
	}), nil
}

// fieldMapDecoder reads a struct into a map, by the names of its fields.
func fieldMapDecoder(t reflect.Type, columns []arrow.Field, depth int) (decodeFunc, error) {
	decoders := make([]decodeFunc, len(columns))
	for i, c := range columns {
		var err error
		decoders[i], err = decoderOf(t.Elem(), c.Type, depth)
		if err != nil {
			return nil, inColumn(c.Name, err)
		}
	}

	return byValidRuns(func(a *array.Struct, s span) error {
		for i := range s.count {
			s.valueAt(t, i).Set(reflect.MakeMapWithSize(t, len(columns)))
		}
		for k, c := range columns {
			items := reflect.MakeSlice(reflect.SliceOf(t.Elem()), s.count, s.count)
			if err := decoders[k](a.Field(k), spanOf(items, s.first)); err != nil {
				return inColumn(c.Name, err)
			}
			key := reflect.ValueOf(c.Name).Convert(t.Key())
			for i := range s.count {
				s.valueAt(t, i).SetMapIndex(key, items.Index(i))
			}
		}
		return nil
	}), nil
}

// byValidRuns calls decode for each run of structs that are not null, because the fields of the others are undefined.
func byValidRuns(decode func(*array.Struct, span) error) decodeFunc {
	return func(a arrow.Array, s span) error {
		nulls := nullsOf(a)
		if nulls.isEmpty() {
			return decode(a.(*array.Struct), s)
		}
		for start := 0; start < s.count; start++ {
			end := start
			for end < s.count && !nulls.has(s.first+end) {
				end++
			}
			if end == start {
				continue
			}
			if err := decode(a.(*array.Struct), span{s.first + start, end - start, s.at(start), s.stride}); err != nil {
				return err
			}
			start = end
		}
		return nil
	}
}

// nullSet has the null rows of an array. Its methods are inlined, unlike those of the array.
type nullSet struct {
	validity []byte // nil: no row is null, unless all are
	offset   int
	hasAll   bool
}

func nullsOf(a arrow.Array) nullSet {
	if a.NullN() == 0 {
		return nullSet{}
	}
	return nullSet{a.NullBitmapBytes(), a.Data().Offset(), a.NullN() == a.Len()}
}

func (n nullSet) isEmpty() bool { return n.validity == nil && !n.hasAll }

func (n nullSet) has(row int) bool {
	bit := uint(n.offset + row)
	return n.hasAll || (n.validity != nil && n.validity[bit/8]>>(bit%8)&1 == 0)
}

package govalue

import (
	"cmp"
	"database/sql/driver"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"time"
	"unsafe"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/convert"
	"github.com/tarnlake/tarn/internal/schema"
)

// encodeFunc appends the Go value at p to its builder. If it fails, it appends an arbitrary value.
type encodeFunc func(p unsafe.Pointer) error

// encodeState is the state that the encodeFuncs of a batch share.
type encodeState struct {
	rules   convert.Rules
	bytes   int    // of the appended strings and elements
	depth   int    // of the running calls of compile, and of the encodeFuncs of interfaces
	scratch []byte // for the text of a float
}

// assignment returns the rules for storing a value. A string has PostgreSQL's spellings, because pgx sends it as text:
// "1.5" is no integer, and "01-02-03" no date.
func assignment(zone *time.Location) convert.Rules {
	return convert.Rules{Mode: convert.Assign, Dialect: convert.PostgreSQL, Zone: zone}
}

// fail appends the value that stands for an error. A null could be an invalid key of a map.
func fail(b array.Builder, err error) error {
	b.AppendEmptyValue()
	return err
}

// compile returns the encodeFunc for a Go type and a builder, or an error if no value of the type could be stored.
func (s *encodeState) compile(t reflect.Type, b array.Builder) (encodeFunc, error) {
	s.depth++
	defer func() { s.depth-- }()
	switch {
	case s.depth > maxDepth:
		return nil, errTooDeep
	case t.Kind() == reflect.Pointer:
		return s.compilePointer(t, b)
	case t.Kind() == reflect.Interface:
		encode := s.dynamic(b)
		return func(p unsafe.Pointer) error { return encode(reflect.NewAt(t, p).Elem().Elem()) }, nil
	case isOptional(t):
		return s.compileOptional(t, b)
	case isValuer(t) && !hasElementsOf(t, b.Type()):
		return s.compileValuer(t, b), nil
	}

	encode, err := s.compileValue(t, b)
	if err != nil || !hasNil(t) {
		return encode, err
	}
	return func(p unsafe.Pointer) error {
		if *(*unsafe.Pointer)(p) == nil { // the first word of a slice or a map
			b.AppendNull()
			return nil
		}
		return encode(p)
	}, nil
}

// compileValue is compile for a value that is not null.
func (s *encodeState) compileValue(t reflect.Type, b array.Builder) (encodeFunc, error) {
	switch b := b.(type) {
	case *array.MapBuilder:
		if t.Kind() == reflect.Map {
			return s.compileMap(t, b)
		}
	case *array.ListBuilder:
		if t.Kind() == reflect.Slice || (t.Kind() == reflect.Array && t != uuidType) {
			return s.compileList(t, b)
		}
	case *array.StructBuilder:
		if t.Kind() == reflect.Struct {
			return s.compileStruct(t, b)
		}
		if hasStringKeys(t) {
			return s.compileFieldMap(t, b), nil
		}
	default:
		return s.compileScalar(t, b)
	}
	return nil, cannotStore(t, b.Type())
}

func (s *encodeState) compilePointer(t reflect.Type, b array.Builder) (encodeFunc, error) {
	encode, err := s.compile(t.Elem(), b)
	return func(p unsafe.Pointer) error {
		value := *(*unsafe.Pointer)(p)
		if value == nil {
			b.AppendNull()
			return nil
		}
		return encode(value)
	}, err
}

func (s *encodeState) compileOptional(t reflect.Type, b array.Builder) (encodeFunc, error) {
	encode, err := s.compile(t.Field(0).Type, b)
	valid := t.Field(1).Offset
	return func(p unsafe.Pointer) error {
		if !*(*bool)(unsafe.Add(p, valid)) {
			b.AppendNull()
			return nil
		}
		return encode(p)
	}, err
}

func (s *encodeState) compileValuer(t reflect.Type, b array.Builder) encodeFunc {
	encode := s.dynamic(b)
	return func(p unsafe.Pointer) error {
		value, err := as[driver.Valuer](t, p).Value()
		if err != nil {
			return fail(b, fmt.Errorf("%s.Value: %w", t, err))
		}
		if err := encode(reflect.ValueOf(value)); err != nil {
			return within(fmt.Sprintf("the result of %s.Value", t), err)
		}
		return nil
	}
}

// dynamic returns the function that appends values of any type. The zero Value is NULL.
func (s *encodeState) dynamic(b array.Builder) func(reflect.Value) error {
	compiled := map[reflect.Type]encodeFunc{}
	return func(v reflect.Value) error {
		s.depth++
		defer func() { s.depth-- }()
		switch {
		case !v.IsValid():
			b.AppendNull()
			return nil
		case s.depth > maxDepth:
			return fail(b, errTooDeep)
		}

		if compiled[v.Type()] == nil {
			encode, err := s.compile(v.Type(), b)
			if err != nil {
				return fail(b, err)
			}
			compiled[v.Type()] = encode
		}
		return compiled[v.Type()](addressOf(v))
	}
}

func (s *encodeState) compileList(t reflect.Type, b *array.ListBuilder) (encodeFunc, error) {
	encode, err := s.compile(t.Elem(), b.ValueBuilder())
	dimensions := schema.Dimensions(b.Type())
	size := t.Elem().Size()
	return func(p unsafe.Pointer) error {
		list := reflect.NewAt(t, p).Elem()
		if dimensions != 0 && list.Len() != dimensions {
			return fail(b, fmt.Errorf("the vector has %d elements instead of %d", list.Len(), dimensions))
		}
		if t.Kind() == reflect.Slice {
			p = list.UnsafePointer()
		}

		b.Append(true)
		s.bytes += list.Len() * int(size)
		for i := range uintptr(list.Len()) {
			if err := encode(unsafe.Add(p, i*size)); err != nil {
				return fmt.Errorf("element %d: %w", i, err)
			}
		}
		return nil
	}, err
}

// compileMap sorts the keys, because the order of a map's entries matters to comparisons.
func (s *encodeState) compileMap(t reflect.Type, b *array.MapBuilder) (encodeFunc, error) {
	if key := t.Key(); hasNil(key) || isOptional(key) || isValuer(key) {
		return nil, fmt.Errorf("the keys of type %s could be NULL", t)
	}
	encodeKey, err := s.compile(t.Key(), b.KeyBuilder())
	if err != nil {
		return nil, err
	}
	encodeItem, err := s.compile(t.Elem(), b.ItemBuilder())
	return func(p unsafe.Pointer) error {
		entries := reflect.NewAt(t, p).Elem()
		b.Append(true)
		s.bytes += entries.Len() * int(t.Key().Size()+t.Elem().Size())
		for _, entry := range sortedEntries(entries) {
			keyErr := encodeKey(addressOf(entry.key))
			itemErr := encodeItem(addressOf(entry.item))
			if err := cmp.Or(keyErr, itemErr); err != nil {
				return fmt.Errorf("key %.60q: %w", fmt.Sprint(entry.key), err)
			}
		}
		return nil
	}, err
}

type mapEntry struct{ key, item reflect.Value }

func sortedEntries(m reflect.Value) (entries []mapEntry) {
	for key, item := range m.Seq2() {
		entries = append(entries, mapEntry{key, item})
	}
	slices.SortFunc(entries, func(a, b mapEntry) int {
		switch {
		case a.key.CanInt():
			return cmp.Compare(a.key.Int(), b.key.Int())
		case a.key.CanUint():
			return cmp.Compare(a.key.Uint(), b.key.Uint())
		case a.key.Kind() == reflect.String:
			return cmp.Compare(a.key.String(), b.key.String())
		}
		return cmp.Compare(fmt.Sprint(a.key), fmt.Sprint(b.key))
	})
	return entries
}

// fieldEncoder appends a field of a Go struct.
type fieldEncoder struct {
	encode encodeFunc
	offset uintptr
	name   string // of the column
}

// encodeFields appends all fields, and returns the first error.
func encodeFields(fields []fieldEncoder, p unsafe.Pointer) (first error) {
	for i := range fields {
		f := &fields[i]
		if err := f.encode(unsafe.Add(p, f.offset)); err != nil && first == nil {
			first = inColumn(f.name, err)
		}
	}
	return first
}

// compileStruct appends NULL for the fields that the Go struct lacks.
func (s *encodeState) compileStruct(t reflect.Type, b *array.StructBuilder) (encodeFunc, error) {
	columns := b.Type().(*arrow.StructType).Fields()
	bound, err := bindFields(t, columns)
	if err != nil {
		return nil, err
	}

	fields := make([]fieldEncoder, len(columns))
	for i := range fields {
		fields[i].encode = func(unsafe.Pointer) error {
			b.FieldBuilder(i).AppendNull()
			return nil
		}
	}
	for _, f := range bound {
		name := columns[f.column].Name
		encode, err := s.compile(f.Type, b.FieldBuilder(f.column))
		if err != nil {
			return nil, inColumn(name, err)
		}
		fields[f.column] = fieldEncoder{encode, f.Offset, name}
	}
	return func(p unsafe.Pointer) error {
		b.Append(true)
		return encodeFields(fields, p)
	}, nil
}

// compileFieldMap stores a map as a struct, whose fields have exactly the names of the keys.
func (s *encodeState) compileFieldMap(t reflect.Type, b *array.StructBuilder) encodeFunc {
	columns := b.Type().(*arrow.StructType).Fields()
	var encoders []func(reflect.Value) error
	for i := range columns {
		encoders = append(encoders, s.dynamic(b.FieldBuilder(i)))
	}
	return func(p unsafe.Pointer) (first error) {
		entries := reflect.NewAt(t, p).Elem()
		b.Append(true)
		unused := entries.Len()
		for i, c := range columns {
			item := entries.MapIndex(reflect.ValueOf(c.Name).Convert(t.Key()))
			if item.IsValid() {
				unused--
			}
			if err := encoders[i](item); err != nil && first == nil {
				first = inColumn(c.Name, err)
			}
		}
		if first == nil && unused > 0 {
			return errors.New("the map has a key that is no field of " + schema.TypeText(b.Type()))
		}
		return first
	}
}

// jsonReader returns the document of a value.
func jsonReader(t reflect.Type) func(unsafe.Pointer) (string, error) {
	if isJSONText[json.Marshaler](t) {
		return readText
	}
	return func(p unsafe.Pointer) (string, error) {
		text, err := json.Marshal(reflect.NewAt(t, p).Interface())
		return string(text), err
	}
}

// readText reads a string, or a slice of bytes without a copy. Both start with a pointer and a length.
func readText(p unsafe.Pointer) (string, error) { return *(*string)(p), nil }

package statehash

import (
	"math"
	"reflect"
	"sync"
	"time"
	"unicode/utf8"
	"unsafe"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/zeebo/xxh3"
)

// plan hashes the values of one type.
type plan struct {
	compute hashFunc
	isPart  bool // see Cache
}

// hashFunc hashes a value that is addressable, or a pointer. The cache may be nil.
type hashFunc func(*Cache, reflect.Value) Hash

var plans sync.Map // *plan by reflect.Type

func planOf(t reflect.Type) *plan {
	if known, ok := plans.Load(t); ok {
		return known.(*plan)
	}
	p := &plan{compute: hashFuncOf(t)}
	switch t.Kind() {
	case reflect.Pointer:
		p.isPart = !isHasher(t.Elem())
	case reflect.Slice, reflect.Map:
		p.isPart = !isHasher(t)
	}
	known, _ := plans.LoadOrStore(t, p)
	return known.(*plan)
}

// lazyPlanOf delays planOf, because a type may contain itself.
func lazyPlanOf(t reflect.Type) func() *plan {
	return sync.OnceValue(func() *plan { return planOf(t) })
}

func (p *plan) hash(c *Cache, v reflect.Value) Hash {
	if c == nil || !p.isPart {
		return p.compute(c, v)
	}
	id := partID{plan: p, address: v.UnsafePointer()}
	if v.Kind() != reflect.Pointer {
		id.length = v.Len()
	}
	h, isKnown := c.previous[id]
	if !isKnown {
		h = p.compute(nil, v)
	}
	c.current[id] = h
	return h
}

func isHasher(t reflect.Type) bool { return reflect.PointerTo(t).Implements(reflect.TypeFor[Hasher]()) }

// pointerTo returns the address of a value, also of an unexported field.
func pointerTo(v reflect.Value) reflect.Value {
	return reflect.NewAt(v.Type(), unsafe.Pointer(v.UnsafeAddr()))
}

func hashFuncOf(t reflect.Type) hashFunc {
	switch {
	case isHasher(t):
		return func(_ *Cache, v reflect.Value) Hash { return pointerTo(v).Interface().(Hasher).StateHash() }
	case t == reflect.TypeFor[time.Time]():
		return func(_ *Cache, v reflect.Value) Hash { return hashTime(*(*time.Time)(unsafe.Pointer(v.UnsafeAddr()))) }
	case t == reflect.TypeFor[arrow.DataType]():
		return hashColumnType
	case t == reflect.TypeFor[fault.Error]():
		return hashError
	case t.Kind() == reflect.Slice && t.Elem().Kind() == reflect.Uint8:
		return func(_ *Cache, v reflect.Value) Hash { return hashBytes(v.Bytes()) }
	}

	switch t.Kind() {
	case reflect.Slice, reflect.Array:
		return listFunc(t)
	case reflect.Map:
		return mapFunc(t)
	case reflect.Struct:
		return structFunc(t)
	case reflect.Pointer:
		return pointerFunc(t)
	case reflect.Interface:
		return func(c *Cache, v reflect.Value) Hash { return c.of(pointerTo(v).Elem().Elem()) }
	}
	if scalar := scalarFunc(t.Kind()); scalar != nil {
		return scalar
	}
	panic("BUG: statehash: the type " + t.String() + " has no canonical form")
}

// scalarFunc returns nil unless the kind is a number, a boolean or a text.
func scalarFunc(kind reflect.Kind) hashFunc {
	switch kind {
	case reflect.Bool:
		return hashBool
	case reflect.Int, reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64:
		return func(_ *Cache, v reflect.Value) Hash { return Hash(v.Int()) }
	case reflect.Uint, reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64:
		return func(_ *Cache, v reflect.Value) Hash { return Hash(v.Uint()) }
	case reflect.Float32, reflect.Float64:
		return hashFloat
	case reflect.String:
		return func(_ *Cache, v reflect.Value) Hash { return hashText(v.String()) }
	}
	return nil
}

func hashBool(_ *Cache, v reflect.Value) Hash {
	if v.Bool() {
		return 1
	}
	return 0
}

func hashFloat(_ *Cache, v reflect.Value) Hash {
	if v.Float() == 0 { // JSON omits -0 too
		return 0
	}
	return Hash(math.Float64bits(v.Float()))
}

func hashText(s string) Hash {
	if s == "" {
		return 0
	}
	if !utf8.ValidString(s) {
		s = string([]rune(s))
	}
	return Hash(xxh3.HashString(s))
}

func hashBytes(b []byte) Hash {
	if len(b) == 0 {
		return 0
	}
	return Hash(xxh3.Hash(b))
}

func hashTime(t time.Time) Hash {
	if t.IsZero() {
		return 0
	}
	return Pair(Hash(t.Unix()), Hash(t.Nanosecond()))
}

func hashColumnType(_ *Cache, v reflect.Value) Hash {
	if v.IsNil() {
		return 0
	}
	return hashText(schema.TypeText(*pointerTo(v).Interface().(*arrow.DataType)))
}

func hashError(_ *Cache, v reflect.Value) Hash {
	return Of(pointerTo(v).Interface().(*fault.Error).Code)
}

func listFunc(t reflect.Type) hashFunc {
	item := lazyPlanOf(t.Elem())
	return func(c *Cache, v reflect.Value) (h Hash) {
		isEmpty := v.Kind() == reflect.Array
		for i := range v.Len() {
			next := item().hash(c, v.Index(i))
			isEmpty = isEmpty && next == 0
			h = h.Append(next)
		}
		if isEmpty {
			return 0
		}
		return h
	}
}

func mapFunc(t reflect.Type) hashFunc {
	keys := lazyPlanOf(t.Key())
	values := lazyPlanOf(t.Elem())
	return func(c *Cache, v reflect.Value) (h Hash) {
		if v.Len() == 0 {
			return 0
		}
		key := reflect.New(t.Key()).Elem()
		value := reflect.New(t.Elem()).Elem()
		for entries := pointerTo(v).Elem().MapRange(); entries.Next(); {
			key.SetIterKey(entries)
			value.SetIterValue(entries)
			h += Pair(keys().hash(c, key), values().hash(c, value))
		}
		return h
	}
}

func structFunc(t reflect.Type) hashFunc {
	type fieldPlan struct {
		*plan
		index int
		name  Hash // 0: an embedded struct
	}
	var fields []fieldPlan
	for f := range t.Fields() {
		if name := FieldName(f); name != "-" {
			fields = append(fields, fieldPlan{planOf(f.Type), f.Index[0], hashText(name)})
		}
	}

	return func(c *Cache, v reflect.Value) (h Hash) {
		for _, f := range fields {
			value := f.hash(c, v.Field(f.index))
			if value != 0 && f.name != 0 {
				value = Pair(f.name, value)
			}
			h += value
		}
		return h
	}
}

// pointerFunc equates nil with a pointer to an empty struct, because a later build may add a part that is never nil.
func pointerFunc(t reflect.Type) hashFunc {
	target := lazyPlanOf(t.Elem())
	isOptionalScalar := scalarFunc(t.Elem().Kind()) != nil
	return func(c *Cache, v reflect.Value) Hash {
		if v.IsNil() {
			return 0
		}
		h := target().hash(c, v.Elem())
		if isOptionalScalar {
			return Pair(1, h)
		}
		return h
	}
}

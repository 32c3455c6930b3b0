// Package manifesttest checks the binary encodings of the values in manifests.
package manifesttest

import (
	"reflect"
	"testing"
	"time"
	"unsafe"

	"github.com/tarnlake/tarn/daemon/catalog/manifest"
)

// Filled returns a value in which each field, exported or not, has its own number.
func Filled[T any]() *T {
	value := new(T)
	fillFields(reflect.ValueOf(value).Elem(), new(int64), 3)
	return value
}

// CheckCode fails if an encoding loses a field of want, or if it accepts truncated input.
func CheckCode[T any](t *testing.T, want *T, code func(*T, *manifest.Codec)) {
	t.Helper()
	codeOf := func(v *T) func(*manifest.Codec) { return func(c *manifest.Codec) { code(v, c) } }
	encoded := manifest.Encode(codeOf(want))

	got := new(T)
	if err := manifest.Decode(encoded, codeOf(got)); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v; want %+v", got, err, want)
	}
	for n := range encoded {
		if manifest.Decode(encoded[:n], codeOf(new(T))) == nil {
			t.Errorf("cut to %d bytes: no error", n)
		}
	}
}

// fillFields gives each field of a value its own number, down to a depth of pointers.
func fillFields(v reflect.Value, next *int64, depth int) {
	v = reflect.NewAt(v.Type(), unsafe.Pointer(v.UnsafeAddr())).Elem() // also unexported fields
	*next++
	switch {
	case v.Type() == reflect.TypeFor[time.Time]():
		v.Set(reflect.ValueOf(time.Unix(*next, 0).UTC()))
	case v.Kind() == reflect.Struct:
		for i := range v.NumField() {
			fillFields(v.Field(i), next, depth)
		}
	case v.Kind() == reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		fillFields(v.Index(0), next, depth)
	case v.Kind() == reflect.Bool:
		v.SetBool(true)
	case v.Kind() != reflect.Pointer:
		v.Set(reflect.ValueOf(*next).Convert(v.Type()))
	case depth > 0:
		v.Set(reflect.New(v.Type().Elem()))
		fillFields(v.Elem(), next, depth-1)
	}
}

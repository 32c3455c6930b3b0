package catalog

import (
	"reflect"
	"testing"
	"time"
	"unsafe"

	"github.com/tarnlake/tarn/daemon/catalog/manifest"
)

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

// TestPagesHaveAllFields fails if a new field is missing in a binary encoding.
func TestPagesHaveAllFields(t *testing.T) {
	type values struct {
		Segment *Segment
		Stripe  *stripeState
		Ref     segmentRef
		Totals  Totals
	}
	code := func(v *values) func(*manifest.Codec) {
		return func(c *manifest.Codec) {
			treeOrder{}.CodeEntry(c, &v.Segment)
			codeStripe(&v.Stripe, c)
			v.Ref.code(c)
			v.Totals.code(c)
		}
	}

	var want, got values
	fillFields(reflect.ValueOf(&want).Elem(), new(int64), 3)
	want.Segment.Except = nil
	want.Totals.last = &Segment{ID: 1, Added: 2, From: 3, Partition: want.Segment.Partition}
	encoded := manifest.Encode(code(&want))
	if err := manifest.Decode(encoded, code(&got)); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v %+v %+v, %v; want %+v %+v %+v",
			got.Segment, got.Stripe, got, err, want.Segment, want.Stripe, want)
	}
	for n := range encoded {
		if manifest.Decode(encoded[:n], code(new(values))) == nil {
			t.Errorf("cut to %d bytes: no error", n)
		}
	}
}

package index

import (
	"reflect"
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/convert"
	"github.com/tarnlake/tarn/internal/schema"
)

// TestConvertZone: the zone of converted values is the converted zone.
func TestConvertZone(t *testing.T) {
	for _, c := range []struct {
		values string
		types  []string
		sure   bool // bounds are kept
	}{
		{`[-3, null, 250]`, []string{"int32", "decimal(12,2)"}, true},
		{`[-3, 250]`, []string{"int16", "decimal(5,0)", "float64"}, true},
		{`[7, 18446744073709551615]`, []string{"uint64", "decimal(20,0)", "decimal(24,4)"}, true},
		{`["-0.5", "99.25"]`, []string{"decimal(4,2)", "decimal(38,20)"}, true},
		{`["1969-12-31", "2024-02-29"]`, []string{"date", "timestamp[s]", "timestamp[ns]"}, true},
		{`[null, null]`, []string{"int32", "string"}, true},
		{`[9, 10, null]`, []string{"int32", "string"}, false}, // "10" is before "9"
		{`[9, 10]`, []string{"int32", "decimal(12,2)", "string"}, false},
		{`[9007199254740993]`, []string{"int64", "float64"}, false},
		{`[[1]]`, []string{"list<int32>", "list<int64>"}, false},
	} {
		types := make([]arrow.DataType, len(c.types))
		for i, text := range c.types {
			var err error
			types[i], err = schema.ParseType(text)
			if err != nil {
				t.Fatal(err)
			}
		}
		a, _, err := array.FromJSON(memory.DefaultAllocator, types[0], strings.NewReader(c.values))
		if err != nil {
			t.Fatal(err)
		}
		got, err := ConvertZone(ZoneOf(a), types...)
		want := Zone{Rows: int64(a.Len()), Nulls: int64(a.NullN())}
		if c.sure {
			converted, err := convert.Through(memory.DefaultAllocator, a, types)
			if err != nil {
				t.Fatal(err)
			}
			want = ZoneOf(converted)
		}
		if !reflect.DeepEqual(got, want) || (err == nil) != c.sure {
			t.Errorf("%s of %v: got %+v, %v; want %+v", c.values, c.types, got, err, want)
		}
	}
}

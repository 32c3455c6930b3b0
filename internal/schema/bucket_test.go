package schema_test

import (
	"fmt"
	"math"
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/internal/schema"
)

// The test vectors are from the Iceberg Table Spec, appendix B.
func TestBucketsAreIcebergs(t *testing.T) {
	const buckets = 65521
	for _, c := range []struct {
		typ, value string
		hash       int32
	}{
		{"int32", "34", 2017239379},
		{"int64", "34", 2017239379},
		{"uint8", "34", 2017239379},
		{"decimal(9,2)", `"14.20"`, -500754589},
		{"uint64", "1420", -500754589},
		{"date", `"2017-11-16"`, -653330422},
		{"string", `"iceberg"`, 1210000089},
		{"binary", `"AAECAw=="`, -188683207},
		{"timestamp[us]", `"2017-11-16T22:31:08"`, -2047944441},
		{"timestamp[s]", `"2017-11-16T22:31:08"`, -2047944441},
		{"timestamp[ns]", `"2017-11-16T22:31:08.000001001"`, -1207196810},
	} {
		typ, err := schema.ParseType(c.typ)
		if err != nil {
			t.Fatal(err)
		}
		a, _, err := array.FromJSON(memory.DefaultAllocator, typ, strings.NewReader("["+c.value+"]"))
		if err != nil {
			t.Fatal(err)
		}
		n := schema.NewNumbering(schema.Transform{Kind: schema.Bucket, N: buckets})
		if _, err := n.Codes(a); err != nil {
			t.Fatal(err)
		}
		want := fmt.Sprint(c.hash & math.MaxInt32 % buckets)
		if got := n.Values()[0].Text; got != want {
			t.Errorf("%s %s is in bucket %s; want %s", c.typ, c.value, got, want)
		}
	}
}

package scan

import (
	"math"
	"slices"
	"testing"

	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/daemon/query/eval"
)

// TestAmong compares a filter by a set of keys with one by an equal expression, on stored and on computed values.
func TestAmong(t *testing.T) {
	l := newLake(t, "k int64", "small int16")
	const rows = 5000
	for part := range 3 {
		b := array.NewRecordBuilder(eval.Mem, l.snap.Schema.Arrow())
		for i := range rows {
			v := (part*rows+i*7919)%20_000 - 10_000
			if i%13 == 0 {
				b.Field(0).AppendNull()
			} else {
				b.Field(0).(*array.Int64Builder).Append(int64(v))
			}
			b.Field(1).(*array.Int16Builder).Append(int16(v / 100))
		}
		l.add(t, b.NewRecordBatch())
	}

	hundreds := expr.NewKeys(-9900, 4200)
	for v := int64(-9900); v <= 4200; v += 100 {
		hundreds.Add(v)
	}
	narrow := expr.NewKeys(-300, 100)
	narrow.Add(-300)
	narrow.Add(100)
	for _, test := range []struct {
		x    string
		keys *expr.Keys
		same string
	}{
		{"k", hundreds, "k % 100 = 0 AND k BETWEEN -9900 AND 4200"},
		{"k", narrow, "k IN (-300, 100)"}, // its range leaves few rows to test
		{"k + 1", hundreds, "(k + 1) % 100 = 0 AND k + 1 BETWEEN -9900 AND 4200"},
		{"small", hundreds, "small IN (-100, 0, 100)"},
		{"k", expr.NewKeys(0, 0), "k > 5 AND k < 5"},
		{"k", &expr.Keys{First: math.MaxInt64 - 3, Bits: []byte{255}}, "k > 5 AND k < 5"},
	} {
		want, err := l.query(parse(t, "SELECT count(*), sum(k) FROM t WHERE "+test.same), Options{})
		if err != nil {
			t.Fatal(err)
		}
		q := parse(t, "SELECT count(*), sum(k) FROM t WHERE "+test.x+" = 0")
		q.Where = &expr.Expr{Op: expr.Among, Args: q.Where.Args[:1], Keys: test.keys}
		if got, err := l.query(q, Options{}); err != nil || !slices.Equal(got, want) {
			t.Errorf("%s: got %v, %v; want %v", q.Where, got, err, want)
		}
	}
}

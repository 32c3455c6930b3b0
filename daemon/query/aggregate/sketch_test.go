package aggregate

import (
	"testing"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/daemon/query/eval"
)

// TestHashes compares with the results of DuckDB's hash().
func TestHashes(t *testing.T) {
	for _, test := range []struct {
		text, typ string
		want      uint64
	}{
		{"true", "BOOLEAN", 4717996019076358352},
		{"-1", "TINYINT", 4739667815145166545},
		{"65535", "USMALLINT", 13561907019131552432},
		{"-1", "INTEGER", 4739667815145166545},
		{"-1", "BIGINT", 4939931809569846361},
		{"18446744073709551615", "UBIGINT", 4939931809569846361},
		{"-1.5", "DECIMAL(4,1)", 39676640964099299},
		{"-1.5", "DECIMAL(9,1)", 39676640964099299},
		{"-1.5", "DECIMAL(10,1)", 3339589515939396320},
		{"-1.5", "DECIMAL(19,1)", 7698537659110493881},
		{"1.5", "FLOAT", 877323241837685928},
		{"nan", "FLOAT", 9347582828546182512},
		{"-0.0", "DOUBLE", 0},
		{"nan", "DOUBLE", 9170934016072976158},
		{"1969-12-31", "DATE", 4739667815145166545},
		{"2024-05-06 07:08:09", "TIMESTAMP_S", 4258434735797555783},
		{"2024-05-06 07:08:09.123456789", "TIMESTAMP_NS", 6492926481852279723},
		{"07:08:09", "TIME", 4304165270581778349},
		{"", "VARCHAR", 5104928228550385088},
		{"abcdefgh", "VARCHAR", 10586210142991718607},
		{"abcdefghijklmnopqrs", "BLOB", 16729650883019694857},
		{"a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11", "UUID", 3217178604649190934},
	} {
		n, err := new(eval.Binder).Bind(&expr.Expr{
			Op:   expr.Cast,
			Name: test.typ,
			Args: []*expr.Expr{expr.Str(test.text)},
		})
		if err != nil {
			t.Fatal(err)
		}
		if got := hasherOf(n.(*eval.ConstNode).V)(0); got != test.want {
			t.Errorf("hash('%s'::%s) = %d; want %d", test.text, test.typ, got, test.want)
		}
	}
}

// TestSketch compares with DuckDB's approx_count_distinct over range(n).
func TestSketch(t *testing.T) {
	for n, want := range map[uint64]int64{0: 0, 1: 1, 50: 51, 1000: 978, 20_000: 20_234} {
		var r ranks
		for i := range n {
			r.update(updateOf(mix(i)))
		}
		if got := r.estimate(); got != want {
			t.Errorf("estimate of %d values: %d; want %d", n, got, want)
		}
	}
}

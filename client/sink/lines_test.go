package sink

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/schema"
)

// TestLinesRemember compares large batches, whose texts are remembered or copied, with the text of each value.
func TestLinesRemember(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	number := func(n int64) func() string { return func() string { return fmt.Sprint(random.Int64N(n) - n/2) } }
	oneOf := func(texts ...string) func() string { return func() string { return texts[random.IntN(len(texts))] } }
	var fields []arrow.Field
	var columns []arrow.Array
	for i, c := range []struct {
		typ   string
		value func() string
	}{
		{"int8", number(200)}, {"int16", number(20_000)}, {"int32", number(9000)}, {"int64", number(1 << 60)},
		{"bool", oneOf("true", "false")}, {"float64", oneOf("0", "-0", "NaN", "1.5", "-1.2345678901234567e-300")},
		{"decimal(12,2)", number(500)}, {"decimal(38,0)", oneOf("1", "18446744073709551617")}, {"date", oneOf("1970-01-01", "2026-02-28")},
		{"timestamp[us]", oneOf("1970-01-01 00:00:00", "2026-02-28 01:02:03.000004")},
		{"string", oneOf("", "a", "a text of more than 24 bytes", "Malmö")}, {"string", oneOf("", "a,b", `"`)},
	} {
		typ, err := schema.ParseType(c.typ)
		if err != nil {
			t.Fatal(err)
		}
		b := array.NewBuilder(mem, typ)
		for row := range 30 * memoRows {
			if i%2 == 0 && row%7 == 0 {
				b.AppendNull()
			} else if err := b.AppendValueFromString(c.value()); err != nil {
				t.Fatal(err)
			}
		}
		fields = append(fields, arrow.Field{Name: fmt.Sprint("c", i), Type: typ, Nullable: true})
		columns = append(columns, b.NewArray())
	}
	s := arrow.NewSchema(fields, nil)
	rows := array.NewRecordBatch(s, columns, 30*memoRows).NewSlice(5, 30*memoRows-9)

	var csv, json []byte
	object := schema.JSONOf(array.RecordToStructArray(rows))
	for row := range int(rows.NumRows()) {
		json = append(object(json, row), '\n')
		for _, a := range rows.Columns() {
			if a.IsValid(row) {
				csv = schema.QuoteCell(schema.CellOf(a)(csv, row), len(csv), false)
			}
			csv = append(csv, ',')
		}
		csv[len(csv)-1] = '\n'
	}
	for lines, want := range map[*Lines][]byte{NewCSVLines(s, ""): csv, NewJSONLines(s): json} {
		for range 2 {
			if got := lines.Append(nil, rows); !bytes.Equal(got, want) {
				t.Errorf("the lines are\n%.500s\nwant\n%.500s", got, want)
			}
		}
	}
}

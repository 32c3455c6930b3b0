package sink

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/internal/schema"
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
		{"tinyint", number(200)}, {"int16", number(20_000)}, {"int32", number(9000)}, {"int64", number(1 << 60)},
		{"bool", oneOf("true", "false")}, {"float64", oneOf("0", "-0", "NaN", "1.5", "-1.2345678901234567e-300")},
		{"decimal(12,2)", number(500)}, {"decimal(38,0)", oneOf("1", "18446744073709551617")},
		{"date", oneOf("1970-01-01", "2026-02-28")},
		{"timestamp[us]", oneOf("1970-01-01 00:00:00", "2026-02-28 01:02:03.000004")},
		{"string", oneOf("", "a", "a text of more than thirty-two bytes", "Malmö")}, {"string", oneOf("", "a,b", `"`)},
	} {
		typ, err := schema.ParseType(c.typ)
		if err != nil {
			t.Fatal(err)
		}
		b := array.NewBuilder(mem, typ)
		for row := range 8 * memoRows {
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
	rows := array.NewRecordBatch(s, columns, 8*memoRows).NewSlice(5, 8*memoRows-9)

	var csv, objects []byte
	object := schema.JSONOf(array.RecordToStructArray(rows))
	for row := range int(rows.NumRows()) {
		objects = append(object(objects, row), '\n')
		for _, a := range rows.Columns() {
			if a.IsValid(row) {
				csv = schema.QuoteCell(schema.CellOf(a)(csv, row), len(csv), false)
			}
			csv = append(csv, ',')
		}
		csv[len(csv)-1] = '\n'
	}
	for lines, want := range map[*Lines][]byte{NewCSVLines(s, ""): csv, NewJSONLines(s): objects} {
		for range 2 {
			if got := lines.Append(nil, rows); !bytes.Equal(got, want) {
				t.Errorf("the lines are\n%.500s\nwant\n%.500s", got, want)
			}
		}
	}
}

// TestLinesOfUnexpandedColumns compares dictionaries and narrow decimals with the same rows in the types of tables.
func TestLinesOfUnexpandedColumns(t *testing.T) {
	texts := []string{"", "a", "b,c", `"`, "a text of more than thirty-two bytes", "null"}
	for _, rows := range []int{8, 2 * memoRows} { // with few rows, a dictionary is not written as a whole
		var batches [2]arrow.RecordBatch
		for i, types := range [][2]arrow.DataType{
			{arrow.BinaryTypes.String, &arrow.Decimal128Type{Precision: 18, Scale: 3}},
			{
				&arrow.DictionaryType{IndexType: arrow.PrimitiveTypes.Uint16, ValueType: arrow.BinaryTypes.String},
				&arrow.Decimal64Type{Precision: 18, Scale: 3},
			},
		} {
			var objects []map[string]any
			for row := range rows {
				objects = append(objects, map[string]any{
					"text":  texts[row%len(texts)],
					"price": fmt.Sprint(row%9-4, ".125"),
				})
			}
			objects[7] = map[string]any{}
			text, _ := json.Marshal(objects)
			s := arrow.NewSchema(
				[]arrow.Field{
					{Name: "text", Type: types[0], Nullable: true},
					{Name: "price", Type: types[1], Nullable: true},
				},
				nil,
			)
			batch, _, err := array.RecordFromJSON(mem, s, bytes.NewReader(text))
			if err != nil {
				t.Fatal(err)
			}
			batches[i] = batch.NewSlice(1, int64(rows))
		}

		s := batches[0].Schema()
		for _, lines := range []*Lines{NewCSVLines(s, ""), NewCSVLines(s, "null"), NewJSONLines(s)} {
			want := lines.Append(nil, batches[0])
			if got := lines.Append(nil, batches[1]); !bytes.Equal(got, want) {
				t.Errorf("the lines are\n%.500s\nwant\n%.500s", got, want)
			}
		}
	}
}

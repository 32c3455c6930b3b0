package scan

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/query/eval"
)

// smallSide returns a join whose rows have a key and a name, given as JSON.
func smallSide(t testing.TB, key arrow.DataType, rows string) expr.Join {
	columns := arrow.NewSchema(
		[]arrow.Field{
			{Name: "key", Type: key, Nullable: true},
			{Name: "name", Type: arrow.BinaryTypes.String, Nullable: true},
		},
		nil,
	)
	batch, _, err := array.RecordFromJSON(eval.Mem, columns, strings.NewReader("["+rows+"]"))
	if err != nil {
		t.Fatal(err)
	}
	stream, err := wire.EncodeBatch(batch)
	if err != nil {
		t.Fatal(err)
	}
	return expr.Join{Rows: stream, Keys: 1}
}

// TestJoin compares lookups with equal CASE expressions, over blocks that are large enough for the vectorized paths.
func TestJoin(t *testing.T) {
	l := newLake(t, "runs int64", "wide int64", "text string")
	b := array.NewRecordBuilder(eval.Mem, l.snap.Schema.Arrow())
	for i := range 150_000 {
		v := int64(i / 3 % 500)
		if i%13 == 0 {
			b.Field(0).AppendNull()
		} else {
			b.Field(0).(*array.Int64Builder).Append(v)
		}
		b.Field(1).(*array.Int64Builder).Append(v << 32)
		b.Field(2).(*array.StringBuilder).Append(fmt.Sprint(v))
	}
	l.add(t, b.NewRecordBatch())

	for column, keyOf := range map[string]func(int64) string{
		"runs": func(v int64) string { return fmt.Sprint(v) },
		"wide": func(v int64) string { return fmt.Sprint(v << 32) },
		"text": func(v int64) string { return fmt.Sprintf("'%d'", v) },
	} {
		rows := []string{`{"key": null, "name": "never"}`}
		var keys []string
		choice := "CASE " + column
		for v := int64(498); v >= 0; v -= 1 + v%3 {
			rows = append(rows, fmt.Sprintf(`{"key": %s, "name": "n%d"}`, strings.ReplaceAll(keyOf(v), "'", `"`), v%7))
			keys = append(keys, keyOf(v))
			choice += fmt.Sprintf(" WHEN %s THEN 'n%d'", keyOf(v), v%7)
		}
		side := smallSide(t, l.snap.Schema.Fields[l.snap.Schema.Index(column)].Type, strings.Join(rows, ","))

		for _, inner := range []bool{false, true} {
			q := parse(t, fmt.Sprintf(
				"SELECT %s END, count(*), sum(runs) FROM t WHERE %s IN (%s) GROUP BY 1 ORDER BY 1",
				choice, column, strings.Join(keys, ", ")))
			if !inner {
				q.Where = nil
			}
			want, wantErr := l.query(q, Options{})

			q.Joins = map[string]expr.Join{"s": side}
			q.Select[0].Expr = &expr.Expr{
				Op:    expr.Lookup,
				Table: "s",
				Name:  "name",
				Args:  []*expr.Expr{expr.Col(column)},
			}
			q.GroupBy[0] = q.Select[0].Expr
			if inner {
				q.Where = &expr.Expr{Op: expr.Match, Table: "s", Args: []*expr.Expr{expr.Col(column)}}
			}
			if inner && column == "runs" { // the same rows, by a condition on the joined column
				q.Where = expr.New(expr.Like, q.Select[0].Expr, expr.Str("n%"))
			}
			got, err := l.query(q, Options{})
			if err != nil || wantErr != nil || len(want) < 7 || !slices.Equal(got, want) {
				t.Errorf("%s, inner %v: got %v, %v; want %v, %v", column, inner, got, err, want, wantErr)
			}
		}
	}
}

func TestJoinRefusesDuplicateKeys(t *testing.T) {
	side := smallSide(t, arrow.PrimitiveTypes.Int32, `{"key": 1, "name": "a"}, {"key": 1, "name": "b"}`)
	_, err := eval.DecodeJoins(map[string]expr.Join{"s": side})
	if err == nil || !strings.Contains(err.Error(), "not unique") {
		t.Errorf("got %v; want that the keys are not unique", err)
	}
	side.Semi = true
	if _, err := eval.DecodeJoins(map[string]expr.Join{"s": side}); err != nil {
		t.Error(err)
	}
}

// FuzzDecodeJoins checks that no small side makes the decoder panic.
func FuzzDecodeJoins(f *testing.F) {
	f.Add(
		smallSide(f, arrow.PrimitiveTypes.Int64, `{"key": -9223372036854775808}, {"key": 9223372036854775807}`).Rows, 1,
	)
	f.Add(smallSide(f, arrow.BinaryTypes.String, `{"key": "a", "name": "b"}, {"key": null}`).Rows, 2)
	f.Add(smallSide(f, arrow.PrimitiveTypes.Int8, "").Rows, 1)
	f.Fuzz(func(_ *testing.T, rows []byte, keys int) {
		_, _ = eval.DecodeJoins(map[string]expr.Join{"s": {Rows: rows, Keys: keys}})
	})
}

package govalue

import (
	"database/sql"
	"database/sql/driver"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"math/big"
	"net"
	"net/netip"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/decimal128"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/google/uuid"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/test/kit"
	"pgregory.net/rapid"
)

// pairing is a Go type, a column type that holds its values, and a generator of these.
type pairing struct {
	goType reflect.Type
	column string
	draw   func(*rapid.T) reflect.Value
}

func pair[T any](column string, values *rapid.Generator[T]) pairing {
	draw := func(t *rapid.T) reflect.Value { return reflect.ValueOf(values.Draw(t, column)) }
	return pairing{reflect.TypeFor[T](), column, draw}
}

func times(limit int64, at func(int64) time.Time) *rapid.Generator[time.Time] {
	return rapid.Map(rapid.Int64Range(-limit, limit), func(n int64) time.Time { return at(n).UTC() })
}

func durations(least, most int64, unit time.Duration) *rapid.Generator[time.Duration] {
	return rapid.Map(rapid.Int64Range(least, most), func(n int64) time.Duration { return time.Duration(n) * unit })
}

var keyPairings = []pairing{
	pair("TINYINT", rapid.Int8()), pair("SMALLINT", rapid.Int16()), pair("INTEGER", rapid.Int32()),
	pair("BIGINT", rapid.Int64()), pair("BIGINT", rapid.Int()), pair("BIGINT", rapid.Uint32()),
	pair("USMALLINT", rapid.Uint16()), pair("UBIGINT", rapid.Uint64()), pair("DECIMAL(38,4)", rapid.Uint64()),
	pair("VARCHAR", rapid.String()), pair("UUID", rapid.Make[uuid.UUID]()), pair("BINARY(3)", rapid.Make[[3]byte]()),
}

var scalarPairings = append([]pairing{
	pair("BOOLEAN", rapid.Bool()), pair("FLOAT", rapid.Float32()), pair("DOUBLE", rapid.Float64()),
	pair("DOUBLE", rapid.Float32()), pair("DOUBLE", rapid.Int32()),
	pair("VARCHAR", rapid.StringN(2000, 3000, -1)),
	pair("BLOB", rapid.Map(rapid.String(), func(s string) []byte { return []byte(s) })),
	pair("DATE", times(1e6, func(days int64) time.Time { return time.Unix(days*secondsPerDay, 0) })),
	pair("TIMESTAMP", times(1e18, time.UnixMicro)), pair("TIMESTAMPTZ", times(1e18, time.UnixMicro)),
	pair("TIMESTAMP_MS", times(1e15, time.UnixMilli)),
	pair("TIMESTAMP_NS", times(9e18, func(n int64) time.Time { return time.Unix(0, n) })),
	pair("TIME", durations(0, secondsPerDay*1e6, time.Microsecond)),
	pair("INTERVAL", durations(-9e15, 9e15, time.Microsecond)),
	pair("INTERVAL", rapid.Map(rapid.Int32(), func(n int32) arrow.MonthDayNanoInterval {
		return arrow.MonthDayNanoInterval{Months: n, Days: -n / 3, Nanoseconds: int64(n) * 1000}
	})),
	pair("DECIMAL(20,5)", rapid.Map(rapid.Int64(), func(n int64) Decimal { return Decimal{decimal128.FromI64(n), 5} })),
	pair("JSON", rapid.Map(rapid.Int(), func(n int) json.RawMessage { return fmt.Appendf(nil, `{"n": %d}`, n) })),
	pair("JSON", rapid.Make[struct{ N, M int }]()),
	pair("DECIMAL(12,2)", rapid.Map(rapid.Int64Range(0, 1e9), func(n int64) cents { return cents(n) })),
	pair("BIGINT", rapid.Map(rapid.Int64Range(0, 2), func(n int64) sql.NullInt64 {
		return sql.NullInt64{Int64: n, Valid: n != 0}
	})),
	pair("VARCHAR", rapid.Map(rapid.Make[[4]byte](), netip.AddrFrom4)),
}, keyPairings...)

// drawPairing returns a random type, which is nested at most depth levels deep.
func drawPairing(t *rapid.T, depth int) pairing {
	if depth == 0 {
		return rapid.SampledFrom(scalarPairings).Draw(t, "scalar")
	}
	inner := drawPairing(t, rapid.IntRange(0, depth-1).Draw(t, "depth"))
	switch rapid.IntRange(0, 3).Draw(t, "kind") {
	case 0:
		return pointerTo(inner)
	case 1:
		return sliceOf(inner)
	case 2:
		return mapOf(rapid.SampledFrom(keyPairings).Draw(t, "key"), inner)
	}
	return structOf(inner, drawPairing(t, depth-1))
}

// orNil makes some values nil.
func orNil(goType reflect.Type, column string, draw func(t *rapid.T, length int) reflect.Value) pairing {
	return pairing{goType, column, func(t *rapid.T) reflect.Value {
		if length := rapid.IntRange(-1, 3).Draw(t, "length"); length >= 0 {
			return draw(t, length)
		}
		return reflect.Zero(goType)
	}}
}

func pointerTo(p pairing) pairing {
	if hasNil(p.goType) || isOptional(p.goType) { // there is only one NULL
		return p
	}
	return orNil(reflect.PointerTo(p.goType), p.column, func(t *rapid.T, _ int) reflect.Value {
		return reflect.NewAt(p.goType, addressOf(p.draw(t)))
	})
}

func sliceOf(p pairing) pairing {
	goType := reflect.SliceOf(p.goType)
	return orNil(goType, p.column+"[]", func(t *rapid.T, length int) reflect.Value {
		list := reflect.MakeSlice(goType, 0, 0)
		for range length {
			list = reflect.Append(list, p.draw(t))
		}
		return list
	})
}

func mapOf(key, item pairing) pairing {
	goType := reflect.MapOf(key.goType, item.goType)
	return orNil(goType, "MAP("+key.column+", "+item.column+")", func(t *rapid.T, length int) reflect.Value {
		entries := reflect.MakeMap(goType)
		for range length {
			entries.SetMapIndex(key.draw(t), item.draw(t))
		}
		return entries
	})
}

func structOf(a, b pairing) pairing {
	goType := reflect.StructOf([]reflect.StructField{{Name: "FirstOne", Type: a.goType}, {Name: "B", Type: b.goType}})
	column := "STRUCT(b " + b.column + ", unused INTEGER, first_one " + a.column + ")"
	return pairing{goType, column, func(t *rapid.T) reflect.Value {
		v := reflect.New(goType).Elem()
		v.Field(0).Set(a.draw(t))
		v.Field(1).Set(b.draw(t))
		return v
	}}
}

// TestRandomTypes encodes values of random types, and decodes a slice of their array.
func TestRandomTypes(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		p := drawPairing(t, rapid.IntRange(0, 3).Draw(t, "depth"))
		column := kit.Must(schema.ParseType(p.column))
		b := array.NewBuilder(memory.DefaultAllocator, column)
		encode := kit.Must((&encodeState{rules: rounding}).compile(p.goType, b))
		count := rapid.IntRange(2, 12).Draw(t, "count")
		want := reflect.MakeSlice(reflect.SliceOf(p.goType), count, count)
		for i := range count {
			want.Index(i).Set(p.draw(t))
			if err := encode(want.Index(i).Addr().UnsafePointer()); err != nil {
				t.Fatal(err)
			}
		}

		stored := array.NewSlice(b.NewArray(), 1, int64(count))
		want = want.Slice(2, count)
		got := reflect.MakeSlice(want.Type(), want.Len(), want.Len())
		if err := kit.Must(decoderOf(p.goType, column, 0))(stored, spanOf(got, 1)); err != nil {
			t.Fatal(err)
		}
		if !reflect.DeepEqual(got.Interface(), want.Interface()) {
			t.Fatalf("%s:\n got %#v\nwant %#v", p.column, got, want)
		}
		anything := reflect.ValueOf(make([]any, want.Len()))
		if err := kit.Must(decoderOf(anything.Type().Elem(), column, 0))(stored, spanOf(anything, 1)); err != nil {
			t.Fatal(err)
		}
	})
}

// cents is an amount of money that converts itself.
type cents int64

func (c cents) Value() (driver.Value, error) { return fmt.Sprintf("%d.%02d", c/100, c%100), nil }

func (c *cents) Scan(v any) error {
	text, _ := v.(string)
	_, err := fmt.Sscanf(strings.Replace(text, ".", "", 1), "%d", c)
	return err
}

// textArray has PostgreSQL's text, like the arrays of lib/pq.
type textArray []string

func (a textArray) Value() (driver.Value, error) { return "{" + strings.Join(a, ",") + "}", nil }
func (a *textArray) Scan(any) error              { return errors.New("not the text of an array") }

type loop struct{}

func (l loop) Value() (driver.Value, error) { return l, nil }

var midnight = time.Date(2026, 3, 1, 0, 0, 0, 123_456_789, time.FixedZone("", 3600))

// textOf returns the only value of an array with its type, or "error".
func textOf(a arrow.Array, err error) string {
	switch {
	case err != nil:
		return "error"
	case a.NullN() > 0:
		return "NULL"
	}
	return schema.TypeText(a.DataType()) + " " + textReader(a, a.DataType())(0)
}

func TestAssignedParameters(t *testing.T) {
	var cycle any
	cycle = &cycle
	for _, c := range []struct {
		value        any
		column, want string // without the type
	}{
		{cents(1999), "DECIMAL(12,2)", "19.99"},
		{new(cents(1999)), "DECIMAL(12,2)", "19.99"},
		{(*cents)(nil), "DECIMAL(12,2)", "NULL"},
		{1.005, "DECIMAL(12,2)", "1.01"},
		{float32(0.1), "DECIMAL(20,12)", "error"},
		{cents(1999), "INTEGER", "error"},
		{"01-02-03", "DATE", "error"},
		{"12:00:00+02", "TIME", "error"},
		{"12:00:00+02", "INTERVAL", "error"},
		{"2026-03-01 24:00:00", "TIME", "error"},
		{[16]byte{}, "TINYINT[]", "[0,0,0,0,0,0,0,0,0,0,0,0,0,0,0,0]"},
		{uuid.Nil, "TINYINT[]", "error"},
		{uuid.Nil, "BLOB", "error"},
		{math.NaN(), "DECIMAL(12,2)", "error"},
		{decimal128.FromI64(5), "DECIMAL(12,2)", "error"},
		{big.NewInt(5), "DECIMAL(12,2)", "5.00"},
		{2.0, "INTEGER", "2"},
		{1.5, "INTEGER", "error"},
		{"1.5", "INTEGER", "error"},
		{cents(150), "INTEGER", "error"},
		{Decimal{decimal128.FromI64(15), 1}, "INTEGER", "error"},
		{1 << 40, "INTEGER", "error"},
		{1<<53 + 1, "DOUBLE", "error"},
		{1e300, "FLOAT", "error"},
		{true, "INTEGER", "error"},
		{1, "BOOLEAN", "error"},
		{1, "VARCHAR", "error"},
		{[]byte(`{"a":1}`), "JSON", `{"a":1}`},
		{map[string]any{"a": []any{1, "b"}}, "JSON", `{"a":[1,"b"]}`},
		{"a", "JSON", "error"},
		{[]byte(nil), "JSON", "NULL"},
		{[]byte(`é"`), "VARCHAR", `é"`},
		{[]byte{0xff}, "VARCHAR", "error"},
		{"\xff", "VARCHAR", "error"},
		{"é", "BLOB", "é"},
		{`\x00`, "BLOB", "error"},
		{net.IPv4(10, 0, 0, 1), "VARCHAR", "10.0.0.1"},
		{slog.LevelWarn, "VARCHAR", "WARN"},
		{slog.LevelWarn, "INTEGER", "4"},
		{midnight, "DATE", "2026-03-01"},
		{midnight, "TIMESTAMP", "2026-03-01 00:00:00.123456"},
		{midnight, "TIMESTAMP_NS", "2026-03-01 00:00:00.123456789"},
		{midnight, "TIMESTAMPTZ", "2026-02-28 23:00:00.123456+00"},
		{midnight, "TIME", "00:00:00.123456"},
		{midnight, "VARCHAR", "error"},
		{time.Time{}, "TIMESTAMP_NS", "error"},
		{time.Unix(-1, 1999), "TIMESTAMPTZ", "1969-12-31 23:59:59.000001+00"},
		{midnight.AddDate(300_000, 0, 0), "TIMESTAMPTZ", "error"},
		{"2026-03-01T00:00:00+01:00", "TIMESTAMP", "error"},
		{sql.NullTime{Time: midnight, Valid: true}, "DATE", "2026-03-01"},
		{sql.Null[any]{V: 5}, "INTEGER", "NULL"},
		{[]any{midnight, nil, "2026-01-02"}, "DATE[]", `["2026-03-01",null,"2026-01-02"]`},
		{map[string]int{"b": 2, "a": 1}, "MAP(VARCHAR, INTEGER)", `{"a":1,"b":2}`},
		{map[any]int{nil: 2}, "MAP(VARCHAR, INTEGER)", "error"},
		{map[string]any{"a": 1}, "STRUCT(a INTEGER, b DATE)", `{"a":1,"b":null}`},
		{map[string]any{"c": 1}, "STRUCT(a INTEGER, b DATE)", "error"},
		{25 * time.Hour, "TIME", "error"},
		{loop{}, "INTEGER", "error"},
		{cycle, "INTEGER", "error"},
		{cycle, "JSON", "error"},
		{make(chan int), "JSON", "error"},
	} {
		got := textOf(NewParameter(1, c.value, true).Bind(kit.Must(schema.ParseType(c.column)), wire.UseAssigned, nil))
		if got != c.want && !strings.HasSuffix(got, " "+c.want) {
			t.Errorf("%T as %s: got %s; want %s", c.value, c.column, got, c.want)
		}
	}
}

func TestOtherParameters(t *testing.T) {
	for _, c := range []struct {
		value  any
		use    wire.ParameterUse
		column string
		want   string
	}{
		{1.5, wire.UseCompared, "INTEGER", "DOUBLE 1.5"},
		{0.1, wire.UseCompared, "FLOAT", "FLOAT 0.1"},
		{0.1, wire.UseCompared, "DECIMAL(5,2)", "DECIMAL(5,2) 0.10"},
		{0.125, wire.UseCompared, "DECIMAL(5,2)", "DOUBLE 0.125"},
		{time.Second, wire.UseCompared, "BIGINT", "BIGINT 1000000000"},
		{midnight, wire.UseCompared, "TIMESTAMP_S", "TIMESTAMP 2026-03-01 00:00:00.123456"},
		{midnight, wire.UseUnknown, "", "TIMESTAMP WITH TIME ZONE 2026-02-28 23:00:00.123456+00"},
		{midnight, wire.UseConflicting, "", "error"},
		{1.5, wire.UseConflicting, "", "error"},
		{5, wire.UseConflicting, "", "INTEGER 5"},
		{cents(5), wire.UseUnknown, "", "DECIMAL(2,2) 0.05"},
		{cents(1995), wire.UseCompared, "DECIMAL(5,1)", "DECIMAL(4,2) 19.95"},
		{cents(150), wire.UseCompared, "INTEGER", "DECIMAL(2,1) 1.5"},
		{cents(150), wire.UseCompared, "VARCHAR", "VARCHAR 1.50"},
		{cents(150), wire.UseCompared, "VARCHAR[]", "error"},
		{"19.995", wire.UseCompared, "DECIMAL(5,2)", "DECIMAL(5,3) 19.995"},
		{"1.50", wire.UseUnknown, "", "VARCHAR 1.50"},
		{textArray{"a"}, wire.UseCompared, "VARCHAR[]", `VARCHAR[] ["a"]`},
		{struct{ time.Time }{midnight}, wire.UseCompared, "DATE", "DATE 2026-03-01"},
		{Decimal{decimal128.FromI64(-1999), 2}, wire.UseUnknown, "", "DECIMAL(4,2) -19.99"},
		{Decimal{decimal128.FromI64(5), -2}, wire.UseUnknown, "", "DECIMAL(38,0) 500"},
		{[]any{int8(1), nil, int64(2)}, wire.UseUnknown, "", "BIGINT[] [1,null,2]"},
		{[]any{1, "a"}, wire.UseUnknown, "", "error"},
		{map[string]int{}, wire.UseUnknown, "", "error"},
	} {
		column, _ := schema.ParseType(c.column)
		if got := textOf(NewParameter(1, c.value, true).Bind(column, c.use, nil)); got != c.want {
			t.Errorf("%v, %s with %s: got %s; want %s", c.value, c.use, c.column, got, c.want)
		}
	}
}

// batchOf returns a batch with one row.
func batchOf(column string, value any) arrow.RecordBatch {
	t := kit.Must(schema.ParseType(column))
	a := kit.Must(Parameter{value: reflect.ValueOf(value)}.encode(t, rounding))
	return array.NewRecordBatch(arrow.NewSchema([]arrow.Field{{Name: "x", Type: t, Nullable: true}}, nil),
		[]arrow.Array{a}, 1)
}

func decodeAll[T any](batch arrow.RecordBatch) (rows []T, _ error) {
	d, err := NewDecoder[T](batch.Schema())
	if err != nil {
		return nil, err
	}
	_, err = d.Decode(batch, func(row T, _ error) bool {
		rows = append(rows, row)
		return true
	})
	return rows, err
}

func wantDecoded[T any](t *testing.T, column string, value any, want string) {
	t.Helper()
	rows, err := decodeAll[T](batchOf(column, value))
	got := fmt.Sprint(rows)
	if errors.Is(err, fault.SchemaMismatch) || errors.Is(err, fault.ColumnNotFound) {
		got = "[error]"
	}
	if got != "["+want+"]" {
		t.Errorf("%s %v into %s: got %s, %v; want %s", column, value, reflect.TypeFor[T](), got, err, want)
	}
}

func TestDecoding(t *testing.T) {
	wantDecoded[int8](t, "BIGINT", 200, "error")
	wantDecoded[uint64](t, "BIGINT", -1, "error")
	wantDecoded[int](t, "DECIMAL(5,2)", 2, "2")
	wantDecoded[int](t, "DECIMAL(5,2)", 2.5, "error")
	wantDecoded[int](t, "DOUBLE", 2.5, "error")
	wantDecoded[int](t, "BIGINT", nil, "error")
	wantDecoded[int](t, "VARCHAR", "1", "error")
	wantDecoded[float64](t, "DECIMAL(5,2)", 19.99, "19.99")
	wantDecoded[string](t, "DECIMAL(2,2)", 0.5, "0.50")
	wantDecoded[string](t, "UUID", uuid.Max, uuid.Max.String())
	wantDecoded[string](t, "INTEGER[]", []int{1}, "[1]")
	wantDecoded[[2]int](t, "INTEGER[]", []int{1}, "error")
	wantDecoded[[]int](t, "INTEGER[]", []any{nil}, "error")
	wantDecoded[time.Time](t, "TIMESTAMP", "infinity", "error")
	wantDecoded[time.Time](t, "DATE", "-infinity", "error")
	wantDecoded[time.Duration](t, "INTERVAL", "1 month", "error")
	wantDecoded[time.Duration](t, "INTERVAL", "1 day", "24h0m0s")
	wantDecoded[uuid.UUID](t, "VARCHAR", uuid.Max, uuid.Max.String())
	wantDecoded[uuid.NullUUID](t, "UUID", nil, "{"+uuid.Nil.String()+" false}")
	wantDecoded[*big.Int](t, "DECIMAL(38,0)", "123456789012345678901234567890", "123456789012345678901234567890")
	wantDecoded[map[string]int](t, "JSON", `{"a":1}`, "map[a:1]")
	wantDecoded[map[string]any](t, "INTEGER[]", []int{1}, "map[x:[1]]")
	wantDecoded[struct{ A int }](t, "STRUCT(a INTEGER)", struct{ A int }{1}, "{1}")
	wantDecoded[textArray](t, "VARCHAR[]", textArray{"a"}, "[a]")
	wantDecoded[sql.Null[struct{ time.Time }]](t, "DATE", "2026-03-01", "{2026-03-01 00:00:00 +0000 UTC true}")
	wantDecoded[map[string]any](t, "INTEGER", 1, "map[x:1]")
	wantDecoded[struct{ X, Y int }](t, "INTEGER", 1, "error")
	wantDecoded[struct{ x int }](t, "INTEGER", 1, "error")
	wantDecoded[struct {
		X int
		Y int `db:"x"`
	}](t, "INTEGER", 1, "error")
}

func TestEmbeddedFields(t *testing.T) {
	type base struct{ X int }
	wantDecoded[struct{ base }](t, "INTEGER", 1, "{{1}}")
	wantDecoded[struct{ *base }](t, "INTEGER", 1, "error")
	wantDecoded[struct {
		base
		X int
	}](t, "INTEGER", 1, "{{0} 1}")
	wantDecoded[struct {
		X int
		y int `db:"y"`
	}](t, "INTEGER", 1, "error")

	type scanningRow struct {
		uuid.NullUUID `db:"key"`
		ID            int
	}
	e := kit.Must(NewEncoder[*scanningRow]([]arrow.Field{
		{Name: "key", Type: schema.UUID}, {Name: "id", Type: arrow.PrimitiveTypes.Int32},
	}, nil))
	want := scanningRow{uuid.NullUUID{UUID: uuid.Max, Valid: true}, 7}
	kit.NoError(t, e.Append(new(&want)))
	if got := kit.Must(decodeAll[*scanningRow](kit.Must(e.Take()))); *got[0] != want {
		t.Errorf("got %v", got[0])
	}
}

func TestEmbeddedFieldWithItsOwnColumn(t *testing.T) {
	type tagged struct {
		ID int `db:"tariff_id"`
	}
	type plain struct{ ID int }
	type innerTag struct {
		ID int
		tagged
	}
	type outerTag struct {
		ID int `db:"tariff_id"`
		plain
	}
	wantRoundTrip(t, innerTag{1, tagged{77}})
	wantRoundTrip(t, outerTag{77, plain{1}})
}

// wantRoundTrip expects a row to be stored as id 1 and tariff_id 77, and to be read back.
func wantRoundTrip[Row comparable](t *testing.T, row Row) {
	e := kit.Must(NewEncoder[Row]([]arrow.Field{
		{Name: "id", Type: arrow.PrimitiveTypes.Int32, Nullable: true},
		{Name: "tariff_id", Type: arrow.PrimitiveTypes.Int32, Nullable: true},
	}, nil))
	kit.NoError(t, e.Append(&row))
	batch := kit.Must(e.Take())
	for column, want := range map[string]string{"id": "1", "tariff_id": "77"} {
		kit.WantEqual(t, column, batch.Column(batch.Schema().FieldIndices(column)[0]).ValueStr(0), want)
	}
	kit.WantEqual(t, "read", kit.Must(decodeAll[Row](batch))[0], row)
}

// TestRejectedRows fails in the middle of nested values, which must leave the other rows intact.
func TestRejectedRows(t *testing.T) {
	type inner struct{ A, B int }
	type row struct {
		ID    *int
		Parts map[int][]inner
		Name  sql.NullString
		At    time.Time
	}
	parts := kit.Must(schema.ParseType("MAP(TINYINT, STRUCT(a TINYINT, b TINYINT)[])"))
	e := kit.Must(NewEncoder[row]([]arrow.Field{
		{Name: "id", Type: arrow.PrimitiveTypes.Int64},
		{Name: "parts", Type: parts, Nullable: true},
		{Name: "name", Type: arrow.BinaryTypes.String, Nullable: true},
		{Name: "at", Type: arrow.FixedWidthTypes.Timestamp_us},
	}, nil))

	named := row{new(1), map[int][]inner{1: {{2, 3}}}, sql.NullString{String: "é", Valid: true}, time.Unix(5, 0).UTC()}
	unnamed := row{ID: named.ID}
	bad := []row{
		{Parts: named.Parts},
		{ID: named.ID, Parts: map[int][]inner{1: {{2, 3}}, 999: {{2, 3}}}},
		{ID: named.ID, Parts: map[int][]inner{1: {{2, 3}, {999, 3}}}},
		{ID: named.ID, Name: sql.NullString{String: "\xff", Valid: true}},
		{ID: named.ID, At: time.Unix(1<<50, 0)},
	}
	for _, r := range bad { // each in a batch of its own, which reuses the buffers
		kit.NoError(t, e.Append(&named))
		if e.Append(&r) == nil {
			t.Errorf("%v was accepted", r)
		}
		kit.NoError(t, e.Append(&unnamed))
		if got := kit.Must(decodeAll[row](kit.Must(e.Take()))); !reflect.DeepEqual(got, []row{named, unnamed}) {
			t.Errorf("got %v", got)
		}
	}
}

func TestFixedWidthFieldsDoNotAllocate(t *testing.T) {
	type row struct {
		ID    int64
		Small int
		Score sql.Null[float64]
		At    time.Time
		Day   time.Time
		Price Decimal
		Key   uuid.UUID
		Paid  bool
		Took  time.Duration
	}
	columns := kit.Must(schema.ParseType(`STRUCT(id BIGINT, small SMALLINT, score DOUBLE, "at" TIMESTAMPTZ, day DATE,
		price DECIMAL(12,2), key UUID, paid BOOLEAN, took INTERVAL)`)).(*arrow.StructType).Fields()
	e := kit.Must(NewEncoder[row](columns, nil))
	const rows = 20_000
	var batch arrow.RecordBatch
	writes := testing.AllocsPerRun(1, func() {
		for i := range rows {
			_ = e.Append(&row{ID: int64(i), Score: sql.Null[float64]{Valid: i%2 == 0}, At: midnight})
		}
		batch = kit.Must(e.Take())
	})
	d := kit.Must(NewDecoder[row](batch.Schema()))
	decoded := 0
	reads := testing.AllocsPerRun(1, func() {
		decoded = 0
		_, _ = d.Decode(batch, func(row, error) bool {
			decoded++
			return true
		})
	})
	if decoded != rows || max(writes, reads) > rows/10 {
		t.Errorf("%d rows took %v allocations to write, and %v to read", decoded, writes, reads)
	}
}

package e2e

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
	"time"

	"github.com/google/uuid"
	"github.com/tarnlake/tarn/client"
)

// goColumns maps column types of Tarn to those of PostgreSQL.
var goColumns = map[string]string{
	"BOOLEAN": "boolean", "SMALLINT": "smallint", "INTEGER": "integer", "BIGINT": "bigint",
	"FLOAT": "real", "DOUBLE": "float8", "DECIMAL(12,2)": "numeric(12,2)", "DECIMAL(38,10)": "numeric(38,10)",
	"VARCHAR": "text", "BLOB": "bytea", "UUID": "uuid", "JSON": "jsonb",
	"DATE": "date", "TIME": "time", "TIMESTAMP": "timestamp", "TIMESTAMPTZ": "timestamptz", "INTERVAL": "interval",
	"BIGINT[]": "bigint[]", "DOUBLE[]": "float8[]", "VARCHAR[]": "text[]", "DATE[]": "date[]", "UUID[]": "uuid[]",
}

type (
	namedInt    int32
	namedFloat  float64
	namedBool   bool
	namedString string
	namedBytes  []byte
	namedTime   time.Time

	cents      int64 // its Value is in dollars
	color      int   // it has a String method
	shouted    string
	fixedValue struct{ value driver.Value }
	badValue   struct{}

	jsonObject struct {
		Name string   `json:"name"`
		Tags []string `json:"tags,omitempty"`
	}
)

func (c cents) Value() (driver.Value, error)      { return fmt.Sprintf("%d.%02d", c/100, c%100), nil }
func (c color) String() string                    { return "red" }
func (s shouted) Value() (driver.Value, error)    { return string(s) + "!", nil }
func (f fixedValue) Value() (driver.Value, error) { return f.value, nil }
func (badValue) Value() (driver.Value, error)     { return nil, errors.New("no value") }

var (
	someUUID = uuid.MustParse("0f8fad5b-d9cb-469f-a165-70867728950e")

	// These times have another date in UTC.
	eastMidnight = time.Date(2026, 3, 1, 0, 0, 0, 0, time.FixedZone("", 3600))
	westEvening  = time.Date(2026, 12, 31, 23, 59, 59, 999_999_999, time.FixedZone("", -(9*3600+1800)))
)

const (
	floatColumns  = "FLOAT DOUBLE DECIMAL(12,2) DECIMAL(38,10)"
	numberColumns = "SMALLINT INTEGER BIGINT " + floatColumns
	timeColumns   = "DATE TIME TIMESTAMP TIMESTAMPTZ"
)

// ordinaryGoValues has values by the columns that must store them.
var ordinaryGoValues = map[string][]any{
	numberColumns: {
		0, 7, int8(-128), int16(32767), int32(-5), int64(12), uint(3), uint8(255), uint16(9), uint32(10), uint64(11),
		namedInt(4), color(2), new(42), new(new(43)), 2.0, "12", "-3", fixedValue{int64(6)},
		sql.NullInt64{Int64: 8, Valid: true}, sql.NullInt16{Int16: 9, Valid: true}, sql.Null[int]{V: 1, Valid: true},
	},
	floatColumns: {
		1.5, 0.1, 19.99, -2.675, 0.005, namedFloat(2.5), "19.99", "1e3", cents(1999),
		sql.NullFloat64{Float64: 0.5, Valid: true}, fixedValue{1.25},
	},
	"BIGINT":       {(*int)(nil), int64(math.MaxInt64), int64(math.MinInt64), 1<<53 + 1, uint32(math.MaxUint32)},
	"FLOAT DOUBLE": {math.NaN(), math.Inf(1), math.Inf(-1), math.Copysign(0, -1), float32(0.1), "NaN", "Infinity"},
	"DOUBLE":       {math.MaxFloat64, math.SmallestNonzeroFloat64, 1e-50},
	"BOOLEAN":      {true, false, namedBool(true), sql.NullBool{Bool: true, Valid: true}, "true", "f"},
	"VARCHAR BLOB": {
		"", "it's", " padded ", namedString("named"), shouted("hey"), []byte("bytes"), []byte{},
		sql.NullString{String: "text", Valid: true},
	},
	"VARCHAR": {"é😀", `back\slash`, `\x41`, "NULL"},
	"BLOB":    {[]byte{0, 255, '\\'}, namedBytes{1, 2}, fixedValue{[]byte{200}}},
	"UUID": {
		someUUID, &someUUID, [16]byte(someUUID), someUUID.String(), uuid.NullUUID{UUID: someUUID, Valid: true},
	},
	"JSON": {
		`{"a": 1}`, []byte(`{"a":[1,null]}`), json.RawMessage(`[1, "x"]`), json.RawMessage("null"), `"text"`,
		map[string]any{"a": 1.5, "b": nil}, map[string]string{}, map[int]bool{1: true},
		jsonObject{"<x>", []string{"y"}}, &jsonObject{}, []jsonObject{{Name: "z"}}, []any{1, "a", nil},
	},
	timeColumns: {
		eastMidnight, westEvening, &eastMidnight, time.Time{}, time.Unix(-1, 500).UTC(),
		time.Date(9999, 12, 31, 23, 59, 59, 0, time.UTC), time.Date(1600, 2, 29, 1, 2, 3, 4500, time.UTC),
		sql.NullTime{Time: eastMidnight, Valid: true}, sql.Null[time.Time]{V: westEvening, Valid: true},
		fixedValue{eastMidnight},
	},
	"DATE TIMESTAMP TIMESTAMPTZ": {"2026-03-01", "infinity"},
	"TIMESTAMP TIMESTAMPTZ":      {"2026-03-01 12:34:56.789", "2026-03-01T12:34:56"},
	"TIMESTAMPTZ":                {"2026-03-01T00:00:00+01:00", "2026-03-01 23:00:00Z"},
	"TIME INTERVAL":              {"12:34:56"},
	"INTERVAL": {
		time.Duration(0), 90 * time.Minute, -time.Second, 49 * time.Hour, 1999 * time.Nanosecond,
		time.Duration(math.MaxInt64), "1 day", "1 year 2 months",
	},
	"BIGINT[] DOUBLE[]": {
		[]int{1, -2}, []int64{}, []int32{3}, [2]int{4, 5}, []*int{new(6), nil}, []any{7, nil}, []namedInt{8},
	},
	"DOUBLE[]":  {[]float64{0.1, 2}, []float32{0.5}},
	"VARCHAR[]": {[]string{"a", "", "b,c", `"`, "NULL"}, []*string{nil}, []sql.NullString{{}}},
	"DATE[]":    {[]time.Time{eastMidnight, westEvening}},
	"UUID[]":    {[]uuid.UUID{someUUID}, []string{someUUID.String()}},

	"BIGINT VARCHAR DATE JSON": {nil, sql.NullString{}, fixedValue{}, (*cents)(nil)},
	"BLOB JSON":                {[]byte(nil), json.RawMessage(nil)},
	"BIGINT[] JSON":            {[]int(nil)},
	"JSON VARCHAR":             {(*string)(nil)},
}

// oddGoValues need not fit any column.
var oddGoValues = []any{
	32768, 1 << 31, 1<<24 + 1, uint64(math.MaxUint64), uintptr(1), 'x', complex(1, 2),
	0.5, 2.5, 1e10, 9999999999.995, 1e19, 1e39, 1.0 / 3, 123456789.123456789, float32(16777216), float32(19.99),
	big.NewInt(5), big.NewFloat(1.5), big.NewRat(1, 2), json.Number("1.50"), client.NewDecimal(1999, 2),

	" 12 ", "+7", "007", "1.5", "2.5", "1.", ".5", "1_000", "1,000", "0x1F", "0b11", "1e-2", "1e400", "1e-400", "-0",
	"19.995", "nan", "-inf", "t", "TRUE", "yes", "no", "on", "y", "1", "0", "null", "a\x00b", "\xff",
	"2026-3-1", "20260301", "2026/03/01", "03/01/2026", "01-02-03", "26-03-01", "March 1, 2026", "2026-02-30",
	"0000-01-01", "0044-03-15 BC", "-0044-03-15", "12026-03-01", "epoch", "-infinity",
	"2026-03-01 24:00:00", "2026-03-01 23:59:60", "2026-03-01 12:00", "2026-03-01 00:00:00.0000005",
	"2026-03-01 23:59:59.9999999", "2026-03-01 00:30:00 Europe/Berlin", "2026-03-01 00:30:00 CET",
	"2026-07-01 00:30:00 CET", "2026-03-01 00:30:00 UTC+3", "2026-03-01 00:30:00-0530",
	"24:00:00", "25:00:00", "12:34", "12:34:56+02", "1:02 PM", "12:34:56.1234567", "-01:30",
	"1.5 days", "1.5 months", "1.5 years", "1.5 weeks", "1 day ago", "-1 day 02:00:00", "P1DT2H", "1h30m", "1 m", "1-2",
	"0F8FAD5BD9CB469FA16570867728950E", "{0f8fad5b-d9cb-469f-a165-70867728950e}", "sixteen letters.",
	"{1,2}", "[1,2]", "{}", "[]", "[a, b]", `{"a":1,"a":2}`, "{'a': 1}", "[1,]", `"\u0000"`,

	[]byte("12"), []byte("true"), []byte("2026-03-01"), []byte(someUUID.String()), someUUID[:], [3]byte{1, 2, 3},
	net.IPv4(10, 0, 0, 1), netip.MustParseAddr("::1"), slog.LevelWarn, time.March, errors.New("failure"),
	badValue{}, fixedValue{true}, fixedValue{"12"}, fixedValue{[]byte("12")}, fixedValue{`{"a":1}`},
	namedString("12"), namedString(`{"a":1}`), namedBytes(`{"a":1}`), new(`{"a":1}`), new([]byte(`{"a":1}`)),
	sql.NullString{String: "12", Valid: true}, sql.NullByte{Byte: 1, Valid: true}, sql.RawBytes("12"),
	sql.Null[cents]{V: 1999, Valid: true}, sql.Null[float32]{V: 0.1, Valid: true},

	namedTime(eastMidnight), time.Date(-43, 3, 15, 12, 0, 0, 0, time.UTC), time.Date(12026, 1, 1, 0, 0, 0, 0, time.UTC),
	time.Date(294_246, 1, 1, 0, 0, 0, 0, time.UTC), time.Date(300_000, 1, 1, 0, 0, 0, 0, time.UTC),
	time.Date(-5000, 1, 1, 0, 0, 0, 0, time.UTC), time.Date(1880, 1, 1, 0, 0, 0, 0, time.FixedZone("", 3208)),
	24 * time.Hour, -1999 * time.Nanosecond, client.Interval{Months: 1, Days: 2, Nanoseconds: 3000},

	map[string]any(nil), struct{}{}, func() {}, make(chan int),
	[]float64{1.5}, []float64{math.NaN()}, []uint64{math.MaxUint64}, []string{"1"}, []string{"2026-03-01"},
	[]bool{true}, [][]int{{1}, {2}}, [][]byte{{'a'}}, []cents{1999}, []shouted{"a"}, []any{1, 2.5}, []any{},
	[]time.Duration{time.Second},
}

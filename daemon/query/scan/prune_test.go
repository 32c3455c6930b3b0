package scan

import (
	"fmt"
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/sql"
)

// TestPruneAcrossTypesAndZones checks that parameters, constants of other types and every session zone prune, and keep
// the matching rows.
func TestPruneAcrossTypesAndZones(t *testing.T) {
	l := newLake(t, "id INTEGER", "price DECIMAL(10,2)", "zoned TIMESTAMPTZ_MS('Europe/Berlin')", "plain TIMESTAMP",
		"day DATE")
	l.snap.PartitionBy = []schema.Transform{{Kind: schema.Day, FieldID: 3}}
	for day := 1; day <= 4; day++ { // one segment per UTC day, with the rows 11, 12, 21, 22 …
		row := `{"id":%[1]d%[2]d, "price":"%[1]d.%[2]d", "zoned":"2024-01-0%[1]dT%[3]s:30:00Z", ` +
			`"plain":"2024-01-0%[1]d %[3]s:30:00", "day":"2024-01-0%[1]d"}`
		l.addJSON(t, "["+fmt.Sprintf(row, day, 1, "00")+","+fmt.Sprintf(row, day, 2, "23")+"]")
	}

	for _, test := range []struct {
		zone, where string
		values      []string // each a type and a value in JSON
		want        string
		segments    int
	}{
		{"", "id = $1", []string{"BIGINT 21"}, "21", 1},
		{"", "id = $1", []string{"DOUBLE 21.4"}, "", 0},
		{"", "id = $1", []string{`VARCHAR "21.4"`}, "21", 1},
		{"", "id IN ($1, $2, $3)", []string{"BIGINT 11", "DOUBLE 42", "BIGINT 9999999999"}, "11 42", 2},
		{"", "id + 1 > 41.5 AND id * 2 >= 82", nil, "41 42", 1},
		{"", "id::TINYINT >= 41", nil, "41 42", 1},
		{"", "NOT id::TINYINT <> 22", nil, "22", 1},
		{"", "plain > TIMESTAMP_NS '2024-01-04 00:30:00.000000001'", nil, "42", 1},
		{"", "zoned >= $1", []string{`TIMESTAMPTZ_NS "2024-01-04T12:00:00.000000001Z"`}, "42", 1},
		{"", "plain >= TIMESTAMP '2024-02-04' - INTERVAL 1 MONTH", nil, "41 42", 1},
		{"", "date_trunc('hour', plain) = '2024-01-02 00:00'", nil, "21", 1},
		{"", "NOT time_bucket(INTERVAL 5 MINUTE, zoned) > '2024-01-01 12:00'", nil, "11", 1},
		{"", "plain + INTERVAL 2 HOUR >= '2024-01-04 02:00'", nil, "41 42", 1},
		{"Europe/Berlin", "date_trunc('hour', zoned) < '2024-01-01 12:00'", nil, "11", 2},
		{"", "price = $1", []string{"DOUBLE 2.2"}, "22", 1},
		{"", "price < 1.105", nil, "11", 1},
		{"", "day > TIMESTAMP '2024-01-03 10:00:00'", nil, "41 42", 1},
		{"Asia/Tokyo", "zoned > $1", []string{`TIMESTAMPTZ "2024-01-04T12:00:00Z"`}, "42", 1},
		{"Asia/Tokyo", "plain > $1", []string{`TIMESTAMPTZ "2024-01-03T15:00:00Z"`}, "41 42", 1},
		{"Asia/Tokyo", "zoned < TIMESTAMPTZ '2024-01-02'", nil, "11", 1},
		{"", "date(zoned) = '2024-01-02'", nil, "21 22", 1},
		{"Europe/Berlin", "date(zoned) = '2024-01-02'", nil, "12 21", 2},
		{"America/New_York", "zoned::DATE = '2024-01-02'", nil, "22 31", 2},
		{"America/New_York", "zoned >= DATE '2024-01-02' AND zoned < '2024-01-03'", nil, "22 31", 2},
		{"America/New_York", "day(zoned) = 2", nil, "22 31", 4},
	} {
		s, err := sql.ParseStatement(wire.Statement{
			SQL:        "SELECT id FROM t WHERE " + test.where,
			Parameters: parameters(t, test.values),
			TimeZone:   test.zone,
		})
		if err != nil || s.Refusal != nil {
			t.Fatalf("%s: %v, %v", test.where, err, s)
		}
		p, err := New(t.Context(), l.snap, s.Query, Options{})
		if err != nil {
			t.Fatal(err)
		}

		rows, err := rowsOf(p, l)
		if got := strings.Join(rows, " "); err != nil || got != test.want || len(p.Segments()) != test.segments {
			t.Errorf("%s in %q: got %q, %v from %d segments; want %q from %d",
				test.where, test.zone, got, err, len(p.Segments()), test.want, test.segments)
		}
	}
}

func parameters(t *testing.T, values []string) (list wire.Parameters) {
	for _, v := range values {
		name, value, _ := strings.Cut(v, " ")
		a, _, err := array.FromJSON(eval.Mem, typeOf(t, name), strings.NewReader("["+value+"]"))
		if err != nil {
			t.Fatal(err)
		}
		list = append(list, a)
	}
	return list
}

func TestIsKeyLookup(t *testing.T) {
	l := newLake(t, "a int64", "b string", "c int64")
	l.snap.Options.PrimaryKey = []string{"a", "b"}
	for where, want := range map[string]bool{
		"a = 1 AND c > 2 AND b = 'x'": true,
		"a = 1":                       false,
		"a = 1 OR b = 'x'":            false,
		"a > 1 AND b = 'x'":           false,
		"a = c AND b = 'x'":           false,
	} {
		p, err := New(t.Context(), l.snap, parse(t, "SELECT * FROM t WHERE "+where), Options{Pool: NewPool(1<<30, 1)})
		if err != nil || p.IsKeyLookup() != want {
			t.Errorf("%s: %v; want %v", where, err, want)
		}
	}
}

package lake

import (
	"slices"
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/duck"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// TestResultValues: the text of each value in a result is that of DuckDB itself.
func TestResultValues(t *testing.T) {
	db, err := duck.Open(duck.Options{MemoryBytes: 64 << 20})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	conn, err := db.Connect(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()

	for value, want := range map[string]string{
		"INTERVAL '1 year 2 months 3 days 04:05:06.5'": "1 year 2 months 3 days 04:05:06.5",
		"INTERVAL '-1 year -2 months 3 days' - INTERVAL '100:00:00.000001'": "-1 year -2 months 3 days " +
			"-100:00:00.000001",
		"INTERVAL 0 DAY":                          "00:00:00",
		"INTERVAL '2562047 hours 47 minutes'":     "2562047:47:00",
		"340282366920938463463374607431768211455": "340282366920938463463374607431768211455",
		"'10:00:00+02'::TIMETZ":                   "10:00:00+02",
		"{'a': 7}::VARIANT":                       "{'a': 7}",
		"row(1, 'x')":                             "(1, x)",
		"[INTERVAL 1 DAY, NULL]":                  `["1 day",null]`,
		"[[7::UHUGEINT]]":                         "[[7]]",
		"{'id': 'a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11'::UUID, " +
			"'ids': ['a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11'::UUID]}": "" +
			`{"id":"a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11","ids":["a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11"]}`,
		"MAP {INTERVAL 1 DAY: INTERVAL 1 MONTH}": `[{"key":"1 day","value":"1 month"}]`,
		"NULL::INTERVAL[]":                       "null",
	} {
		got, err := resultText(conn, "SELECT "+value)
		if err != nil || got != want {
			t.Errorf("%s: got %s, %v; want %s", value, got, err, want)
		}
	}

	_, err = resultText(conn, "SELECT INTERVAL '2562048 hours'")
	if err == nil || !strings.Contains(err.Error(), "2562048:00:00 does not fit the type INTERVAL") {
		t.Errorf("an interval of 293 years in hours: %v", err)
	}
}

// resultText returns the only value of a statement, as text.
func resultText(conn *duck.Conn, text string) (string, error) {
	s, err := conn.Prepare(text)
	if err != nil {
		return "", err
	}
	columns, err := s.Columns()
	if err != nil {
		return "", err
	}
	if slices.ContainsFunc(columns, needsCast) {
		cast, err := withCasts(syntax.First(text).Tree(), columns)
		if err != nil {
			return "", err
		}
		s.Close()
		s, err = conn.Prepare(cast)
		if err != nil {
			return "", err
		}
	}
	defer s.Close()

	a := &Answer{statement: s, schema: new(Engine).schemaOf(columns)}
	a.rows, err = s.Run()
	if err != nil {
		return "", err
	}
	defer a.rows.Close()
	batch, err := a.Next()
	if err != nil {
		return "", err
	}
	defer batch.Release()
	return textOf(batch.Column(0)), nil
}

func textOf(a arrow.Array) string {
	if a.IsNull(0) {
		return "null"
	}
	return string(schema.CellOf(a)(nil, 0))
}

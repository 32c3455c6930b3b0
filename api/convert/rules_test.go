package convert_test

import (
	"cmp"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/tarnlake/tarn/api/convert"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/valuetest"
)

// TestRules has the result of a text in a load, in an assignment on each port, and in a cast. = repeats the previous
// result, and - is an error. The results of the PostgreSQL port are those of PostgreSQL.
func TestRules(t *testing.T) {
	all := []convert.Rules{
		convert.Load,
		{Mode: convert.Assign, Dialect: convert.DuckDB},
		{Mode: convert.Assign, Dialect: convert.PostgreSQL},
		{Mode: convert.Cast, Dialect: convert.DuckDB},
	}
	for _, test := range []struct{ typ, text, results string }{
		{"TIMESTAMP", "2024-05-06 07:08:09+02", "-|2024-05-06 05:08:09|2024-05-06 07:08:09|="},
		{"INTERVAL", "1.5 months", "1 month 15 days|=|=|="},
		{"DATE", "2024/05/06", "2024-05-06|=|=|="},
		{"DECIMAL(10,2)", "1.005", "-|1.01|=|="},

		{"INTEGER", "2.5", "-|3|-|3"},
		{"INTEGER", "007", "-|7|=|="},
		{"UTINYINT", "-0.4", "-|0|-|-"},
		{"BIGINT", "-9223372036854775808", "-9223372036854775808|=|=|="},
		{"DECIMAL(38,0)", "340282366920938463463374607431768211457", "-|-|-|-"},
		{"DECIMAL(3,1)", "1000e-2", "10.0|=|=|-"},
		{"FLOAT", "1e39", "-|-|-|inf"},
		{"DOUBLE", "9007199254740993", "-|9007199254740992|=|="},
		{"INTERVAL", "PT2", "-|-|-|-"},
		{"INTERVAL", "P1Y2", "-|-|-|-"},
		{"BOOLEAN", "on", "-|-|true|-"},
		{"BLOB", `\x6100`, "6100|613030|6100|613030"},
		{"DATE", "0044-03-15 BC", "-0043-03-15|-|-0043-03-15|-"},
		{"DATE", "-0001-12-31", "-0001-12-31|=|-|-0001-12-31"},
		{"DATE", "12024-02-29", "12024-02-29|=|=|="},
		{"DATE", "2024-05-06 23:59", "-|2024-05-06|=|="},
		{"DATE", "2024-13-01", "-|-|-|-"},
		{"TIME", "24:00:00", "24:00:00|=|=|="},
		{"TIME", "07:08:09+02", "-|-|07:08:09|="},
		{"TIME", "00:00:00.0000025", "-|00:00:00.000003|00:00:00.000002|="},
		{"TIMESTAMP", "2024-02-29 12:00:00.", "-|2024-02-29 12:00:00|=|="},
		{"TIMESTAMPTZ", "2024-02-29t12:00z", "2024-02-29 12:00:00Z|-|2024-02-29 12:00:00Z|-"},
		{"TIMESTAMPTZ", "2024-02-29 14:00:00 +02:00", "2024-02-29 12:00:00Z|-|2024-02-29 12:00:00Z|-"},
		{"TIMESTAMPTZ", "2024-02-29T13:30:00+0130", "2024-02-29 12:00:00Z|=|=|="},
		{"TIMESTAMPTZ", "2024-02-29 12:00:00+25:00", "-|2024-02-28 11:00:00Z|-|2024-02-28 11:00:00Z"},
	} {
		c := valuetest.Column{Type: kit.Must(schema.ParseType(test.typ))}
		want := ""
		for i, result := range strings.Split(test.results, "|") {
			want = cmp.Or(map[string]string{"=": want, "-": valuetest.Refused}[result], result)
			if got := c.Want(all[i], test.text); got != want {
				t.Errorf("%q as %s by %+v: got %s; want %s", test.text, test.typ, all[i], got, want)
			}
		}
	}
}

// FuzzParse checks that a load reads the export of each value, and that an assignment keeps an exact value.
func FuzzParse(f *testing.F) {
	columns := valuetest.Columns()
	for i, c := range columns {
		for _, text := range c.Texts {
			f.Add(uint8(i), text)
		}
	}
	f.Fuzz(func(t *testing.T, column uint8, text string) {
		c := columns[int(column)%len(columns)]
		if !utf8.ValidString(text) {
			return
		}
		for _, dialect := range []convert.Dialect{convert.File, convert.DuckDB, convert.PostgreSQL} {
			assigned := c.Want(convert.Rules{Mode: convert.Assign, Dialect: dialect}, text)
			if assigned == valuetest.Refused || assigned == "NULL" {
				continue
			}
			exact := c.Want(convert.Rules{Mode: convert.Exact, Dialect: dialect}, text)
			if exact != valuetest.Refused && exact != assigned {
				t.Errorf("%q as %s in dialect %d is exactly %s, but assigned %s",
					text, c.Name, dialect, exact, assigned)
			}
			if loaded := c.Want(convert.Load, assigned); loaded != assigned {
				t.Errorf("%q as %s is exported as %s, and loaded as %s", text, c.Name, assigned, loaded)
			}
		}
	})
}

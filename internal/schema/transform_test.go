package schema_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"pgregory.net/rapid"

	"github.com/tarnlake/tarn/internal/schema"
)

var events = &schema.Schema{ID: 1, Fields: []schema.Field{
	field(1, "id", arrow.PrimitiveTypes.Int64), field(2, "country", arrow.BinaryTypes.String),
	field(3, "ts", arrow.FixedWidthTypes.Timestamp_us),
	field(4, "day", arrow.FixedWidthTypes.Date32), field(5, "price", &arrow.Decimal128Type{Precision: 20, Scale: 10}),
	field(6, "ratio", arrow.PrimitiveTypes.Float64),
	field(7, "tags", arrow.ListOf(arrow.BinaryTypes.String)), field(8, "raw", arrow.BinaryTypes.Binary),
	field(9, "a (b), \"c\"", arrow.PrimitiveTypes.Int8),
	field(10, "ok", arrow.FixedWidthTypes.Boolean), field(11, "key", &arrow.FixedSizeBinaryType{ByteWidth: 4}),
	field(12, "at", arrow.FixedWidthTypes.Time32s),
}}

func TestParseTransform(t *testing.T) {
	for text, want := range map[string]struct {
		t          schema.Transform
		text, name string
	}{
		"country":      {schema.Transform{Kind: schema.Identity, FieldID: 2}, "country", "country"},
		" COUNTRY ":    {schema.Transform{Kind: schema.Identity, FieldID: 2}, "country", "country"},
		`"country"`:    {schema.Transform{Kind: schema.Identity, FieldID: 2}, "country", "country"},
		"identity(ok)": {schema.Transform{Kind: schema.Identity, FieldID: 10}, "ok", "ok"},
		"day":          {schema.Transform{Kind: schema.Identity, FieldID: 4}, "day", "day"},
		"day(ts)":      {schema.Transform{Kind: schema.Day, FieldID: 3}, "day(ts)", "ts_day"},
		"Year ( day )": {schema.Transform{Kind: schema.Year, FieldID: 4}, "year(day)", "day_year"},
		"month(ts)":    {schema.Transform{Kind: schema.Month, FieldID: 3}, "month(ts)", "ts_month"},
		"hour(ts)":     {schema.Transform{Kind: schema.Hour, FieldID: 3}, "hour(ts)", "ts_hour"},
		"bucket(16,id)": {
			schema.Transform{Kind: schema.Bucket, FieldID: 1, N: 16},
			"bucket(16, id)",
			"id_bucket",
		},
		"bucket(65536, key)": {
			schema.Transform{Kind: schema.Bucket, FieldID: 11, N: 65536},
			"bucket(65536, key)",
			"key_bucket",
		},
		"truncate( 3 , country)": {
			schema.Transform{Kind: schema.Truncate, FieldID: 2, N: 3},
			"truncate(3, country)",
			"country_truncate",
		},
		`truncate(3, "a (b), \"c\"")`: {
			schema.Transform{Kind: schema.Truncate, FieldID: 9, N: 3},
			`truncate(3, "a (b), \"c\"")`,
			`a (b), "c"_truncate`,
		},
		`"a (b), \"c\""`: {
			schema.Transform{Kind: schema.Identity, FieldID: 9},
			`"a (b), \"c\""`,
			`a (b), "c"`,
		},
		"truncate(0.050, price)": {
			schema.Transform{Kind: schema.Truncate, FieldID: 5, N: 5, Scale: 2},
			"truncate(0.05, price)",
			"price_truncate",
		},
		"truncate(9999999999999999,price)": {
			schema.Transform{Kind: schema.Truncate, FieldID: 5, N: 9999999999999999},
			"truncate(9999999999999999, price)",
			"price_truncate",
		},
	} {
		got, err := schema.ParseTransform(events, text)
		if err != nil || got != want.t {
			t.Errorf("ParseTransform(%s): got %v, %v; want %v", text, got, err, want.t)
			continue
		}
		if s := got.Text(events); s != want.text {
			t.Errorf("text of %s: got %s; want %s", text, s, want.text)
		}
		if s := got.Name(events); s != want.name {
			t.Errorf("name of %s: got %s; want %s", text, s, want.name)
		}
	}
	gone := schema.Transform{Kind: schema.Day, FieldID: 99}
	if got := gone.Name(events); got != "#99_day" {
		t.Errorf("name of a transform of no column: got %s", got)
	}
}

func TestParseTransformRefuses(t *testing.T) {
	for text, want := range map[string]string{
		"":                                 "no column",
		"town":                             `no column "town"; columns are id, country`,
		`"country`:                         "no column",
		`'country'`:                        "no column",
		"day(ts":                           "closing parenthesis",
		"day(ts) x":                        "closing parenthesis",
		"day()":                            "no column",
		"day(ts, id)":                      "no column",
		"week(ts)":                         `unknown function "week"`,
		"(ts)":                             `unknown function ""`,
		"bucket(id)":                       "expected bucket(N, column)",
		"bucket(0, id)":                    "expected bucket(N, column)",
		"bucket(-1, id)":                   "expected bucket",
		"bucket(x, id)":                    "expected bucket",
		"bucket(16)":                       "expected bucket",
		"bucket(16,)":                      "no column",
		"bucket(2147483648, id)":           "limit of 2147483647",
		"bucket(99999999999999999999, id)": "expected bucket",
		"truncate(0, id)":                  "expected truncate(N, column)",
		"truncate(1.5, id)":                "too many decimal places",
		"bucket(1.5, price)":               "too many decimal places",
		"truncate(0.00000000001, price)":   "too many decimal places",
		"truncate(0." + strings.Repeat("0", 255) + "1, price)": "expected truncate",
		"tags":             "does not support type VARCHAR[]",
		"key":              "does not support type BINARY(4)",
		"at":               "does not support type TIME_S",
		"bucket(4, ratio)": "does not support",
		"bucket(4, ok)":    "does not support",
		"truncate(4, key)": "does not support",
		"truncate(4, day)": "does not support",
		"day(id)":          "does not support",
		"year(country)":    "does not support",
		"hour(day)":        "does not support",
	} {
		got, err := schema.ParseTransform(events, text)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("ParseTransform(%s): got %v, error %v; want one with %q", text, got, err, want)
		}
	}
	wide := &schema.Schema{
		ID:     1,
		Fields: []schema.Field{field(1, "d", &arrow.Decimal128Type{Precision: 38, Scale: 30})},
	}
	_, err := schema.ParseTransform(wide, "truncate(100000000, d)")
	if err == nil || !strings.Contains(err.Error(), "38 digits") {
		t.Errorf("a step of 39 digits: got %v", err)
	}
	if _, err := schema.ParseTransform(wide, "truncate(99999999, d)"); err != nil {
		t.Errorf("a step of 38 digits: %v", err)
	}
}

// The text of a transform can be parsed again for any column name.
func TestTransformTextRoundTrip(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		name := rapid.OneOf(rapid.String(), rapid.StringMatching(`[ "'(),a\\]+`)).
			Filter(func(s string) bool { return s != "" }).Draw(t, "name")
		s := &schema.Schema{ID: 1, Fields: []schema.Field{field(7, name, arrow.FixedWidthTypes.Timestamp_s)}}
		want := schema.Transform{
			FieldID: 7,
			Kind: rapid.SampledFrom([]schema.TransformKind{
				schema.Identity, schema.Year, schema.Month, schema.Day, schema.Hour, schema.Bucket,
			}).Draw(t, "kind"),
		}
		if want.Kind == schema.Bucket {
			want.N = rapid.Int64Range(1, 1<<16).Draw(t, "n")
		}
		if got, err := schema.ParseTransform(s, want.Text(s)); err != nil || got != want {
			t.Fatalf("%s: got %v, %v; want %v", want.Text(s), got, err, want)
		}
	})
}

func TestTransformOfStructField(t *testing.T) {
	column, err := schema.ParseType("struct<a: struct<n: int64>>")
	if err != nil {
		t.Fatal(err)
	}
	s := &schema.Schema{Fields: []schema.Field{
		{ID: 1, Name: "s", Type: column},
		{ID: 2, Name: "s.a.n", Type: arrow.PrimitiveTypes.Int64},
	}}
	for text, want := range map[string]string{
		`S."A".n`:          "s.a.n",
		`"s.a.n"`:          `"s.a.n"`,
		"bucket(2, s.a.n)": "bucket(2, s.a.n)",
		"s.a":              "",
		"s.b":              "",
		"s.a.n.x":          "",
	} {
		by, err := schema.ParseTransform(s, text)
		if (err != nil) != (want == "") || (err == nil && by.Text(s) != want) {
			t.Errorf("%s: got %s and %v, want %q", text, by.Text(s), err, want)
		}
	}

	rows, _, err := array.FromJSON(
		memory.DefaultAllocator,
		column,
		strings.NewReader(`[{"a": {"n": 1}}, {"a": {"n": 2}}, {"a": {"n": 3}}, {"a": null}, {"a": {"n": 2}}]`),
	)
	if err != nil {
		t.Fatal(err)
	}
	thirdIsNull := []*memory.Buffer{memory.NewBufferBytes([]byte{0b11011})}
	rows = array.MakeFromData(array.NewData(column, 5, thirdIsNull, rows.Data().Children(), 1, 0))
	n := schema.NewNumbering(schema.Transform{Kind: schema.Identity, Path: schema.NewPath("a", "n")})
	codes, err := n.Codes(array.NewSlice(rows, 1, 5))
	if got := fmt.Sprint(codes, n.Values(), err); got != "[0 1 1 0] [{2 false} { true}] <nil>" {
		t.Errorf("got %s", got)
	}
}

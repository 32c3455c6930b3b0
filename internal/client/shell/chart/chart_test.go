package chart

import (
	"encoding/xml"
	"flag"
	"fmt"
	"io"
	"iter"
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/jedib0t/go-pretty/v6/text"
	"github.com/tarnlake/tarn/api/fault"
)

var update = flag.Bool("update", false, "rewrite the charts in testdata")

// result is a small result: names and types, and its rows.
type result struct {
	fields []arrow.Field
	rows   [][]any
}

var (
	day   = arrow.FixedWidthTypes.Date32
	at    = &arrow.TimestampType{Unit: arrow.Microsecond}
	words = arrow.BinaryTypes.String
	whole = arrow.PrimitiveTypes.Int64
	float = arrow.PrimitiveTypes.Float64
	money = &arrow.Decimal128Type{Precision: 38, Scale: 2}
)

func field(name string, t arrow.DataType) arrow.Field {
	return arrow.Field{Name: name, Type: t, Nullable: true}
}

func (r result) batches(t *testing.T) (*arrow.Schema, iter.Seq2[arrow.RecordBatch, error]) {
	t.Helper()
	s := arrow.NewSchema(r.fields, nil)
	b := array.NewRecordBuilder(memory.DefaultAllocator, s)
	for _, row := range r.rows {
		for i, v := range row {
			if v == nil {
				b.Field(i).AppendNull()
			} else if err := b.Field(i).AppendValueFromString(fmt.Sprint(v)); err != nil {
				t.Fatal(err)
			}
		}
	}
	batch := b.NewRecordBatch()
	return s, func(yield func(arrow.RecordBatch, error) bool) { yield(batch, nil) }
}

// charts are results with the name of their chart in testdata.
func charts() map[string]result {
	start := time.Date(2024, 1, 1, 0, 0, 0, 0, time.UTC)
	all := map[string]result{
		"bars": {[]arrow.Field{field("country", words), field("sum(total)", money)}, [][]any{
			{"DE", "987743.12"}, {"GB", "984338.19"}, {"a country with a long name", "581359.83"}, {"日本", "51214.76"},
			{nil, "3"}, {"zero", "0"}, {"none", nil}}},
		"negative": {
			[]arrow.Field{field("country", words), field("profit", float)},
			[][]any{{"DE", 120.5}, {"FR", -40}, {"IT", -0.1}, {"ES", 77}},
		},
		"grouped": {[]arrow.Field{field("country", words), field("channel", words), field("count(*)", whole)}, [][]any{
			{"DE", "web", 1200}, {"DE", "store", 300}, {"FR", "web", 800}, {"IT", "store", 1000}, {"IT", "phone", 10}}},
		"scales": {
			[]arrow.Field{field("country", words), field("count(*)", whole), field("sum(total)", money)},
			[][]any{{"DE", 2386, "987743.12"}, {"FR", 1265, "512140.76"}},
		},
		"years": {
			[]arrow.Field{field("year(at)", whole), field("count(*)", whole)},
			[][]any{{2023, 17}, {2024, 40}, {2025, 12}},
		},
	}

	months := result{fields: []arrow.Field{field("month", day), field("revenue", money)}}
	for m := range 14 {
		if m != 5 { // a gap
			months.rows = append(months.rows, []any{
				start.AddDate(0, m, 0).Format(time.DateOnly), fmt.Sprintf("%.2f", 200000+150000*math.Sin(float64(m)/2)),
			})
		}
	}
	all["months"] = months

	days := result{fields: []arrow.Field{field("day", day), field("channel", words), field("orders", whole)}}
	for d := range 120 {
		days.rows = append(days.rows,
			[]any{start.AddDate(0, 0, d).Format(time.DateOnly), "web", 300 + d*2 + int(60*math.Sin(float64(d)/9))},
			[]any{start.AddDate(0, 0, d).Format(time.DateOnly), "store", 260 - d})
	}
	all["lines"] = days

	hours := result{fields: []arrow.Field{field("at", at), field("load", float)}}
	for h := range 3 * 24 * 12 { // more than a column for each
		hours.rows = append(hours.rows, []any{
			start.Add(time.Duration(h) * 5 * time.Minute).Format("2006-01-02 15:04:05"), 20 + 3*math.Sin(float64(h)/40),
		})
	}
	all["hours"] = hours
	return all
}

func TestDraw(t *testing.T) {
	for name, r := range charts() {
		for _, width := range []int{60, 80, 200} {
			s, batches := r.batches(t)
			got, err := Draw(s, batches, Options{Width: width})
			if err != nil {
				t.Fatalf("%s: %v", name, err)
			}
			checkText(t, fmt.Sprintf("%s-%d", name, width), got, width)

			colored, err := Draw(s, batches, Options{Width: width, Color: true})
			if err != nil || !strings.Contains(colored, "\x1b[36m") {
				t.Errorf("%s: no colors, %v:\n%s", name, err, colored)
			}
			for line := range strings.Lines(colored) {
				if n := text.StringWidthWithoutEscSequences(strings.TrimSuffix(line, "\n")); n > width {
					t.Errorf("%s with colors: a line takes %d of %d columns: %s", name, n, width, line)
				}
			}
		}
	}
}

// checkText compares a chart with testdata/NAME.txt, and checks that it is plain text that fits.
func checkText(t *testing.T, name, got string, width int) {
	t.Helper()
	for line := range strings.Lines(got) {
		line = strings.TrimSuffix(line, "\n")
		if n := text.StringWidth(line); n > width || strings.Contains(line, "\x1b") {
			t.Errorf("%s: a line takes %d of %d columns, or is colored: %q", name, n, width, line)
		}
	}

	file := filepath.Join("testdata", name+".txt")
	if *update {
		if err := os.WriteFile(file, []byte(got), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if got != string(want) {
		t.Errorf("%s has changed (-update accepts it); got\n%s\nwant\n%s", name, got, want)
	}
}

func TestResultsWithoutChart(t *testing.T) {
	for name, r := range map[string]result{
		"only texts":   {[]arrow.Field{field("a", words)}, [][]any{{"x"}}},
		"one number":   {[]arrow.Field{field("count(*)", whole)}, [][]any{{1}}},
		"no rows":      {[]arrow.Field{field("a", words), field("n", whole)}, nil},
		"only a time":  {[]arrow.Field{field("day", day)}, [][]any{{"2024-01-01"}}},
		"unknown time": {[]arrow.Field{field("day", day), field("n", whole)}, [][]any{{nil, 1}}},
	} {
		s, batches := r.batches(t)
		got, err := Draw(s, batches, Options{})
		if !fault.IsCode(err, fault.InvalidArgument) {
			t.Errorf("%s: got %v and %q; want an error", name, err, got)
		}
	}
}

func TestShort(t *testing.T) {
	for v, want := range map[float64]string{
		0: "0", 7: "7", 2386: "2386", 12.3456: "12.35", 0.001234: "0.001234", 987743.12: "987.7k", 999_999: "1M",
		1_500_000: "1.5M", -12_345: "-12.35k", 2.5e9: "2.5B", 1e13: "10T", 1e20: "1e+20", 1e-9: "1e-09",
	} {
		if got := Short(v); got != want {
			t.Errorf("Short(%v) = %s; want %s", v, got, want)
		}
	}
}

// TestSVG: the picture is well-formed, has a line for each column, and no text of the result is markup.
func TestSVG(t *testing.T) {
	month := arrow.NewSchema(
		[]arrow.Field{
			{Name: "month", Type: arrow.FixedWidthTypes.Date32},
			{Name: "a<b", Type: arrow.PrimitiveTypes.Float64},
			{Name: "c", Type: arrow.PrimitiveTypes.Int64},
		},
		nil,
	)
	b := array.NewRecordBuilder(memory.DefaultAllocator, month)
	for i := range 24 {
		b.Field(0).(*array.Date32Builder).Append(arrow.Date32FromTime(time.Date(
			2026, time.Month(i+1), 1, 0, 0, 0, 0, time.UTC,
		)))
		b.Field(1).(*array.Float64Builder).Append(float64(i * i))
		b.Field(2).(*array.Int64Builder).Append(int64(100 * i))
	}
	rows := b.NewRecordBatch()
	text, err := SVG(month, func(yield func(arrow.RecordBatch, error) bool) { yield(rows, nil) })
	if err != nil {
		t.Fatal(err)
	}
	lines := 0
	for d := xml.NewDecoder(strings.NewReader(text)); ; {
		token, err := d.Token()
		if err == io.EOF {
			break
		}
		if err != nil {
			t.Fatal(err)
		}
		if start, ok := token.(xml.StartElement); ok && start.Name.Local == "polyline" {
			lines++
		}
	}
	if lines != 2 || !strings.Contains(text, "a&lt;b") || !strings.Contains(text, ">2027<") {
		t.Errorf("%d lines in\n%s", lines, text)
	}
}

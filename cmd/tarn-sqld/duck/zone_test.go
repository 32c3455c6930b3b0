package duck

import (
	"iter"
	"strings"
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/schema/tzdb"
)

// TestZoneDatabase fails if DuckDB has another release of the time zone database than internal/schema/tzdb; see
// generate.go there.
func TestZoneDatabase(t *testing.T) {
	c := open(t, Options{MemoryBytes: 64 << 20})
	names, err := query(c, "SELECT name FROM pg_timezone_names() WHERE name NOT LIKE 'SystemV/%'")
	if err != nil || strings.Count(names, "\n") < 600 {
		t.Fatalf("got the zones %q, %v", names, err)
	}

	b := array.NewRecordBuilder(memory.DefaultAllocator, arrow.NewSchema([]arrow.Field{
		{Name: "name", Type: arrow.BinaryTypes.String},
		{Name: "instant", Type: arrow.FixedWidthTypes.Timestamp_us},
		{Name: "wall", Type: &arrow.TimestampType{Unit: arrow.Microsecond}},
	}, nil))
	for name := range strings.SplitSeq(names, "\n") {
		zone, err := schema.LoadZone(strings.ToUpper(name))
		if err != nil {
			t.Fatal(err)
		}
		for at := time.Date(1800, 1, 1, 0, 0, 0, 0, zone); at.Year() < 2100; at = nextSample(at) {
			for _, sec := range []int64{at.Unix() - 1, at.Unix()} {
				b.Field(0).(*array.StringBuilder).Append(name)
				b.Field(1).(*array.TimestampBuilder).Append(arrow.Timestamp(sec * 1e6))
				b.Field(2).(*array.TimestampBuilder).Append(arrow.Timestamp((sec + tzdb.OffsetAt(sec, zone)) * 1e6))
			}
		}
	}

	rows := b.NewRecordBatch()
	scan := func(request Scan) iter.Seq2[arrow.RecordBatch, error] {
		return func(yield func(arrow.RecordBatch, error) bool) { yield(project(rows, request.Columns), nil) }
	}
	if err := c.AddTable("samples", Table{Schema: rows.Schema(), Rows: rows.NumRows, Scan: scan}); err != nil {
		t.Fatal(err)
	}
	got, err := query(c, "SELECT name, min(instant) FROM samples WHERE timezone(name, instant) != wall GROUP BY name")
	if got != "" || err != nil {
		t.Errorf("DuckDB has other offsets: %s, %v", got, err)
	}
}

// nextSample returns the next transition of the zone of at, or an earlier time, for the transitions that only DuckDB
// has. New releases mostly change the coming years.
func nextSample(at time.Time) time.Time {
	days := 1000
	if 2020 <= at.Year() && at.Year() < 2035 {
		days = 50
	}
	next := at.AddDate(0, 0, days)
	if _, end := at.ZoneBounds(); end.After(at) && end.Before(next) {
		return end
	}
	return next
}

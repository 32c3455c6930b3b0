package convert

import (
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/internal/schema"
)

// TestParseTemporal checks short forms of times. The results are those of DuckDB 2.0; "" is an error.
func TestParseTemporal(t *testing.T) {
	zoned := arrow.FixedWidthTypes.Timestamp_us
	micros := &arrow.TimestampType{Unit: arrow.Microsecond}
	date := arrow.FixedWidthTypes.Date32
	clock := arrow.FixedWidthTypes.Time64us
	for _, test := range []struct {
		typ        arrow.DataType
		text, want string
	}{
		{zoned, "2024-01-01 01:0:+02", "2023-12-31 23:00:00+00"},
		{zoned, "2024-01-01 01:Z", "2024-01-01 01:00:00+00"},
		{zoned, "2024-01-01 01:00 UTC", "2024-01-01 01:00:00+00"},
		{zoned, "2024-01-01 01:00:00 +02", ""},
		{micros, "2024-01-01 01:0: ", "2024-01-01 01:00:00"},
		{micros, "2024-01-01 01:0:.5", ""},
		{micros, "2024-01-01 01::5", ""},
		{micros, "2024-01-01 24:00:00", "2024-01-02 00:00:00"},
		{date, "0000/1/2 23:00:00-05", "0001-01-02 (BC)"},
		{clock, "10:", "10:00:00"},
		{clock, "10:00 ", ""},
		{clock, "10:00:00x", "10:00:00"},
	} {
		got := ""
		if v, err := (Rules{Mode: Cast, Dialect: DuckDB}).Parser(test.typ)(test.text); err == nil {
			got = Printer(test.typ, time.UTC)(v)
		}
		if got != test.want {
			t.Errorf("%q as %s: got %q; want %q", test.text, schema.TypeText(test.typ), got, test.want)
		}
	}
}

package cli

import (
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/wire"
)

func TestParseEnd(t *testing.T) {
	now := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	for _, c := range []struct {
		length, end string
		want        time.Time // zero: an error
	}{
		{"7y", "", now.AddDate(7, 0, 0)},
		{"90d", "", now.AddDate(0, 0, 90)},
		{"", "2033-01-01", time.Date(2033, 1, 1, 0, 0, 0, 0, time.UTC)},
		{"300y", "", time.Time{}},
		{"-1y", "", time.Time{}},
		{"", "soon", time.Time{}},
	} {
		req := wire.SetHold{}
		err := parseEnd(&req, c.length, c.end, now)
		got := req.Until
		if req.For != 0 {
			got = now.Add(req.For)
		}
		if (err == nil) == c.want.IsZero() || (err == nil && !got.Equal(c.want)) {
			t.Errorf("--for %q --until %q: %v, %v; want %v", c.length, c.end, got, err, c.want)
		}
	}
}

package task_test

import (
	"strings"
	"testing"
	"time"

	"github.com/tarnlake/tarn/daemon/catalog/tasks"
	"github.com/tarnlake/tarn/daemon/service/task"
	"github.com/tarnlake/tarn/internal/objdef"
)

func TestDaylightSavingTime(t *testing.T) {
	for _, c := range []struct{ schedule, zone, after, want string }{
		{"30 2 * * *", "Europe/Rome", "2026-03-28T12:00:00Z", "03-29 03:00 +02, 03-30 02:30 +02, 03-31 02:30 +02"},
		{"*/20 2 * * *", "Europe/Rome", "2026-03-28T12:00:00Z", "03-29 03:00 +02, 03-30 02:00 +02, 03-30 02:20 +02"},
		{"30 2 * * *", "Europe/Rome", "2026-10-24T12:00:00Z", "10-25 02:30 +02, 10-26 02:30 +01, 10-27 02:30 +01"},
		{"30 2 * * *", "Europe/Rome", "2026-10-25T01:10:00Z", "10-26 02:30 +01, 10-27 02:30 +01, 10-28 02:30 +01"},
		{"30 * * * *", "Europe/Rome", "2026-10-25T00:00:00Z", "10-25 02:30 +02, 10-25 02:30 +01, 10-25 03:30 +01"},
		{"30 * * * *", "Europe/Rome", "2026-03-29T00:00:00Z", "03-29 01:30 +01, 03-29 03:30 +02, 03-29 04:30 +02"},
		{"@daily", "America/Santiago", "2026-09-05T12:00:00Z", "09-06 01:00 -03, 09-07 00:00 -03, 09-08 00:00 -03"},
		{"0 * 30 4 *", "Africa/Cairo", "2026-12-30T00:00:00Z", "04-30 01:00 +03, 04-30 02:00 +03, 04-30 03:00 +03"},
		{"0 9 * * SAT-SUN", "", "2026-01-01T00:00:00Z", "01-03 09:00 +00, 01-04 09:00 +00, 01-10 09:00 +00"},
		{"0 9 * * 5,7", "", "2026-01-01T00:00:00Z", "01-02 09:00 +00, 01-04 09:00 +00, 01-09 09:00 +00"},
		{"0 9 * * *", "Europe/Rome", "2040-12-30T12:00:00Z", "12-31 09:00 +01, 01-01 09:00 +01, 01-02 09:00 +01"},
		{"0 * 1 1 *", "Europe/Rome", "2040-12-30T12:00:00Z", "01-01 00:00 +01, 01-01 01:00 +01, 01-01 02:00 +01"},
		{"0 9 * * MON", "", "2026-01-01T00:00:00Z", "01-05 09:00 +00, 01-12 09:00 +00, 01-19 09:00 +00"},
	} {
		zone, err := time.LoadLocation(c.zone)
		at, invalid := time.Parse(time.RFC3339, c.after)
		if err != nil || invalid != nil {
			t.Fatal(err, invalid)
		}
		var runs []string
		for range 3 {
			at = task.NextRun(&tasks.Task{Task: objdef.Task{Schedule: c.schedule, TimeZone: c.zone}, Since: at})
			runs = append(runs, at.In(zone).Format("01-02 15:04 -07"))
		}
		if got := strings.Join(runs, ", "); got != c.want {
			t.Errorf("%s in %s after %s: %s; want %s", c.schedule, c.zone, c.after, got, c.want)
		}
	}
}

package task

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/robfig/cron/v3"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/objdef"
	"github.com/tarnlake/tarn/internal/schema"
)

// schedule is a cron expression in a time zone.
type schedule struct {
	spec cron.SpecSchedule
	zone *time.Location
}

func parseSchedule(t objdef.Task) (schedule, error) {
	zone, err := schema.LoadZone(t.TimeZone)
	if err != nil {
		return schedule{}, fault.Errorf(fault.InvalidArgument, "task %q: %w", t.Name, err)
	}
	var parsed cron.Schedule
	if !strings.Contains(t.Schedule, "=") { // the library would take a time zone from it
		parsed, err = cron.ParseStandard(withSundayAsZero(t.Schedule))
	}
	spec, isCron := parsed.(*cron.SpecSchedule)
	if err != nil || !isCron {
		err = cmp.Or(err, errors.New("expected five fields"))
		return schedule{}, fault.Errorf(fault.InvalidArgument,
			"task %q: the schedule %.80q is not a cron expression: %.200s", t.Name, t.Schedule, err).
			WithHint("give minute, hour, day of month, month and day of week: " +
				"SCHEDULE '30 2 * * MON-FRI' TIME ZONE 'Europe/Rome'")
	}
	return schedule{*spec, zone}, nil
}

// withSundayAsZero rewrites the day of week 7, and ranges that end on Sunday, which the library rejects.
func withSundayAsZero(text string) string {
	fields := strings.Fields(strings.ToUpper(text))
	if len(fields) != 5 {
		return text
	}
	days := strings.Split(fields[4], ",")
	for i, day := range days {
		switch first, last, _ := strings.Cut(day, "-"); {
		case day == "7":
			days[i] = "0"
		case last == "7" || (last == "SUN" && first != "SUN"):
			days[i] = first + "-6,0"
		}
	}
	fields[4] = strings.Join(days, ",")
	return strings.Join(fields, " ")
}

// next returns the first scheduled time after t, or zero if there is none within five years. It follows Vixie cron when
// the offset of the time zone changes. A schedule for all hours follows the real time. Any other schedule runs once for
// each local time: at the first occurrence of a repeated time, and at the end of the gap for a skipped time.
func (s schedule) next(t time.Time) time.Time {
	const allHours = 1<<24 - 1
	if s.spec.Hour&allHours == allHours {
		return s.nextElapsed(t)
	}

	s.spec.Location = time.UTC
	for wall := s.spec.Next(wallOf(t.In(s.zone))); !wall.IsZero(); wall = s.spec.Next(wall) {
		if at := s.firstAt(wall); at.After(t) {
			return at
		}
	}
	return time.Time{}
}

// nextElapsed searches each period with a fixed offset separately. The library would skip a day that does not begin at
// midnight.
func (s schedule) nextElapsed(t time.Time) time.Time {
	for from := t.In(s.zone); ; {
		s.spec.Location = time.FixedZone(from.Zone())
		next := s.spec.Next(t)
		end := schema.OffsetEnd(from)
		if next.IsZero() || end.IsZero() || next.Before(end) {
			return next
		}
		from = end
		t = end.Add(-time.Second)
	}
}

// wallOf returns the time in UTC whose clock shows the local time of t.
func wallOf(t time.Time) time.Time {
	_, offset := t.Zone()
	return t.UTC().Add(time.Duration(offset) * time.Second)
}

// firstAt returns the first instant at which the local clock shows at least wall.
func (s schedule) firstAt(wall time.Time) time.Time {
	for t := wall.Add(-24 * time.Hour).In(s.zone); ; {
		at := t.Add(max(0, wall.Sub(wallOf(t))))
		end := schema.OffsetEnd(t)
		if end.IsZero() || at.Before(end) {
			return at
		}
		t = end
	}
}

// Check validates the schedule of a new task, and returns a notice with its first run.
func Check(t objdef.Task, now time.Time) (notice string, _ error) {
	if t.After != nil {
		return "", nil
	}
	s, err := parseSchedule(t)
	if err != nil {
		return "", err
	}
	first := s.next(now)
	if first.IsZero() {
		return "", fault.Errorf(fault.InvalidArgument,
			"task %q would never run, because no date matches the schedule %q", t.Name, t.Schedule)
	}
	return fmt.Sprintf("task %q first runs at %s", t.Name, first.In(s.zone).Format("2006-01-02 15:04 MST")), nil
}

package chart

import (
	"fmt"
	"time"
)

// tick is a time on the horizontal axis.
type tick struct {
	column int
	label  string
	start  int // column where the label begins
}

// interval is the time between two ticks: months, days or a duration.
type interval struct {
	months, days int
	span         time.Duration
}

// length returns the interval's minimum duration.
func (i interval) length() time.Duration {
	const day = 24 * time.Hour
	return time.Duration(i.months)*28*day + time.Duration(i.days)*day + i.span
}

func (i interval) after(t time.Time) time.Time { return t.AddDate(0, i.months, i.days).Add(i.span) }

// intervals returns the conventional tick intervals, shortest first.
func intervals() (all []interval) {
	for _, s := range []time.Duration{1, 5, 15, 30, 60, 300, 900, 1800, 3600, 3 * 3600, 6 * 3600, 12 * 3600} {
		all = append(all, interval{span: s * time.Second})
	}
	for _, d := range []int{1, 2, 7, 14} {
		all = append(all, interval{days: d})
	}
	for _, m := range []int{1, 3, 6} {
		all = append(all, interval{months: m})
	}
	for _, y := range []int{1, 2, 5, 10, 20, 50, 100, 200, 500, 1000, 2000, 5000} {
		all = append(all, interval{months: 12 * y})
	}
	return all
}

const labelColumns = 8 // for the label of a tick and a space

// ticks returns the time axis ticks between from and to for a plot that is columns wide. They are at least the duration
// slot apart. column maps a time to its horizontal position.
func ticks(from, to time.Time, columns int, slot time.Duration, column func(time.Time) int) []tick {
	most := time.Duration(max(columns/labelColumns, 1))
	var step interval
	for _, step = range intervals() {
		if step.length()*most >= to.Sub(from) && step.length() >= slot {
			break
		}
	}

	var all []tick
	free := 0 // column from which on labels may begin
	for t := firstTick(from, step); !t.After(to); t = step.after(t) {
		at := column(t)
		label := tickLabel(t, step)
		start := max(at-len(label)/2, 0)
		if start < free || start+len(label) > columns+1 {
			continue
		}
		all = append(all, tick{at, label, start})
		free = start + len(label) + 1
	}
	return all
}

// firstTick returns the time of an axis' first tick: the first round date or time for the interval step, at or after
// from.
func firstTick(from time.Time, step interval) time.Time {
	year, month, day := from.Date()
	t := time.Date(year, month, day, 0, 0, 0, 0, from.Location())
	switch {
	case step.months >= 12:
		years := step.months / 12
		t = time.Date(year-year%years, 1, 1, 0, 0, 0, 0, from.Location())
	case step.months > 0:
		t = time.Date(year, month-(month-1)%time.Month(step.months), 1, 0, 0, 0, 0, from.Location())
	case step.span > 0:
		t = t.Add(from.Sub(t).Truncate(step.span))
	}
	if t.Before(from) {
		t = step.after(t)
	}
	return t
}

// tickLabel formats a tick. It shows the year instead of January, and the day instead of midnight.
func tickLabel(t time.Time, step interval) string {
	switch {
	case step.months >= 12 || (step.months > 0 && t.Month() == time.January):
		return fmt.Sprint(t.Year())
	case step.months > 0:
		return t.Format("Jan")
	case step.days > 0 || (t.Hour() == 0 && t.Minute() == 0 && t.Second() == 0):
		return t.Format("Jan 2")
	case step.span < time.Minute:
		return t.Format("15:04:05")
	}
	return t.Format("15:04")
}

// timeOf returns a point's time in the zone of its column.
func (d *data) timeOf(x int64) time.Time { return time.UnixMicro(x).In(d.zone) }

// ends returns the first and the last time of all series.
func ends(all []series) (first, last int64) {
	first = all[0].points[0].x
	last = first
	for _, s := range all {
		first = min(first, s.points[0].x)
		last = max(last, s.points[len(s.points)-1].x)
	}
	return first, last
}

// caption returns the name and range of the horizontal axis, because tick labels are abbreviated.
func (d *data) caption() string {
	first, last := ends(d.series)
	from := d.timeOf(first)
	to := d.timeOf(last)
	format := time.DateOnly
	if !isMidnight(from) || !isMidnight(to) {
		format = "2006-01-02 15:04"
	}
	return fmt.Sprintf("%s, %s to %s\n", d.axis, from.Format(format), to.Format(format))
}

func isMidnight(t time.Time) bool {
	return t.Hour() == 0 && t.Minute() == 0 && t.Second() == 0 && t.Nanosecond() == 0
}

// Package span reads and writes durations as flags and table options spell them: 20ms, 2h or 7d.
package span

import (
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/convert"
	"github.com/tarnlake/tarn/api/fault"
)

const day = 24 * time.Hour

const longest = 99_999 * day

var parseDuration = convert.Load.Parser(arrow.FixedWidthTypes.Duration_ns)

// Parse reads a positive duration with units, such as 1h30m, 7d or 12 hours. The syntax is that of an interval without
// months.
func Parse(text string) (time.Duration, error) {
	d, err := ParseOrZero(text)
	if err == nil && d == 0 {
		return 0, invalid(text)
	}
	return d, err
}

// ParseOrZero is like Parse, but also accepts a duration of zero, such as 0s.
func ParseOrZero(text string) (time.Duration, error) {
	v, err := parseDuration(text)
	d := time.Duration(v.Int())
	if err != nil || d < 0 || d > longest || lacksUnit(text) || strings.Contains(text, "-") {
		return 0, invalid(text)
	}
	return d, nil
}

// ParseTimeout is like ParseOrZero, but reads a number without a unit as milliseconds, as PostgreSQL's settings do.
func ParseTimeout(text string) (time.Duration, error) {
	if lacksUnit(text) {
		text += "ms"
	}
	return ParseOrZero(text)
}

// Age is a length of time that may have months and years, whose lengths vary.
type Age struct {
	Months int
	Rest   time.Duration
}

var parseInterval = convert.Load.Parser(arrow.FixedWidthTypes.MonthDayNanoInterval)

// ParseAge is like Parse, but also accepts months and years, as in 7y or 1 year 6 months.
func ParseAge(text string) (Age, error) {
	v, err := parseInterval(text)
	parts := v.Interval()
	clock := time.Duration(parts.Nanoseconds)
	days := float64(parts.Months)*366/12 + float64(parts.Days) + clock.Hours()/24
	if err != nil || days <= 0 || days > float64(math.MaxInt64/day) || strings.Contains(text, "-") {
		return Age{}, fault.Errorf(fault.InvalidArgument, "%q is not a duration", text).
			WithHint("use 12h, 90d, 6 months or 7y, at most 290 years")
	}
	return Age{int(parts.Months), time.Duration(parts.Days)*day + clock}, nil
}

// After returns the time that is so much later than start, by the calendar.
func (a Age) After(start time.Time) time.Time { return start.AddDate(0, a.Months, 0).Add(a.Rest) }

func lacksUnit(text string) bool {
	_, isNumber := convert.ScanNumeral(strings.TrimSpace(text))
	return isNumber
}

func invalid(text string) error {
	return fault.Errorf(fault.InvalidArgument, "%q is not a duration", text).
		WithHint("use 20ms, 5s, 2h or 7d, at most 99999d")
}

// Text formats a duration for Parse, in the largest whole unit from minutes to days, as in 90m or 7d. Zero becomes "".
func Text(d time.Duration) string {
	switch {
	case d == 0:
		return ""
	case d%day == 0:
		return fmt.Sprintf("%dd", d/day)
	case d%time.Hour == 0:
		return fmt.Sprintf("%dh", d/time.Hour)
	case d%time.Minute == 0:
		return fmt.Sprintf("%dm", d/time.Minute)
	}
	return d.String()
}

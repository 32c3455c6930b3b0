// Package span reads and writes durations as flags and table options spell them: 20ms, 2h or 7d.
package span

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/tarnlake/tarn/api/fault"
)

const day = 24 * time.Hour

var units = map[string]string{"second": "s", "minute": "m", "hour": "h", "day": "d"}

// Parse reads a positive duration in Go's syntax, in whole days, or with a word as its unit, as in "12 hours".
func Parse(text string) (time.Duration, error) {
	if number, word, ok := strings.Cut(text, " "); ok && units[strings.TrimSuffix(word, "s")] != "" {
		text = number + units[strings.TrimSuffix(word, "s")]
	}
	if days, ok := strings.CutSuffix(text, "d"); ok {
		if n, err := strconv.Atoi(days); err == nil && n > 0 && n < 100_000 {
			return time.Duration(n) * day, nil
		}
	}
	d, err := time.ParseDuration(text)
	if err != nil || d <= 0 {
		return 0, fault.Errorf(fault.InvalidArgument, "%q is not a duration", text).
			WithHint("use 20ms, 5s, 2h or 7d, at most 99999d")
	}
	return d, nil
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

package source

import (
	"math"
	"strconv"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
)

// parseInterval returns the length of an interval as DuckDB writes it, such as 2 days 03:04:05.5 or -30:00:00. A day has 24
// hours. ok is false for months and years, which have no fixed length, and for a fraction of the unit.
func parseInterval(text string, unit arrow.TimeUnit) (length int64, ok bool) {
	seconds := int64(0)
	words := strings.Fields(text)
	if len(words) > 1 && (words[1] == "day" || words[1] == "days") {
		days, err := strconv.ParseInt(words[0], 10, 32)
		if err != nil {
			return 0, false
		}
		seconds = days * 86400
		words = words[2:]
		if len(words) == 0 {
			words = []string{"00:00:00"}
		}
	}
	if len(words) != 1 {
		return 0, false
	}

	digits, negative := strings.CutPrefix(words[0], "-")
	whole, fraction, _ := strings.Cut(digits, ".")
	parts := strings.Split(whole, ":")
	if len(parts) != 3 || len(fraction) > 9 {
		return 0, false
	}
	clock := int64(0)
	for _, part := range parts {
		n, err := strconv.ParseUint(part, 10, 31)
		if err != nil {
			return 0, false
		}
		clock = clock*60 + int64(n)
	}
	n, err := strconv.ParseUint(fraction+strings.Repeat("0", 9-len(fraction)), 10, 31)
	if err != nil {
		return 0, false
	}
	nanos := int64(n)
	if negative {
		clock = -clock
		nanos = -nanos
	}

	seconds += clock
	const most = math.MaxInt64 / int64(1e9) // the longest interval
	if seconds >= most || seconds <= -most {
		return 0, false
	}
	return inUnit(seconds*1e9+nanos, 1, int64(unit.Multiplier()))
}

package schema

import (
	"math"

	"github.com/apache/arrow-go/v18/arrow"
)

// appendDate formats days since 1970 as YYYY-MM-DD. Its range exceeds that of time.Time: years after 9999 have more
// digits, and years before 0 have a minus sign.
func appendDate(dst []byte, days int64) []byte {
	// Eras of 400 years that begin in March, so that the leap day comes last.
	days += 719468
	era := floorDiv(days, 146097)
	dayOfEra := days - era*146097
	yearOfEra := (dayOfEra - dayOfEra/1460 + dayOfEra/36524 - dayOfEra/146096) / 365
	dayOfYear := dayOfEra - (365*yearOfEra + yearOfEra/4 - yearOfEra/100)
	shifted := (5*dayOfYear + 2) / 153
	day := dayOfYear - (153*shifted+2)/5 + 1
	month := shifted + 3
	year := era*400 + yearOfEra
	if month > 12 {
		month -= 12
		year++
	}
	if year < 0 {
		dst = append(dst, '-')
		year = -year
	}
	dst = appendDigits(dst, uint64(year), 4)
	return appendPair(appendPair(dst, '-', uint32(month)), '-', uint32(day))
}

// appendPair writes a separator and two digits.
func appendPair(dst []byte, separator byte, v uint32) []byte {
	return append(dst, separator, '0'+byte(v/10), '0'+byte(v%10))
}

// splitSeconds splits a time in units of 1/perSecond into whole seconds, rounded down, and a fraction. It divides by
// constants, because that is several times faster.
func splitSeconds(v, perSecond int64) (seconds, fraction int64) {
	switch perSecond {
	case 1e3:
		seconds = floorDiv(v, 1e3)
	case 1e6:
		seconds = floorDiv(v, 1e6)
	case 1e9:
		seconds = floorDiv(v, 1e9)
	default:
		seconds = floorDiv(v, perSecond)
	}
	return seconds, v - seconds*perSecond
}

// unitDigits is the number of fractional digits of each time unit.
var unitDigits = map[arrow.TimeUnit]int{
	arrow.Second:      0,
	arrow.Millisecond: 3,
	arrow.Microsecond: 6,
	arrow.Nanosecond:  9,
}

// appendClock formats a time of day, in units of 1/perSecond, as HH:MM:SS. A zero fraction is omitted.
func appendClock(dst []byte, v, perSecond int64, fracDigits int) []byte {
	if v < 0 {
		return appendClock(append(dst, '-'), -max(v, -math.MaxInt64), perSecond, fracDigits)
	}
	seconds, frac := splitSeconds(v, perSecond)
	dst = appendDigits(dst, uint64(seconds/3600), 2)
	dst = appendPair(appendPair(dst, ':', uint32(seconds/60%60)), ':', uint32(seconds%60))
	if frac != 0 {
		dst = appendDigits(append(dst, '.'), uint64(frac), fracDigits)
	}
	return dst
}

// appendStamp formats a timestamp. A timestamp with a time zone is written in UTC with a Z, because local time would
// need a time zone database, which differs between hosts.
func appendStamp(dst []byte, v, perSecond int64, fracDigits int, zoned bool) []byte {
	seconds, _ := splitSeconds(v, perSecond)
	days := floorDiv(seconds, 86400)
	dst = append(appendDate(dst, days), ' ')
	dst = appendClock(dst, v-days*86400*perSecond, perSecond, fracDigits)
	if zoned {
		dst = append(dst, 'Z')
	}
	return dst
}

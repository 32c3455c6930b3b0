package pgfunc

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"
)

var timePatterns = strings.Fields(`
	FM TM TH FX A.D. A.M. AD AM B.C. BC CC Day DDD DD Dy D FF1 FF2 FF3 FF4 FF5 FF6 HH24 HH12 HH IDDD ID IW IYYY IYY IY I
	J MI MM Month Mon MS OF P.M. PM Q RM SSSSS SSSS SS TZH TZM TZ US WW W Y,YYY YYYY YYY YY Y`)

// parseTimeTemplate attaches the modifiers to their patterns. Names are in English, so TM only drops their padding.
var parseTimeTemplate = cached(maxTemplateBytes, func(template string) (items []templateItem, _ error) {
	var before templateItem
	for _, item := range splitTemplate(template, timePatterns) {
		isModifier := item.pattern == "FM" || item.pattern == "TM" || item.pattern == "TH"
		followsPattern := len(items) > 0 && before.pattern != "" && items[len(items)-1] == before
		switch {
		case item.pattern == "TH" && followsPattern:
			items[len(items)-1].ordinal = item.text
		case item.pattern == "TH" && strings.Contains(strings.ToUpper(template), "THH"):
			return nil, unsupported(`the template %q is ambiguous; write "T" in double quotes`, template)
		case item.pattern == "TH":
			items = append(items, templateItem{text: item.text[:1]}, templateItem{text: item.text[1:]})
		case !isModifier:
			isName := item.pattern == "MONTH" || item.pattern == "DAY"
			item.fillMode = before.pattern == "FM" || (before.pattern == "TM" && isName)
			items = append(items, item)
		}
		before = item
	}
	return items, nil
})

// timeFields are the parts of a timestamp or an interval.
type timeFields struct {
	year, month, day int
	micros           int64 // since midnight

	isInterval bool
	hasZone    bool
	time       time.Time
}

// fieldsOf divides a value. ok is false for infinity.
func fieldsOf(zone *time.Location, v any) (_ timeFields, ok bool) {
	switch v := v.(type) {
	case Date:
		start := fromLocal(time.Unix(int64(v)*secondsPerDay, 0), zone)
		return calendarFields(start, true), v != math.MaxInt32 && v != -math.MaxInt32
	case Timestamp:
		return calendarFields(time.UnixMicro(int64(v)).UTC(), false), !isInfinite(v)
	case TimestampTZ:
		return calendarFields(time.UnixMicro(int64(v)).In(zone), true), !isInfinite(v)
	case Time:
		return timeFields{micros: int64(v), isInterval: true}, true
	case Interval:
		months := int(v.Months)
		return timeFields{
			year:       months / 12,
			month:      months % 12,
			day:        int(v.Days),
			micros:     v.Micros,
			isInterval: true,
		}, true
	}
	return timeFields{}, false
}

func calendarFields(t time.Time, hasZone bool) timeFields {
	seconds := t.Hour()*3600 + t.Minute()*60 + t.Second()
	return timeFields{
		year: yearOfEra(t.Year()), month: int(t.Month()), day: t.Day(),
		micros:  int64(seconds)*microsPerSecond + int64(t.Nanosecond()/1000),
		hasZone: hasZone, time: t,
	}
}

// yearOfEra returns 1 for the year 0, which is 1 BC.
func yearOfEra(year int) int { return max(year, 1-year) }

func formatTime(zone *time.Location, v any, template string) (*string, error) {
	f, isFinite := fieldsOf(zone, v)
	if !isFinite || template == "" {
		return nil, nil
	}
	items, err := parseTimeTemplate(template)
	if err != nil {
		return nil, err
	}

	var b strings.Builder
	for _, item := range items {
		text, ok := f.format(item)
		if !ok {
			return nil, unsupported("to_char does not support the pattern %s for %s", item.text, textOf(zone, v))
		}
		b.WriteString(text)
	}
	return new(b.String()), nil
}

func (f timeFields) format(item templateItem) (_ string, ok bool) {
	if item.pattern == "" {
		return item.text, true
	}
	if word, width, isWord := f.word(item.pattern); isWord {
		if item.fillMode {
			width = 0
		}
		return fmt.Sprintf("%-*s", width, inCaseOf(item.text, word)), true
	}

	text, ok := f.digits(item)
	if item.ordinal != "" {
		text += inCaseOf(item.ordinal, ordinalSuffix(text))
	}
	return text, ok
}

// fractionDigits has the patterns for fractions of a second.
var fractionDigits = map[string]int{"MS": 3, "US": 6, "FF1": 1, "FF2": 2, "FF3": 3, "FF4": 4, "FF5": 5, "FF6": 6}

func (f timeFields) digits(item templateItem) (_ string, ok bool) {
	if width := fractionDigits[item.pattern]; width > 0 {
		return fmt.Sprintf("%0*d", width, f.micros%microsPerSecond/int64(math.Pow10(6-width))), true
	}
	if item.pattern == "OF" {
		return strings.TrimSuffix(f.time.Format("-07:00"), ":00"), !f.isInterval && !item.fillMode
	}

	n, width := f.number(item.pattern)
	switch {
	case width == 0:
		return "", false
	case item.fillMode:
		return strconv.Itoa(n), true
	case item.pattern == "DD": // only here the sign counts as a digit
		return fmt.Sprintf("%02d", n), true
	}
	return fmt.Sprintf("%.*d", width, n), true
}

// number returns the value of a numeric pattern, and its least number of digits, or 0 for other patterns.
func (f timeFields) number(pattern string) (n, width int) {
	seconds := int(f.micros / microsPerSecond)
	switch pattern {
	case "YYYY", "YYY", "YY", "Y":
		return lastDigits(f.year, pattern)
	case "MM":
		return f.month, 2
	case "DD":
		return f.day, 2
	case "HH24":
		return seconds / 3600, 2
	case "HH", "HH12":
		if hour := seconds / 3600 % 12; hour != 0 {
			return hour, 2
		}
		return 12, 2
	case "MI":
		return seconds / 60 % 60, 2
	case "SS":
		return seconds % 60, 2
	case "SSSS", "SSSSS":
		return seconds, 1
	}
	if f.isInterval {
		return 0, 0
	}
	return calendarNumber(f.time, pattern)
}

// lastDigits shortens a year to the length of its pattern, unless that is 4.
func lastDigits(year int, pattern string) (n, width int) {
	if len(pattern) < 4 {
		year %= int(math.Pow10(len(pattern)))
	}
	return year, len(pattern)
}

const julianDayOf1970 = 2_440_588

func isoWeekday(t time.Time) int { return (int(t.Weekday())+6)%7 + 1 }

func calendarNumber(t time.Time, pattern string) (n, width int) {
	switch isoYear, isoWeek := t.ISOWeek(); pattern {
	case "IYYY", "IYY", "IY", "I":
		return lastDigits(yearOfEra(isoYear), pattern)
	case "IW":
		return isoWeek, 2
	case "ID":
		return isoWeekday(t), 1
	case "IDDD":
		return (isoWeek-1)*7 + isoWeekday(t), 3
	case "D":
		return int(t.Weekday()) + 1, 1
	case "DDD":
		return t.YearDay(), 3
	case "W":
		return (t.Day() + 6) / 7, 1
	case "WW":
		return (t.YearDay() + 6) / 7, 2
	case "Q":
		return (int(t.Month()) + 2) / 3, 1
	case "J":
		return int(midnight(t.Date()).Unix()/secondsPerDay) + julianDayOf1970, 1
	case "CC":
		if t.Year() <= 0 {
			return t.Year()/100 - 1, 2
		}
		return (t.Year() + 99) / 100, 2
	}
	return 0, 0
}

var romanMonths = strings.Fields("I II III IV V VI VII VIII IX X XI XII")

// word returns the text of a pattern that is not a number, and the width to which it is padded.
func (f timeFields) word(pattern string) (text string, width int, ok bool) {
	switch pattern {
	case "FX":
		return "", 0, true
	case "AM", "PM", "A.M.", "P.M.":
		if f.micros%microsPerDay >= microsPerDay/2 {
			return "P" + pattern[1:], 0, true
		}
		return "A" + pattern[1:], 0, true
	case "AD", "BC":
		text = strings.ReplaceAll(f.era(), ".", "")
	case "A.D.", "B.C.":
		text = f.era()
	case "MONTH":
		return f.time.Format("January"), len("September"), !f.isInterval
	case "MON":
		text = f.time.Format("Jan")
	case "RM":
		return romanMonths[f.time.Month()-1], len("VIII"), !f.isInterval
	case "DAY":
		return f.time.Format("Monday"), len("Wednesday"), !f.isInterval
	case "DY":
		text = f.time.Format("Mon")
	case "TZH":
		text = f.time.Format("-07")
	case "TZM":
		text = f.time.Format("-0700")[3:]
	case "TZ":
		if !f.hasZone {
			return "", 0, !f.isInterval
		}
		text, _ = f.time.Zone()
		if offset, isFixed := strings.CutPrefix(text, "GMT"); isFixed && offset != "" {
			text = strings.TrimSuffix(offset, ":00")
		}
	}
	return text, 0, text != "" && !f.isInterval
}

func (f timeFields) era() string {
	if f.time.Year() <= 0 {
		return "B.C."
	}
	return "A.D."
}

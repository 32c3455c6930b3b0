package pgfunc

import (
	"cmp"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"
)

func toDate(text, template string) (Date, error) {
	p, err := parseTime(text, template)
	if err != nil {
		return 0, err
	}
	return Date(midnight(p.local.Date()).Unix() / secondsPerDay), nil
}

func toTimestamp(zone *time.Location, text, template string) (TimestampTZ, error) {
	p, err := parseTime(text, template)
	if err != nil {
		return 0, err
	}
	if p.zoneSign == 0 {
		return TimestampTZ(fromLocal(p.local, zone).UnixMicro()), nil
	}
	offset := time.Duration(p.zoneSign*(p.fields["TZH"]*60+p.fields["TZM"])) * time.Minute
	return TimestampTZ(p.local.Add(-offset).UnixMicro()), nil
}

// timeParser reads a text by a template. It is as lenient as PostgreSQL: separators need not match, and the text may
// end early.
type timeParser struct {
	text, rest string
	surplus    int // the spaces that were skipped since the last field, minus the separators that were missing

	fields   map[string]int // by their main pattern
	has12    bool           // the clock has 12 hours
	zoneSign int            // 0: the text has no offset
	local    time.Time      // the result, as if it were in UTC
}

// inputField describes a numeric pattern.
type inputField struct {
	name   string // in timeParser.fields
	digits int    // if another number follows directly
	limit  int
}

var inputFields = map[string]inputField{
	"YYYY": {"YYYY", 4, maxYear}, "YY": {"YYYY", 2, maxYear}, "IYYY": {"IYYY", 4, maxYear},
	"MM": {"MM", 2, 12}, "DD": {"DD", 2, 31}, "DDD": {"DDD", 3, 366}, "IW": {"IW", 2, 53}, "ID": {"ID", 1, 7},
	"HH24": {"HH", 2, 23}, "HH12": {"HH", 2, 12}, "HH": {"HH", 2, 12}, "MI": {"MI", 2, 59}, "SS": {"SS", 2, 59},
	"MS": {"MS", 3, 999}, "US": {"US", 6, 999_999}, "FF6": {"US", 6, 999_999},
	"TZH": {"TZH", 2, 15}, "TZM": {"TZM", 2, 59}, "Q": {"Q", 1, 4},
}

// inputWords has the field and the choices of each pattern that is not a number.
var inputWords = map[string]struct{ name, choices string }{
	"MONTH": {"MM", "january february march april may june july august september october november december"},
	"MON":   {"MM", "jan feb mar apr may jun jul aug sep oct nov dec"},
	"DAY":   {"ID", "monday tuesday wednesday thursday friday saturday sunday"},
	"DY":    {"ID", "mon tue wed thu fri sat sun"},
	"AM":    {"AM", "am pm"},
	"PM":    {"AM", "am pm"},
	"A.M.":  {"AM", "a.m. p.m."},
	"P.M.":  {"AM", "a.m. p.m."},
}

func parseTime(text, template string) (*timeParser, error) {
	items, err := parseTimeTemplate(template)
	if err != nil {
		return nil, err
	}

	p := &timeParser{text: text, rest: text, fields: map[string]int{}}
	p.skipSpaces()
	for i, item := range items {
		if p.rest == "" {
			break
		}
		if item.pattern == "" {
			p.skipLiteral(item)
			continue
		}

		p.skipSpaces()
		if err := p.readField(item, i+1 < len(items) && startsWithDigit(items[i+1])); err != nil {
			return nil, err
		}
		p.surplus = 0
		p.skipSpaces()
	}
	return p, p.combine()
}

func startsWithDigit(item templateItem) bool {
	return isDigit(item.text[0]) || (inputFields[item.pattern].digits > 0 && item.pattern != "TZH")
}

func (p *timeParser) skipSpaces() {
	rest := strings.TrimLeft(p.rest, whitespace)
	p.surplus += len(p.rest) - len(rest)
	p.rest = rest
}

func (p *timeParser) skipLiteral(item templateItem) {
	const separators = whitespace + "!\"#$%&'()*+,-./:;<=>?@[\\]^_`{|}~"
	isSeparator := !item.isQuoted && strings.Contains(separators, item.text)
	isMissing := isSeparator && !strings.Contains(separators, p.rest[:1])
	if isMissing || (!isSeparator && p.surplus > 0) {
		p.surplus--
		return
	}
	p.rest = skipCharacter(p.rest)
}

func (p *timeParser) readField(item templateItem, isBeforeDigit bool) error {
	if words, isWord := inputWords[item.pattern]; isWord {
		for i, word := range strings.Fields(words.choices) {
			if len(p.rest) >= len(word) && strings.EqualFold(p.rest[:len(word)], word) {
				p.rest = p.rest[len(word):]
				return p.set(words.name, i+1)
			}
		}
		return p.invalid(item)
	}

	switch item.pattern {
	case "TZH":
		p.readZoneSign()
	case "TZM":
		p.zoneSign = cmp.Or(p.zoneSign, 1)
	case "HH", "HH12":
		p.has12 = true
	}
	return p.readNumber(item, isBeforeDigit && !item.fillMode && item.ordinal == "")
}

func (p *timeParser) readZoneSign() {
	if strings.IndexAny(p.rest, "+-") == 0 {
		p.rest = p.rest[1:]
		p.surplus = 1
	}
	p.zoneSign = 1
	if p.surplus > 0 && strings.HasSuffix(strings.TrimSuffix(p.text, p.rest), "-") { // also if it was a separator
		p.zoneSign = -1
	}
}

func (p *timeParser) readNumber(item templateItem, hasFixedWidth bool) error {
	field, ok := inputFields[item.pattern]
	if !ok {
		return unsupported("to_date and to_timestamp do not support the pattern %s", item.text)
	}
	length := len(p.rest) - len(strings.TrimLeft(p.rest, "0123456789"))
	if hasFixedWidth {
		length = min(length, field.digits)
	}
	n, err := strconv.Atoi(p.rest[:length])
	if err != nil || (hasFixedWidth && length < field.digits) {
		return p.invalid(item)
	}
	if n > field.limit {
		return p.outOfRange()
	}
	p.rest = p.rest[offsetOf(p.rest, int64(length+len(item.ordinal))):]

	switch {
	case fractionDigits[item.pattern] > length:
		n *= int(math.Pow10(field.digits - length))
	case item.pattern == "YY" && length < 4:
		n = yearNear2020(n)
	}
	return p.set(field.name, n)
}

func yearNear2020(lastDigits int) int {
	switch {
	case 70 <= lastDigits && lastDigits < 100:
		return 1900 + lastDigits
	case lastDigits < 520:
		return 2000 + lastDigits
	}
	return 1000 + lastDigits
}

func (p *timeParser) set(field string, n int) error {
	if old := p.fields[field]; old != 0 && old != n {
		return fmt.Errorf("conflicting values for the field %s in %.40q", field, p.text)
	}
	p.fields[field] = n
	return nil
}

// combine sets p.local.
func (p *timeParser) combine() error {
	date, err := p.date()
	if err != nil {
		return err
	}

	f := p.fields
	hour := f["HH"]
	if p.has12 || f["AM"] != 0 {
		if hour < 1 || hour > 12 {
			return fmt.Errorf("hour %d is invalid for the 12-hour clock; use HH24", hour)
		}
		hour = hour%12 + 12*max(f["AM"]-1, 0)
	}
	fraction := f["MS"]*1000 + f["US"]
	if fraction >= microsPerSecond {
		return p.outOfRange()
	}
	p.local = time.Date(date.Year(), date.Month(), date.Day(), hour, f["MI"], f["SS"], fraction*1000, time.UTC)
	return nil
}

func (p *timeParser) date() (time.Time, error) {
	f := p.fields
	year := cmp.Or(f["YYYY"], f["IYYY"])
	month := time.Month(cmp.Or(f["MM"], 1))
	hasMonthOrDay := f["MM"]+f["DD"] > 0
	mixesWeeks := f["IYYY"]+f["IW"] > 0 && (hasMonthOrDay || f["YYYY"]+f["DDD"] > 0)
	switch {
	case mixesWeeks || (hasMonthOrDay && f["DDD"] > 0):
		return time.Time{}, fmt.Errorf("invalid combination of date conventions for %.40q", p.text)
	case f["IW"] > 0:
		firstMonday := 5 - isoWeekday(midnight(year, time.January, 4))
		return midnight(year, time.January, firstMonday+7*(f["IW"]-1)+max(f["ID"]-1, 0)), nil
	}

	date := midnight(year, month, cmp.Or(f["DD"], f["DDD"], 1))
	if f["DD"] > daysIn(year, month) || date.Year() != year {
		return time.Time{}, p.outOfRange()
	}
	return date, nil
}

func (p *timeParser) invalid(item templateItem) error {
	return fmt.Errorf("invalid value %.10q for %q in %.40q", p.rest, item.text, p.text)
}

func (p *timeParser) outOfRange() error {
	return fmt.Errorf("date/time field value out of range: %.40q", p.text)
}

package source

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/tarnlake/tarn/api/convert"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/schema"
)

// People and spreadsheets spell values in many ways. A notation rewrites them in the canonical spelling, which package
// convert then parses:
//
//	(1.234,50)             → -1234.50
//	12/31/2024 8:06 PM     → 2024-12-31 20:06

// notation is what is known about the spellings of a column. The zero value reads those that need no such knowledge.
type notation struct {
	decimal       byte // the decimal separator; 0: unknown
	isPointUnsure bool // with an unknown separator, 1.500 may be a thousand
	hasCells      bool // the numbers of a workbook are canonical, and show nothing about those in its texts
	textDecimal   byte // with hasCells, the decimal separator that the texts show; 0: none
	order         dateOrder
	layout        string // Options.DateFormat, for package time
	zone          string // Options.Timezone
}

// dateOrder says whether 01/02/2024 begins with its day or its month. It is 0 if that is unknown.
type dateOrder byte

const (
	dayFirst dateOrder = iota + 1
	monthFirst
)

// The reasons why a notation cannot decide a value. Each has an option; see optionFor.
var (
	errSeparator = errors.New("its decimal separator is uncertain")
	errDateOrder = errors.New("its day and month may be swapped")
	errShortYear = errors.New("its year has only two digits")
)

// optionFor returns the option that decides a value which was refused for a reason, or "".
func optionFor(reason string) string {
	switch {
	case strings.HasSuffix(reason, errSeparator.Error()):
		return "--decimal-separator '.' or --decimal-separator ','"
	case strings.HasSuffix(reason, errDateOrder.Error()):
		return "--date-format '%d/%m/%Y' if the day is first, or --date-format '%m/%d/%Y'"
	case strings.HasSuffix(reason, errShortYear.Error()):
		return "give the whole format, as in --date-format '%d.%m.%y' or --date-format '%m/%d/%y %H:%M'"
	case strings.Contains(reason, "it needs an offset"):
		return "--timezone UTC, or the zone of these times, such as Europe/Berlin"
	}
	return ""
}

// strftimeFields translates the fields of strftime to a layout of package time.
var strftimeFields = strings.NewReplacer(
	"%Y", "2006", "%y", "06", "%m", "1", "%d", "2", "%b", "Jan", "%B", "January", "%a", "Mon", "%A", "Monday",
	"%H", "15", "%I", "3", "%M", "4", "%S", "5", "%f", "999999999", "%p", "PM", "%z", "Z0700",
)

// notation returns the notation that the options prescribe.
func (o Options) notation() (notation, error) {
	n := notation{decimal: o.DecimalSeparator, layout: strftimeFields.Replace(o.DateFormat), zone: o.Timezone}
	day := strings.Index(o.DateFormat, "%d")
	month := strings.Index(o.DateFormat, "%m")
	hasDate := day >= 0 && (month >= 0 || strings.Contains(n.layout, "Jan")) && strings.Contains(n.layout, "06")
	hasUnknown := strings.Contains(n.layout, "%") || strings.ContainsAny(o.DateFormat, digitSet)
	if o.DateFormat != "" && (!hasDate || hasUnknown) {
		return n, fault.Errorf(fault.InvalidArgument, "the date format %q is invalid", o.DateFormat).
			WithHint("%s", "it needs %d, %m (or %b, %B) and %Y (or %y), and may have %H %I %M %S %f %p %z %a %A")
	}
	year := max(strings.Index(o.DateFormat, "%Y"), strings.Index(o.DateFormat, "%y"))
	switch {
	case month < 0, year < day && year < month: // 2024-03-05 shows nothing about 05.03.2024
	case day < month:
		n.order = dayFirst
	default:
		n.order = monthFirst
	}

	if n.zone != "" {
		if _, err := schema.LoadZone(n.zone); err != nil || !convert.IsZoneName(n.zone) {
			return n, fault.Errorf(fault.InvalidArgument, "unknown time zone %q", n.zone).
				WithHint("give a name such as UTC or Europe/Berlin")
		}
	}
	return n, nil
}

const digitSet = "0123456789"

// respell returns the canonical spelling of a value of unknown type. Other text only loses its surrounding spaces.
func (n notation) respell(text string) (string, error) {
	text = strings.TrimSpace(text)
	if canonical, err := n.respellTime(text); err != nil || canonical != text {
		return canonical, err
	}
	return n.respellNumber(text)
}

// respellNumber returns text itself if it is not a number in any notation.
func (n notation) respellNumber(text string) (string, error) {
	if n.hasCells {
		return n.respellCell(text)
	}
	if n.decimal == ',' {
		if number, ok := numberWith(text, ','); ok {
			return number, nil
		}
	}
	withPoint, fitsPoint := numberWith(text, '.')
	withComma, fitsComma := numberWith(text, ',')
	hasTwoMeanings := fitsPoint && fitsComma && withPoint != withComma
	switch {
	case !fitsPoint && !fitsComma:
		return text, nil
	case !fitsPoint, n.decimal == ',':
		return "", errSeparator
	case hasTwoMeanings && n.decimal == 0 && (n.isPointUnsure || strings.Contains(text, ",")):
		return "", errSeparator
	}
	return withPoint, nil
}

// respellCell is respellNumber for a workbook, in which 1.125 may be a number or a text. 1.500 is always a text.
func (n notation) respellCell(text string) (string, error) {
	withPoint, fitsPoint := numberWith(text, '.')
	withComma, fitsComma := numberWith(text, ',')
	mayBeNumber := withPoint == text && !strings.HasSuffix(text, "0")
	decimal := cmp.Or(n.decimal, n.textDecimal)
	switch {
	case !fitsPoint && !fitsComma:
		return text, nil
	case !fitsPoint:
		return withComma, nil
	case !fitsComma, withPoint == withComma, decimal == '.', n.decimal == 0 && mayBeNumber:
		return withPoint, nil
	case decimal == ',' && !mayBeNumber:
		return withComma, nil
	}
	return "", errSeparator
}

// minPhoneDigits is the number of digits from which an integer with a plus sign is a telephone number.
const minPhoneDigits = 7

// numberWith returns the canonical spelling of a number with this decimal separator, and whether the text is one.
func numberWith(text string, decimal byte) (string, bool) {
	sign, text := cutSpelledSign(text)
	exponent := ""
	if at := strings.IndexAny(text, "eE"); at >= 0 {
		exponent = text[at:]
		text = text[:at]
	}
	whole, fraction, hasFraction := strings.Cut(text, string(decimal))
	whole = ungrouped(whole)
	if sign == "+" && !hasFraction && len(whole) >= minPhoneDigits {
		return "", false
	}

	number := strings.TrimPrefix(sign, "+") + whole
	if hasFraction {
		number += "." + fraction
	}
	number += exponent
	_, isNumeral := convert.ScanNumeral(number)
	return number, isNumeral && whole != "" && hasFraction == (fraction != "") && !convert.IsCode(number)
}

// cutSpelledSign removes the sign of a number, which accountants also write behind it or as brackets.
func cutSpelledSign(text string) (sign, unsigned string) {
	for _, minus := range [...][2]string{{"-", ""}, {"−", ""}, {"(", ")"}, {"", "-"}} {
		if rest, ok := strings.CutPrefix(text, minus[0]); ok && strings.HasSuffix(rest, minus[1]) {
			return "-", strings.TrimSuffix(rest, minus[1])
		}
	}
	if rest, ok := strings.CutPrefix(text, "+"); ok {
		return "+", rest
	}
	return "", text
}

// ungrouped returns the digits of 1234567, 1,234,567, 1 234 567 or India's 12,34,567. It returns "" for other text.
func ungrouped(whole string) string {
	rest := strings.TrimLeft(whole, digitSet)
	leading := len(whole) - len(rest)
	if rest == "" {
		return whole
	}
	for _, separator := range [...]string{",", ".", " ", "'", "’", "\u00a0", "\u202f", "\u2009"} {
		if !strings.HasPrefix(rest, separator) || leading == 0 || leading > 3 || whole[0] == '0' {
			continue
		}
		groups := strings.Split(whole, separator)
		for i, group := range groups[1:] {
			isLakh := len(group) == 2 && separator == "," && leading < 3 && i < len(groups)-2
			if (len(group) != 3 && !isLakh) || strings.Trim(group, digitSet) != "" {
				return ""
			}
		}
		return strings.Join(groups, "")
	}
	return ""
}

var (
	spelledDate = regexp.MustCompile(`^(?:(?:Mon|Tue|Wed|Thu|Fri|Sat|Sun)[a-z]*,? )?` +
		`(\w{1,9})(\. |[-/. ])(\w{1,9})([.,] |[-/. ])(\d{1,4})(?:(?:T|,? +)(.+))?$`)
	spelledClock = regexp.MustCompile(`^(\d\d?)(:\d\d(?::\d\d(?:[.,]\d+)?)?)(?:\pZ?([AaPp])[Mm])?(.*)$`)
)

// respellTime returns text itself if it is not a date or timestamp in any notation.
func (n notation) respellTime(text string) (string, error) {
	if canonical, ok := n.byLayout(text); ok {
		return canonical, nil
	}
	const shortest = len("1/2/24")
	const longest = 64
	if len(text) < shortest || len(text) > longest || !strings.ContainsAny(text, digitSet) {
		return text, nil
	}
	m := spelledDate.FindStringSubmatch(text)
	if m == nil {
		return text, nil
	}

	date, err := n.dateOf(m[1], m[3], m[5], m[2], m[4])
	clock := respellClock(m[6])
	switch {
	case (date == "" && err == nil) || (m[6] != "" && clock == ""):
		return text, nil
	case m[6] == "":
		return date, err
	}
	return date + " " + clock, err
}

// byLayout reads a text by Options.DateFormat.
func (n notation) byLayout(text string) (canonical string, ok bool) {
	if n.layout == "" {
		return "", false
	}
	t, err := time.Parse(n.layout, text)
	switch {
	case strings.Contains(n.layout, "Z07"):
		return t.Format(time.RFC3339Nano), err == nil
	case strings.Contains(n.layout, "4"): // minutes
		return t.Format("2006-01-02 15:04:05.999999999"), err == nil
	case t.Hour() > 0:
		return t.Format(time.DateTime), err == nil
	}
	return t.Format(time.DateOnly), err == nil
}

// dateOf arranges the three fields of a date, between which are two separators. It returns "" if they are no date.
func (n notation) dateOf(a, b, c, separator, second string) (string, error) {
	first, isFirstName := dateField(a)
	middle, isMiddleName := dateField(b)
	last, _ := dateField(c)
	hasName := isFirstName || isMiddleName
	if (isFirstName && isMiddleName) || (!hasName && (separator != second || separator == " ")) {
		return "", nil
	}

	if len(a) == 4 && !isFirstName {
		isUsualYear := (1800 <= first && first < 2200) || first == 9999 // others are rather codes
		isVersion := separator == "." && len(b)+len(c) < 4
		if !isUsualYear || isVersion {
			return "", nil
		}
		return isoDate(first, middle, last), nil
	}

	hasShortYear := len(c) == 2
	if hasShortYear && n.order != 0 && n.layout != "" && !strings.Contains(n.layout, "2006") { // the format has %y
		year, _ := time.Parse("06", c)
		last = year.Year()
		hasShortYear = false
	}

	var byDay, byMonth string
	if !isFirstName && (isMiddleName || n.order != monthFirst) {
		byDay = isoDate(last, middle, first)
	}
	if !isMiddleName && (isFirstName || n.order != dayFirst) {
		byMonth = isoDate(last, first, middle)
	}
	switch {
	case byDay == "" && byMonth == "":
		return "", nil
	case hasShortYear && (hasName || separator == "/" || len(a)+len(b) == 4):
		return "", errShortYear
	case last < 1000:
		return "", nil
	case byDay != "" && byMonth != "" && byDay != byMonth:
		return "", errDateOrder
	}
	return max(byDay, byMonth), nil
}

// dateField returns the value of a number, or of the English name of a month. That of other text is 0.
func dateField(text string) (value int, isName bool) {
	if isDigit(text[0]) {
		if text[0] != '0' || len(text) <= 2 {
			value, _ = strconv.Atoi(text)
		}
		return value, false
	}
	for month := time.January; month <= time.December; month++ {
		name := month.String()
		if strings.EqualFold(text, name) || strings.EqualFold(text, name[:3]) {
			return int(month), true
		}
	}
	return 0, true
}

// isoDate returns "" for a date that does not exist.
func isoDate(year, month, day int) string {
	t := time.Date(year, time.Month(month), day, 0, 0, 0, 0, time.UTC)
	if t.Day() != day || int(t.Month()) != month {
		return ""
	}
	return t.Format(time.DateOnly)
}

// respellClock returns the canonical spelling of a time of day with an optional zone, or "" for other text.
func respellClock(text string) string {
	m := spelledClock.FindStringSubmatch(text)
	if m == nil {
		return ""
	}
	hour, _ := strconv.Atoi(m[1])
	switch {
	case m[3] == "":
	case hour > 12:
		return ""
	case unicode.ToUpper(rune(m[3][0])) == 'P':
		hour = hour%12 + 12
	default:
		hour %= 12
	}

	zone := m[4]
	if zone == " UTC" || zone == " GMT" {
		zone = "Z"
	}
	return fmt.Sprintf("%02d%s%s", hour, strings.Replace(m[2], ",", ".", 1), zone)
}

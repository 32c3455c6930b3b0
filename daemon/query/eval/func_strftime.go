package eval

import (
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/tarnlake/tarn/api/convert"
	"github.com/tarnlake/tarn/api/expr"
)

// timeField is a specifier of strftime, or literal text.
type timeField struct {
	seconds int64 // the field is constant during a local period of this length
	append  func(dst []byte, t time.Time) []byte
}

var timeFields = map[string]timeField{
	"%Y":  {secondsPerDay, appendYear},
	"%y":  numberField(secondsPerDay, "%02d", func(t time.Time) int { return max(t.Year(), -t.Year()) % 100 }),
	"%V":  numberField(secondsPerDay, "%02d", func(t time.Time) int { _, week := t.ISOWeek(); return week }),
	"%w":  numberField(secondsPerDay, "%d", func(t time.Time) int { return int(t.Weekday()) }),
	"%u":  numberField(secondsPerDay, "%d", func(t time.Time) int { return int(t.Weekday()+6)%7 + 1 }),
	"%m":  layoutField(secondsPerDay, "01"),
	"%-m": layoutField(secondsPerDay, "1"),
	"%b":  layoutField(secondsPerDay, "Jan"),
	"%B":  layoutField(secondsPerDay, "January"),
	"%d":  layoutField(secondsPerDay, "02"),
	"%-d": layoutField(secondsPerDay, "2"),
	"%j":  layoutField(secondsPerDay, "002"),
	"%a":  layoutField(secondsPerDay, "Mon"),
	"%A":  layoutField(secondsPerDay, "Monday"),
	"%H":  layoutField(3600, "15"),
	"%-H": numberField(3600, "%d", time.Time.Hour),
	"%I":  layoutField(3600, "03"),
	"%-I": layoutField(3600, "3"),
	"%p":  layoutField(3600, "PM"),
	"%M":  layoutField(60, "04"),
	"%S":  layoutField(1, "05"),
	"%%":  literalField("%"),
}

// eraFields replaces some timeFields in pg_strftime.
var eraFields = map[string]timeField{
	"%Y": numberField(secondsPerDay, "%04d", yearOfEra),
	"%y": numberField(secondsPerDay, "%02d", func(t time.Time) int { return yearOfEra(t) % 100 }),
}

func layoutField(seconds int64, layout string) timeField {
	return timeField{seconds, func(dst []byte, t time.Time) []byte { return t.AppendFormat(dst, layout) }}
}

func numberField(seconds int64, format string, number func(time.Time) int) timeField {
	return timeField{seconds, func(dst []byte, t time.Time) []byte { return fmt.Appendf(dst, format, number(t)) }}
}

func literalField(text string) timeField {
	return timeField{secondsPerDay, func(dst []byte, _ time.Time) []byte { return append(dst, text...) }}
}

func appendYear(dst []byte, t time.Time) []byte {
	if t.Year() < 0 {
		return fmt.Append(dst, t.Year())
	}
	return t.AppendFormat(dst, "2006")
}

var timeFormatParts = regexp.MustCompile(`(?s)%-?.?|[^%]+`)

// timeFormat is a compiled format of strftime.
type timeFormat struct {
	fields  []timeField
	seconds int64 // the shortest period of the fields
}

func parseTimeFormat(text string, isPostgres bool) (f timeFormat, ok bool) {
	f.seconds = secondsPerDay
	for _, part := range timeFormatParts.FindAllString(text, -1) {
		field, known := timeFields[part]
		switch {
		case !strings.HasPrefix(part, "%"):
			field = literalField(part)
		case !known:
			return f, false
		case isPostgres && eraFields[part].append != nil:
			field = eraFields[part]
		}
		f.fields = append(f.fields, field)
		f.seconds = min(f.seconds, field.seconds)
	}
	return f, text != ""
}

// apply formats the values of x, once for each run with the same period.
func (f timeFormat) apply(x *Vec, zone *time.Location) []string {
	out := make([]string, len(x.Ints))
	periods := periodsOf(x, f.seconds, zone)
	var text []byte
	for i, period := range periods {
		switch {
		case isInfinite(x.Typ, x.Ints[i]):
			out[i] = convert.Printer(x.Typ, zone)(convert.Int(x.Ints[i]))
		case i > 0 && period == periods[i-1] && !isInfinite(x.Typ, x.Ints[i-1]):
			out[i] = out[i-1]
		default:
			text = text[:0]
			for _, field := range f.fields {
				text = field.append(text, time.Unix(period*f.seconds, 0).UTC())
			}
			out[i] = string(text)
		}
	}
	return out
}

// strftime binds strftime(x, 'format') and pg_strftime(x, 'format', 'template'). Like to_char with that template, the
// latter counts the years BC from 1, and is null for infinity.
func (b *Binder) strftime(e *expr.Expr) (Node, error) {
	const maxGrowth = 5 // from %A to Wednesday
	x, zone, err := b.momentArgument(e, 0)
	if err != nil {
		return nil, err
	}
	text, err := b.textArgument(e, 1)
	if err != nil {
		return nil, err
	}
	isPostgres := e.Name == "pg_strftime"
	format, ok := parseTimeFormat(text[:min(len(text), maxTextBytes)], isPostgres) // a longer one is refused below
	if !ok {
		return nil, unsupported(e, "does not support this format")
	}

	apply := neverFailing(func(x, out *Vec) {
		out.Strs = format.apply(x, zone)
		if isPostgres {
			out.Valid = finiteRows(x)
		}
	})
	return b.lengthening(e, &funcNode{
		x:     x,
		t:     varchar,
		apply: apply,
		grain: grainOver(x, format.seconds, zone),
		bytes: maxGrowth * int64(len(text)),
	})
}

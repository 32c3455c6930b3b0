package dialect

import (
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/schema"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/postgres/value"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// timeZones checks the zone in AT TIME ZONE and timezone(…), unless it is a constant that has the same meaning in
// DuckDB.
func timeZones(e *editor, i int) {
	var zone span
	switch {
	case e.isAtTimeZone(i):
		zone = e.termFrom(i + 3)
	case e.Is(i, "timezone") && e.isCall(i) && len(e.split(e.inside(i+1), ",")) == 2:
		zone = e.split(e.inside(i+1), ",")[0]
	default:
		return
	}
	text, _ := e.text(zone)
	if !strings.Contains(text, "/") && !strings.EqualFold(text, "UTC") && !e.Is(zone.start, "pg_time_zone") {
		e.wrap(zone, "pg_time_zone(", ")")
	}
}

// truncations translates date_trunc to hours, for which DuckDB takes the second of two repeated hours.
func truncations(e *editor, i int, s Session) {
	if s.IsUTC || !e.Is(i, "date_trunc") || !e.isCall(i) {
		return
	}
	unit := e.split(e.inside(i+1), ",")[0]
	if text, isText := e.text(unit); !isText || strings.HasPrefix(strings.ToLower(text), "h") {
		e.set(i, "pg_date_trunc")
	}
}

// roundFraction rounds a constant that is cast to a type with microseconds. DuckDB truncates.
func (e *editor) roundFraction(c cast, text string) {
	whole, fraction, _ := strings.Cut(text, ".")
	rest := strings.TrimLeft(fraction, "0123456789")
	if len(fraction)-len(rest) <= 6 || e.IsSymbol(c.target.start+1, "(") || e.isTimeTravel(c.whole.start) {
		return
	}
	seconds, _ := strconv.ParseFloat("."+fraction[:len(fraction)-len(rest)], 64)
	micros, _ := strconv.ParseFloat(fraction[:6], 64)
	e.replace(c.operand.start, c.operand.end, syntax.QuoteText(whole+"."+fraction[:6]+rest))
	if math.RoundToEven(seconds*1e6) > micros {
		e.wrap(c.whole, "(", " + INTERVAL '1 microsecond')")
	}
}

// isTimeTravel reports whether the term at token i selects a table version. It keeps all digits, because commit times
// have nanoseconds.
func (o *outline) isTimeTravel(i int) bool {
	return o.Is(i-2, "as", "of") || o.Is(i-3, "as", "of", "timestamp") ||
		(o.Is(i-2, "timestamp") && o.IsSymbol(i-1, "=>")) ||
		o.Is(0, "restore") || (o.Is(0, "create") && o.Is(o.termUpTo(i).start-1, "clone"))
}

// needsRespelling reports whether text is a boolean, a date, a timestamp or an interval that DuckDB rejects or reads
// differently.
func needsRespelling(text string) bool {
	_, isInterval := respellInterval(text)
	return isInterval || strings.EqualFold(text, "on") || strings.EqualFold(text, "off") ||
		(isTimestamp(text) && strings.HasSuffix(text, " BC")) || foreignZone(text) != ""
}

// respell translates the string at token i for a type.
func (e *editor) respell(i int, oid uint32) {
	text := e.Tokens[i].Value()
	switch isDate := oid == value.Date || oid == value.Timestamp || oid == value.TimestampTZ; {
	case oid == value.TimestampTZ && foreignZone(text) != "":
		e.err = unsupported("the time zone %q in %s is not supported", foreignZone(text), e.Tokens[i].Text).
			WithHint("use an offset such as +01:00, or a name such as Europe/Berlin")
	case isDate && strings.HasSuffix(text, " BC"):
		date, clock, _ := strings.Cut(strings.TrimSuffix(text, " BC"), " ")
		e.set(i, syntax.QuoteText(strings.TrimSpace(date+" (BC) "+clock)))
	case oid == value.Bool:
		if b, err := value.ParseBool(text); err == nil {
			e.set(i, syntax.QuoteText(strconv.FormatBool(b)))
		}
	case oid == value.Interval:
		if spelled, ok := respellInterval(text); ok {
			e.set(i, syntax.QuoteText(spelled))
		}
	}
}

// respellInterval converts an interval from ISO 8601.
func respellInterval(text string) (spelled string, ok bool) {
	if !strings.HasPrefix(text, "P") || !strings.ContainsAny(text, "0123456789") {
		return "", false
	}
	decoded, err := value.Parameter{OID: value.Interval}.Decode(value.TextFormat, []byte(text), time.UTC)
	if err != nil {
		return "", false
	}
	v := decoded.(*array.MonthDayNanoInterval).Value(0)
	return string(schema.AppendInterval(nil, int64(v.Months), int64(v.Days), v.Nanoseconds)), true
}

func isTimestamp(text string) bool {
	year, _, ok := strings.Cut(strings.TrimSpace(text), "-")
	_, err := strconv.Atoi(year)
	return ok && err == nil && len(year) >= 4
}

// foreignZone returns the zone of a timestamp if it is an abbreviation or a POSIX offset, such as BST or UTC+3.
func foreignZone(text string) string {
	_, clock, _ := strings.Cut(text, ":")
	zone := strings.TrimSpace(strings.TrimSuffix(strings.TrimLeft(clock, "0123456789:. "), " BC"))
	if !isTimestamp(text) || zone == "" || zone[0] == '+' || zone[0] == '-' || value.IsZoneName(zone) {
		return ""
	}
	return zone
}

// patterns maps the template patterns of to_char to those of strftime. Longer patterns come first.
var patterns = strings.Fields(`
	FMMonth %B FMDay %A FMHH24 %-H FMHH12 %-I FMMM %-m FMDD %-d YYYY %Y IYYY %G HH24 %H HH12 %I DDD %j Mon %b YY %y
	MM %m DD %d HH %I MI %M SS %S MS %g US %f IW %V ID %u Dy %a AM %p PM %p % %%`)

// toChar rewrites to_char with a constant template for dates and times as strftime.
func (e *editor) toChar(i int, argument span) {
	template, isText := e.text(argument)
	format, ok := strftimeFormat(template)
	if !isText || !ok {
		e.err = unsupported("to_char does not support the template %.40s", e.source(argument)).
			WithHint("use a constant such as 'YYYY-MM-DD HH24:MI:SS', strftime for other times, or printf for numbers")
	}
	e.set(i, "strftime")
	e.replace(argument.start, argument.end, syntax.QuoteText(format))
}

func strftimeFormat(template string) (format string, ok bool) {
	var b strings.Builder
	for template != "" {
		text, rest, ok := cutPattern(template)
		if !ok {
			return "", false
		}
		b.WriteString(text)
		template = rest
	}
	return b.String(), true
}

// cutPattern translates the pattern, punctuation mark or quoted text at the start of a template.
func cutPattern(template string) (format, rest string, ok bool) {
	if quoted, isQuoted := strings.CutPrefix(template, `"`); isQuoted {
		text, rest, closed := strings.Cut(quoted, `"`)
		return text, rest, closed && !strings.ContainsAny(text, `%\`)
	}
	for i := 0; i < len(patterns); i += 2 {
		if rest, found := strings.CutPrefix(template, patterns[i]); found {
			return patterns[i+1], rest, !strings.HasPrefix(template, "SSSS")
		}
	}
	return template[:1], template[1:], strings.Contains(" -/:.,;_()[]", template[:1])
}

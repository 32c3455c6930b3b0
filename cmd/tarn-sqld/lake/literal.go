package lake

import (
	"fmt"
	"slices"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/duck"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// When DuckDB converts a string to a timestamp or a time, it silently drops an offset that the type lacks, and all
// digits below a microsecond. Tarn applies the offset, and chooses the type with nanoseconds:
//
//	TIMESTAMP '2024-01-01 01:00:00+02'           2023-12-31 23:00:00
//	ts = '2024-01-01 01:00:00.000000001'         compared as TIMESTAMP_NS
//
// This holds for string literals and string parameters. Explicit casts are found by their tokens, because DuckDB's plan
// lacks the arguments of table functions, and implicit casts are found in the plan. If the plan does not show the cast
// of the string itself, as in a list, Tarn refuses the statement.

// timeText describes the parts of a timestamp or time in a string that DuckDB may drop.
type timeText struct{ hasOffset, hasNanoseconds, isList bool }

// timeTextOf inspects a string literal, or a parameter that is a string or a list of strings.
func timeTextOf(t syntax.Token, parameters wire.Parameters) (all timeText) {
	value := at(parameters, t.Index()-1)
	var text string
	switch {
	case t.Kind == syntax.Text || (value != nil && value.DataType().ID() == arrow.STRING):
		text = constantText(t, parameters)
	case value != nil && value.DataType().ID() == arrow.LIST &&
		value.DataType().(*arrow.ListType).Elem().ID() == arrow.STRING:
		text = value.ValueStr(0)
	}
	if !strings.HasPrefix(text, "[") {
		return parseTimeText(text)
	}

	for element := range strings.FieldsFuncSeq(text, func(r rune) bool { return strings.ContainsRune(`[],'"`, r) }) {
		if found := parseTimeText(element); found != (timeText{}) {
			all = timeText{all.hasOffset || found.hasOffset, all.hasNanoseconds || found.hasNanoseconds, true}
		}
	}
	return all
}

// parseTimeText inspects a string. DuckDB validates it later.
func parseTimeText(text string) timeText {
	const digits = "0123456789"
	hour, rest, hasClock := strings.Cut(text, ":")
	if !hasClock || strings.TrimRight(hour, digits) == hour || strings.Trim(hour, digits+" \t-/\\T(BbCc)") != "" {
		return timeText{}
	}

	fraction := strings.TrimPrefix(strings.TrimLeft(rest, digits+":"), ".")
	zone := strings.TrimLeft(fraction, digits)
	fraction = strings.TrimSuffix(fraction, zone) + "000000000"
	zone = strings.Trim(zone, " \t\r\n+-0:")
	return timeText{hasOffset: !isOne(zone, "", "Z", "UTC"), hasNanoseconds: fraction[6:9] != "000"}
}

// keepLiterals edits the strings whose conversion would lose a part. The query starts at token first, after any
// EXPLAIN.
func keepLiterals(conn *duck.Conn, w *rewrite, first int, parameters wire.Parameters) error {
	var uncast []int
	for i, t := range w.edited.Tokens {
		text := timeTextOf(t, parameters)
		if text == (timeText{}) {
			continue
		}
		c, isExplicit := castOf(w.edited, i)
		if !isExplicit || text.isList {
			uncast = append(uncast, i)
		} else if err := c.keep(w, i, text); err != nil {
			return err
		}
	}
	if len(uncast) == 0 {
		return nil
	}

	coercions := conn.Coercions(w.edited.From(first))
	for _, i := range uncast {
		text := timeTextOf(w.edited.Tokens[i], parameters)
		coercion := coercions[i-first]
		hasType := w.edited.IsSymbol(i+1, "::") && !text.isList
		if !hasType && (coercions == nil || slices.ContainsFunc(coercion.Possible, text.losesPartIn)) {
			w.refusal = fault.Errorf(fault.Unsupported,
				"%.80s may lose its offset or nanoseconds in a list, struct, table function or PIVOT",
				w.original.Tokens[i].Text).
				WithHint("cast each string to its type: '…'::TIMESTAMP, '…'::TIMESTAMPTZ or '…'::VARCHAR")
		}

		c := cast{typeName: coercion.Type, start: i, end: i + 1}
		if err := c.keep(w, i, text); err != nil {
			return err
		}
	}
	return nil
}

// lossesIn reports whether a cast to a type would drop the offset, and whether it would drop the nanoseconds.
func (t timeText) lossesIn(typeName string) (offset, nanoseconds bool) {
	base, _, hasPrecision := strings.Cut(strings.ToUpper(typeName), "(")
	precise, isTime := timeTypes[base]
	return isTime && t.hasOffset && precise != "TIMESTAMPTZ_NS",
		t.hasNanoseconds && precise != "" && precise != base && !hasPrecision
}

func (t timeText) losesPartIn(typeName string) bool {
	offset, nanoseconds := t.lossesIn(typeName)
	return offset || nanoseconds
}

// cast is the conversion of a string to a type.
type cast struct {
	function   string // CAST or TRY_CAST; "" if the conversion is implicit
	typeName   string // as DuckDB prints it
	start, end int    // token range of the whole expression
}

// timeTypes maps the names of DuckDB's time types to the variant that has nanoseconds. It is "" if the name asks for
// rounding.
var timeTypes = map[string]string{
	"TIMESTAMP":                "TIMESTAMP_NS",
	"DATETIME":                 "TIMESTAMP_NS",
	"TIMESTAMP_NS":             "TIMESTAMP_NS",
	"TIMESTAMP_US":             "",
	"TIMESTAMP_MS":             "",
	"TIMESTAMP_S":              "",
	"TIMESTAMPTZ":              "TIMESTAMPTZ_NS",
	"TIMESTAMP WITH TIME ZONE": "TIMESTAMPTZ_NS",
	"TIME":                     "TIME_NS",
	"TIME_NS":                  "TIME_NS",
}

// keep edits the cast of the string at token i, if it would lose a part of the text.
func (c cast) keep(w *rewrite, i int, text timeText) error {
	base, _, _ := strings.Cut(strings.ToUpper(c.typeName), "(")
	precise := timeTypes[base]
	shifts, widens := text.lossesIn(c.typeName)

	value := w.original.Tokens[i].Text
	if w.original.Tokens[i].Kind == syntax.Text {
		value = syntax.QuoteText(w.original.Tokens[i].Value())
	}
	switch {
	case !shifts && !widens:
		return nil
	case shifts && precise == "TIME_NS":
		return fault.Errorf(fault.InvalidArgument,
			"%s has a time zone or another suffix, which the type TIME would lose", value).
			WithHint("remove the suffix, or use TIMETZ")
	}

	function := "CAST"
	typed := value
	if c.function != "" {
		function = c.function
		typed = fmt.Sprintf("%s(%s AS %s)", function, value, c.typeName)
	}
	if shifts && text.hasNanoseconds {
		value = fmt.Sprintf("make_timestamp_ns(epoch_ns(%s(%s AS TIMESTAMPTZ_NS)))", function, value)
	} else if shifts {
		value = fmt.Sprintf("make_timestamp(epoch_us(%s(%s AS TIMESTAMPTZ)))", function, value)
	}
	if widens {
		c.typeName = precise
	}

	edit := fmt.Sprintf("%s(%s AS %s)", function, value, c.typeName)
	w.replace(c.start, c.end, edit)
	w.restoreAs(edit, typed)
	return nil
}

// castOf recognizes TIMESTAMP 'text', 'text'::TIMESTAMP and CAST('text' AS TIMESTAMP) around token i, for all time
// types.
func castOf(s syntax.Statement, i int) (c cast, found bool) {
	const longestType = 7 // tokens: TIMESTAMP(3) WITHOUT TIME ZONE
	for start := max(i-longestType, 0); start < i && s.Tokens[i].Kind == syntax.Text; start++ {
		if name, end := timeTypeAt(s, start); name != "" && end == i {
			return cast{"CAST", name, start, i + 1}, true
		}
	}

	name, end := timeTypeAt(s, i+2)
	switch {
	case name == "" || s.IsSymbol(end, "["):
	case s.IsSymbol(i+1, "::"):
		return cast{"CAST", name, i, end}, true
	case (s.Is(i-2, "cast") || s.Is(i-2, "try_cast")) && s.Is(i+1, "as") && s.IsSymbol(end, ")"):
		return cast{s.Word(i - 2), name, i - 2, end + 1}, true
	}
	return c, false
}

// timeTypeAt returns the time type at token i as DuckDB prints it, or "", and the index of the token after it.
func timeTypeAt(s syntax.Statement, i int) (name string, end int) {
	if _, known := timeTypes[s.Word(i)]; !known {
		return "", i
	}
	name = s.Tokens[i].Text
	if s.Is(i, "timestamp") || s.Is(i, "time") {
		name = s.Word(i)
	}

	end = i + 1
	if s.IsSymbol(end, "(") && s.IsSymbol(end+2, ")") {
		name += "(" + s.Tokens[end+1].Text + ")"
		end += 3
	}
	switch {
	case s.Is(end, "with", "time", "zone"):
		return name + " WITH TIME ZONE", end + 3
	case s.Is(end, "without", "time", "zone"):
		return name, end + 3
	}
	return name, end
}

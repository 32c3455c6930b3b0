package dialect

import (
	"regexp"
	"slices"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/convert"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/pgfunc"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/postgres/rewrite"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/postgres/value"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// Queries and views have DuckDB's dialect. So a string that the two dialects read differently is parsed here, like a
// parameter, and written in DuckDB's spelling:
//
//	timestamp '2024-05-06 07:08:09+02'   →   timestamp '2024-05-06 07:08:09'

var nativeRules = convert.Rules{Mode: convert.Assign, Dialect: convert.DuckDB}

// respelledTypes has the scalar types whose spellings differ. bytea has a literal of its own.
var respelledTypes = map[uint32]arrow.DataType{
	value.Bool:        arrow.FixedWidthTypes.Boolean,
	value.Int2:        arrow.PrimitiveTypes.Int16,
	value.Int4:        arrow.PrimitiveTypes.Int32,
	value.Int8:        arrow.PrimitiveTypes.Int64,
	value.Date:        arrow.FixedWidthTypes.Date32,
	value.Time:        arrow.FixedWidthTypes.Time64us,
	value.Timestamp:   &arrow.TimestampType{Unit: arrow.Microsecond},
	value.TimestampTZ: arrow.FixedWidthTypes.Timestamp_us,
	value.Interval:    schema.Interval,
}

// inputOID returns the type whose spellings apply to a declared type, or to an array's elements. It may be 0.
func inputOID(n *syntax.TypeName) uint32 {
	switch name := pgfunc.InternalTypeName(n); name {
	case "int2":
		return value.Int2
	case "int4":
		return value.Int4
	case "int8":
		return value.Int8
	case "time", "time_ns":
		return value.Time
	case "datetime", "timestamp_s", "timestamp_ms", "timestamp_us", "timestamp_ns":
		return value.Timestamp
	case "timestamptz_ns":
		return value.TimestampTZ
	default:
		return namedTypes[name]
	}
}

// needsRespelling reports whether the current string, which has no declared type, is a boolean, a time or an interval
// that DuckDB rejects or reads differently. Finding its type costs a call to the node.
func (t *translator) needsRespelling(text string) bool {
	const longest = 100
	if strings.EqualFold(text, "on") || strings.EqualFold(text, "off") || foreignZone(text) != "" {
		return true
	}
	if len(text) > longest || !strings.ContainsAny(text, "0123456789") || t.isInsertedValue() || t.isTimeTravel() {
		return false
	}
	return slices.ContainsFunc([]uint32{value.Timestamp, value.Time, value.Interval}, func(oid uint32) bool {
		spelled, err := t.nativeSpelling(text, respelledTypes[oid])
		return spelled != text || (err != nil && oid == value.Timestamp)
	})
}

// isInsertedValue reports whether the current string is a whole value of INSERT … VALUES. The node reads those in the
// session's dialect.
func (t *translator) isInsertedValue() bool {
	if !rewrite.Is[*syntax.Row](t.Parent()) {
		return false
	}
	around := slices.Collect(t.Ancestors())
	return len(around) == 4 && rewrite.Is[*syntax.Values](around[1]) && rewrite.Is[*syntax.Insert](around[3])
}

// respell translates a string for a type. The time of a table version keeps its offset.
func (t *translator) respell(literal *syntax.Literal, target value.Parameter) syntax.Expr {
	text := literal.Value
	if target.OID == value.TimestampTZ && foreignZone(text) != "" {
		t.Fail(unsupported("the time zone %q in %s is not supported", foreignZone(text), syntax.Format(literal)).
			WithHint("use an offset such as +01:00, or a name such as Europe/Berlin"))
		return literal
	}
	if target.OID == 0 && t.IsAt(literal) && t.isMisreadDate(text) {
		return castTo(literal, syntax.NewType("text")) // which is never converted silently
	}
	to := respelledTypes[target.OID]
	if to == nil || t.isTimeTravel() {
		return literal
	}

	cast, isCast := t.Node().(*syntax.Cast)
	castRounds := isCast && len(cast.Type.Args) == 0 &&
		slices.Contains([]string{"time", "timestamp", "timestamptz"}, pgfunc.InternalTypeName(cast.Type))
	if !castRounds && !target.Rounds { // a column may have nanoseconds
		to = convert.PostgreSQL.PreciseType(text, to)
	}
	spelled, err := t.nativeSpelling(text, to)
	if err != nil && isCast && cast.Style == syntax.CastTry {
		return syntax.NewNull()
	}
	if err != nil {
		t.Fail(fault.Errorf(fault.BadInput, "%w", convert.Misfit(text, to, err)))
	}
	if spelled == text {
		return literal
	}
	return syntax.NewString(spelled)
}

// nativeSpelling returns a text that has the same value in DuckDB's dialect. It fails if only that dialect accepts the
// text, and leaves the errors of both to the node.
func (t *translator) nativeSpelling(text string, to arrow.DataType) (string, error) {
	spelled, err := convert.Respeller(to, t.session.DateOrder)(text)
	if err != nil {
		if _, nativeErr := nativeRules.Parser(to)(text); nativeErr != nil {
			return text, nil
		}
		return text, err
	}
	if schema.IsInterval(to) && sharedInterval.MatchString(text) {
		return text, nil
	}
	return spelled, nil
}

// isMisreadDate reports whether DuckDB would take a text for another date, as it takes 12/11/24 for the year 12.
func (t *translator) isMisreadDate(text string) bool {
	_, nativeErr := nativeRules.Parser(respelledTypes[value.Date])(text)
	spelled, err := t.nativeSpelling(text, respelledTypes[value.Date])
	return nativeErr == nil && (err != nil || spelled != text) && !t.isTimeTravel()
}

// sharedInterval matches the intervals that DuckDB reads like PostgreSQL: a number, or whole quantities and a time.
// They stay as written, because the engine recognizes only forms such as '2 hours'.
var sharedInterval = regexp.MustCompile(`(?i)^([-+.\d]+|` +
	`(-?\d+ ?((year|quarter|month|mon|week|day|hour|minute|min|second|sec)s?|[ywdhms]) ?)*` +
	`(-?\d+:\d\d(:\d\d(\.\d{1,6})?)?)?)$`)

// textCast makes a cast of text that is not a constant read PostgreSQL's spellings:
//
//	s::date   →   pg_input(s, 'DATE', 'MDY')::date
func textCast(t *translator, c *syntax.Cast) syntax.Node {
	to := respelledTypes[inputOID(c.Type)]
	if to == nil || isRespelled(c.X) || t.keepsNativeSpellings(c) {
		return c
	}

	read := func(text syntax.Expr) syntax.Expr {
		order := syntax.NewString(string(t.session.DateOrder))
		return syntax.NewCall("pg_input", text, syntax.NewString(schema.TypeText(to)), order)
	}
	return t.withTypes([]syntax.Expr{c.X}, func(types []uint32) syntax.Node {
		switch {
		case isArrayType(c.Type) && types[0] == value.TextArray:
			c.X = eachElement(c.X, read)
		case !isArrayType(c.Type) && types[0] == value.Text:
			c.X = read(c.X)
		default:
			c.X = t.guarded(c.X, types[0], textTypes)
		}
		return c
	})
}

// isRespelled reports whether castLiteral or textCast has translated the operand of a cast.
func isRespelled(x syntax.Expr) bool {
	if list, ok := x.(*syntax.Array); ok {
		return !slices.ContainsFunc(list.Elements, isComputed)
	}
	return rewrite.Is[*syntax.Literal](syntax.Unparen(x)) || rewrite.FunctionName(x) == "pg_input"
}

// keepsNativeSpellings reports whether the current cast has a form, a type or a place that only Tarn's dialect has.
func (t *translator) keepsNativeSpellings(c *syntax.Cast) bool {
	hasNanoseconds := strings.HasSuffix(c.Type.Name, "_ns")
	return c.Style == syntax.CastTry || hasNanoseconds || t.isTimeTravel()
}

func isComputed(x syntax.Expr) bool {
	return !rewrite.Is[*syntax.Literal](x) && !rewrite.Is[*syntax.Array](x)
}

// dateFunction rewrites date(x) as a cast, which it is in PostgreSQL.
func dateFunction(_ *translator, c *syntax.Call) syntax.Node {
	if rewrite.FunctionName(c) != "date" || len(c.Args) != 1 {
		return c
	}
	return castTo(c.Args[0], syntax.NewType("date"))
}

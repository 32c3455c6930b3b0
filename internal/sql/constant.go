package sql

import (
	"strconv"
	"strings"
	"time"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// Constant is a literal or parameter with an optional cast, such as -1.5, DATE '2024-05-06' or $1::INTEGER. The node
// assigns it to a column without running a query.
type Constant struct {
	Literal   expr.Value // of kind Null, Bool, Number, String or Bytes
	Parameter int        // n for $n; 0: a literal
	Cast      string     // the text after :: or AS, which may not be a type; "": none
}

// IsDefault reports whether e is the keyword DEFAULT.
func (e Expression) IsDefault() bool {
	r := e.unwrapped()
	return len(r.tokens) == 1 && r.at(0).is("DEFAULT")
}

// Constant returns e as a constant, if it is one. now is the time of the statement, in the session's time zone.
func (e Expression) Constant(now time.Time) (c Constant, ok bool) {
	r := e.frozenAt(now).unwrapped()
	last := len(r.tokens) - 1
	switch first := r.at(0); {
	case last == 0:
		return operand(first)
	case last == 1 && (first.is("-") || first.is("+")) && r.at(1).kind == number:
		return Constant{Literal: expr.Value{
			Kind: expr.Number,
			Text: strings.TrimPrefix(first.text, "+") + r.at(1).text,
		}}, true
	case last == 1 && first.kind == word && r.at(1).kind == str:
		return castOperand(r.at(1), r.slice(0, 1))
	case r.at(1).is("::"):
		return castOperand(first, r.slice(2, last+1))
	case first.is("CAST") && r.at(1).is("(") && r.at(3).is("AS") && r.closing(1) == last:
		return castOperand(r.at(2), r.slice(4, last))
	}
	return c, false
}

func operand(t token) (c Constant, ok bool) {
	kinds := [...]expr.Kind{str: expr.String, hex: expr.Bytes, number: expr.Number, punct: ""}
	switch {
	case t.kind == parameter:
		c.Parameter, _ = strconv.Atoi(t.text[1:])
		return c, true
	case t.is("NULL"):
		c.Literal.Kind = expr.Null
	case t.is("TRUE") || t.is("FALSE"):
		c.Literal = expr.Value{Kind: expr.Bool, Text: strings.ToLower(t.text)}
	default:
		c.Literal = expr.Value{Kind: kinds[t.kind], Text: t.text}
	}
	return c, c.Literal.Kind != ""
}

func castOperand(t token, to Range) (Constant, bool) {
	c, ok := operand(t)
	c.Cast = to.String()
	return c, ok && !to.IsEmpty()
}

// FreezeTime replaces now(), current_date and their relatives in a generated query by constants, so that all queries of
// a statement see the same time. now is in the session's time zone.
func FreezeTime(query string, now time.Time) string {
	return rangeOf(snippet(query)).frozenAt(now).String()
}

func (r Range) frozenAt(now time.Time) Range {
	return r.rewritten(func(i int) (int, snippet) {
		t := r.at(i)
		if t.kind != word || r.at(i-1).is(".") || r.at(i-1).is("AS") {
			return 0, ""
		}
		f, known := timeFunctions[strings.ToLower(t.text)]
		length := 1
		if r.at(i+1).is("(") && r.at(i+2).is(")") {
			length = 3
		}
		if !known || (length == 1 && (!isReserved(t) || r.at(i+1).is("("))) {
			return 0, ""
		}
		return length, build("CAST(%s AS %s)", snippet(syntax.QuoteText(now.Format(f.layout))), f.result)
	})
}

// timeFunction describes the result of a function that returns the current time.
type timeFunction struct {
	result snippet
	layout string
}

var (
	currentTimestamp = timeFunction{"TIMESTAMPTZ", "2006-01-02 15:04:05.999999-07:00"}
	currentDate      = timeFunction{"DATE", time.DateOnly}
	currentTime      = timeFunction{"TIMETZ", "15:04:05.999999-07:00"}
	localTimestamp   = timeFunction{"TIMESTAMP", "2006-01-02 15:04:05.999999"}
	localTime        = timeFunction{"TIME", "15:04:05.999999"}
)

var timeFunctions = map[string]timeFunction{
	"now":                    currentTimestamp,
	"current_timestamp":      currentTimestamp,
	"get_current_timestamp":  currentTimestamp,
	"transaction_timestamp":  currentTimestamp,
	"today":                  currentDate,
	"current_date":           currentDate,
	"current_time":           currentTime,
	"get_current_time":       currentTime,
	"localtimestamp":         localTimestamp,
	"current_localtimestamp": localTimestamp,
	"localtime":              localTime,
	"current_localtime":      localTime,
}

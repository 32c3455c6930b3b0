package duck

import (
	"fmt"
	"slices"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// DuckDB stores, compares and sorts timestamps in nanoseconds, but subtracts them as microseconds, and its intervals
// have no nanoseconds at all:
//
//	SELECT ended - started FROM spans
//
// Such a statement fails at the first value that has digits below a microsecond. Most nanosecond columns have none.

// epochMacro hides DuckDB's epoch_ms, which would round the last nanosecond of a year into the next year. All branches
// must have the function's result type, which is a timestamp for an integer.
const epochMacro = `CREATE MACRO epoch_ms(x) AS CASE typeof(x)
	WHEN 'TIMESTAMP_NS' THEN
		cast_to_type(system.main.epoch_ms(date_trunc('millisecond', x::TIMESTAMP)), system.main.epoch_ms(x))
	WHEN 'TIMESTAMPTZ_NS' THEN
		cast_to_type(system.main.epoch_ms(date_trunc('millisecond', x::TIMESTAMPTZ)), system.main.epoch_ms(x))
	ELSE system.main.epoch_ms(x) END`

// hasNanoseconds reports whether values of type t can have digits below a microsecond.
func hasNanoseconds(t arrow.DataType) bool {
	switch t := t.(type) {
	case arrow.TemporalWithUnit:
		return t.TimeUnit() == arrow.Nanosecond
	case arrow.NestedType:
		return slices.ContainsFunc(t.Fields(), func(f arrow.Field) bool { return hasNanoseconds(f.Type) })
	}
	return t.ID() == arrow.INTERVAL_MONTH_DAY_NANO
}

// checkNanoseconds returns an error if DuckDB would round a value of the column. rounds says that the statement rounds
// timestamps.
func checkNanoseconds(name string, values arrow.Array, rounds bool) error {
	if !hasNanoseconds(values.DataType()) {
		return nil
	}

	for _, leaf := range schema.Leaves(values, true) {
		isTimestamp := leaf.Values.DataType().ID() == arrow.TIMESTAMP
		switch {
		case (isTimestamp && !rounds) || !losesDigits(leaf):
		case isTimestamp:
			return fmt.Errorf("%s has nanoseconds, but the statement computes with microseconds; "+
				"use epoch_ns(…) to keep them, or date_trunc('microsecond', …) to drop them", syntax.QuoteName(name))
		default:
			return fmt.Errorf("%s has nanoseconds, but the statement needs an INTERVAL, which has microseconds",
				syntax.QuoteName(name))
		}
	}
	return nil
}

// losesDigits reports whether a timestamp, duration or interval in a leaf column is not a whole number of microseconds.
func losesDigits(leaf schema.Leaf) bool {
	var nanos func(row int) int64
	switch a := leaf.Values.(type) {
	case *array.Timestamp:
		nanos = func(row int) int64 { return int64(a.Value(row)) }
	case *array.Duration:
		nanos = func(row int) int64 { return int64(a.Value(row)) }
	case *array.MonthDayNanoInterval:
		nanos = func(row int) int64 { return a.Value(row).Nanoseconds }
	}
	if nanos == nil || !hasNanoseconds(leaf.Values.DataType()) {
		return false
	}

	for row := range leaf.Count() {
		if leaf.Rows != nil {
			row = int(leaf.Rows[row])
		}
		if n := nanos(row); n%1000 != 0 && !isInfinite(n) {
			return true
		}
	}
	return false
}

// guardNanoseconds makes the scans fail instead of passing nanoseconds that a statement would round implicitly.
// Parameters are checked at once. text is ready for DuckDB; see Conn.bind.
func (c *Conn) guardNanoseconds(text string) error {
	if !c.hasNanoseconds || c.rounds.Load() || !roundsImplicitly(c.boundPlan(text), text, false) {
		return nil
	}

	c.rounds.Store(true)
	for number := range c.variables {
		if err := checkNanoseconds(fmt.Sprint("$", number), c.parameters[number-1], true); err != nil {
			return &Error{Kind: "Invalid Input", Message: err.Error()}
		}
	}
	return nil
}

// roundsImplicitly reports whether a part of a plan has an implicit cast from nanoseconds to microseconds. Casts
// directly below a function that ignores such digits anyway are harmless.
func roundsImplicitly(node any, text string, harmless bool) bool {
	switch node := node.(type) {
	case []any:
		return slices.ContainsFunc(node, func(n any) bool { return roundsImplicitly(n, text, harmless) })
	case map[string]any:
		if !harmless && isRounding(node) && !isExplicit(node, text) {
			return true
		}
		harmless = ignoresNanoseconds(node)
		for _, n := range node {
			if roundsImplicitly(n, text, harmless) {
				return true
			}
		}
	}
	return false
}

// isRounding reports whether a plan expression is a cast from a nanosecond timestamp to a coarser timestamp, also in a
// nested type.
func isRounding(e map[string]any) bool {
	if e["type"] != "OPERATOR_CAST" {
		return false
	}
	from := fmt.Sprint(e["arguments"])
	to := fmt.Sprint(e["return_type"])
	return strings.Count(from, "_NS ") > strings.Count(to, "_NS ") && strings.Contains(to, "id:TIMESTAMP")
}

// ignoresNanoseconds reports whether a plan expression is a function that truncates timestamps or extracts their parts.
func ignoresNanoseconds(e map[string]any) bool {
	if e["type"] != "BOUND_FUNCTION" {
		return false
	}
	name := fmt.Sprint(e["qname"])
	result, _ := e["return_type"].(map[string]any)
	return strings.Contains(name, "trunc") || strings.Contains(name, "time_bucket") ||
		slices.Contains([]any{"BIGINT", "DOUBLE", "DATE", "VARCHAR"}, result["id"])
}

package duck

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// DuckDB compares timestamps in the finer of their units, and nanoseconds end in 2262:
//
//	valid_to > $1    with valid_to = '9999-12-31', and $1 in nanoseconds
//
// The cast of valid_to may return the last nanosecond instead of failing, because that has the same result in the
// comparison. A cast does not know its use, so it clamps only if all such casts of the statement are harmless.

// lastNanosecond is the latest finite timestamp in nanoseconds. Its negation is the earliest.
const lastNanosecond = math.MaxInt64 - 1

var errClampedLimit = errors.New("the first or last timestamp that nanoseconds can hold cannot be compared with " +
	"a timestamp beyond it; cast it to microseconds")

// clamping is the state of a connection's casts to nanoseconds. It is safe for concurrent use.
type clamping struct {
	isAllowed atomic.Bool // by the current statement

	// A clamped value would equal a real value at the limit, so whichever of the two comes second fails.
	hasClamped, hasSeenLimit atomic.Bool
}

// clamp reports whether a cast may clamp a value.
func (c *clamping) clamp() bool {
	if !c.isAllowed.Load() {
		return false
	}
	c.hasClamped.Store(true)
	return !c.hasSeenLimit.Load()
}

// check returns an error if a column has a value that a clamped one would equal.
func (c *clamping) check(values arrow.Array) error {
	if !hasNanoseconds(values.DataType()) || !slices.ContainsFunc(schema.Leaves(values, true), hasLimit) {
		return nil
	}
	c.hasSeenLimit.Store(true)
	if c.hasClamped.Load() {
		return errClampedLimit
	}
	return nil
}

func hasLimit(leaf schema.Leaf) bool {
	stamps, ok := leaf.Values.(*array.Timestamp)
	return ok && slices.ContainsFunc(stamps.TimestampValues(), func(v arrow.Timestamp) bool {
		return v == lastNanosecond || v == -lastNanosecond
	})
}

// HasNanoseconds reports whether the type of a column or parameter has nanoseconds.
func (c *Conn) HasNanoseconds() bool { return c.hasNanoseconds }

// mayClamp reports whether the casts to nanoseconds in a statement may clamp. text is ready for DuckDB; see Conn.bind.
func (c *Conn) mayClamp(text string) bool {
	query, err := syntax.WithoutExplain(text)
	texts := append(slices.Clip(c.definitions), query) // a location does not say whether it refers to a view
	namesNanoseconds := func(text string) bool { return strings.Contains(strings.ToUpper(text), "_NS") }
	if err != nil || (!c.hasNanoseconds && !slices.ContainsFunc(texts, namesNanoseconds)) {
		return false
	}

	casts := 0
	harmless := 0
	eachObject(c.boundPlan(query), func(e map[string]any) {
		if isWidening(e) {
			casts++
		}
		if e["type"] == "LOGICAL_ASOF_JOIN" { // it also compares the values of its right side with each other
			for _, condition := range elements(e["conditions"]) {
				if isWidening(member(condition, "right")) {
					casts++
				}
			}
		}
		for _, cast := range comparedCasts(e) {
			if !slices.ContainsFunc(texts, func(text string) bool { return isExplicit(cast, text) }) {
				harmless++
			}
		}
	})
	return casts > 0 && casts == harmless
}

// isWidening reports whether a part of a plan is a cast that may convert a date or timestamp to nanoseconds, also in a
// nested type.
func isWidening(e any) bool {
	if member(e, "type") != "OPERATOR_CAST" {
		return false
	}
	isCoarse := func(name string) bool {
		return (name == "DATE" || strings.HasPrefix(name, "TIMESTAMP")) && !isNanosecondStamp(name)
	}
	return slices.ContainsFunc(typesIn(member(e, "arguments")), isCoarse) &&
		slices.ContainsFunc(typesIn(member(e, "return_type")), isNanosecondStamp)
}

func isNanosecondStamp(name string) bool {
	return strings.HasPrefix(name, "TIMESTAMP") && strings.HasSuffix(name, "_NS")
}

// comparedCasts returns the widening casts among the operands of a comparison or a join condition, unless two of them
// are compared with each other.
func comparedCasts(e map[string]any) (casts []map[string]any) {
	operands := elements(e["children"])
	operator, _ := e["type"].(string)
	if comparison, isCondition := e["comparison"].(string); isCondition {
		operands = []any{e["left"], e["right"]}
		operator = comparison
	}
	if !strings.HasPrefix(operator, "COMPARE_") {
		return nil
	}

	for _, x := range operands {
		isScalar := isNanosecondStamp(fmt.Sprint(member(x, "return_type", "id")))
		if isScalar && isWidening(x) && member(x, "function_data", "try_cast") != true {
			casts = append(casts, x.(map[string]any))
		}
	}
	if len(casts) > 1 && isWidening(operands[0]) {
		return nil
	}
	return casts
}

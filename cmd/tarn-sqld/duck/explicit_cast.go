package duck

import (
	"slices"
	"strconv"

	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// isExplicit reports whether a rounding cast in a plan is written in the statement. The plan has only its position, and
// an implicit cast has the position of its operand, which may be an explicit cast. So the written type must also have
// the cast's digits.
func isExplicit(cast map[string]any, text string) bool {
	start, _ := cast["query_location"].(float64)
	length, _ := cast["query_location_length"].(float64)
	if start+length > float64(len(text)) || member(first(cast["children"]), "query_location") == start {
		return false
	}
	target, isCast := castTarget(syntax.First(text[int(start):int(start+length)]))
	return isCast && slices.Equal(writtenDigits(target), plannedDigits(cast["return_type"]))
}

// castTarget returns the type in "::type" or "CAST(x AS type)".
func castTarget(cast syntax.Statement) (target syntax.Statement, isCast bool) {
	start := 0
	for i := range cast.Tokens {
		if cast.Is(i, "as") {
			start = i
		}
	}
	return cast.From(start), cast.IsSymbol(0, "::") || cast.Is(0, "cast") || cast.Is(0, "try_cast")
}

const (
	defaultScale     = 3 // of DECIMAL
	nanosecondDigits = 9
)

// writtenDigits returns the digits after the point of each decimal and each nanosecond timestamp in a type.
func writtenDigits(t syntax.Statement) (digits []int) {
	for i := range t.Tokens {
		switch modifiers := modifiersAt(t, i+1); t.Word(i) {
		case "DECIMAL", "DEC", "NUMERIC":
			digits = append(digits, scaleOf(modifiers))
		case "TIMESTAMP_NS", "TIMESTAMPTZ_NS", "TIME_NS":
			digits = append(digits, nanosecondDigits)
		case "TIMESTAMP", "DATETIME":
			if len(modifiers) == 1 && modifiers[0] > 6 {
				digits = append(digits, nanosecondDigits)
			}
		}
	}
	return digits
}

// modifiersAt returns the numbers in the parentheses that open at token i, as in DECIMAL(9,2).
func modifiersAt(t syntax.Statement, i int) (modifiers []int) {
	for separator := "("; t.IsSymbol(i, separator) && i+1 < len(t.Tokens); separator = "," {
		n, _ := strconv.Atoi(t.Tokens[i+1].Text)
		modifiers = append(modifiers, n)
		i += 2
	}
	return modifiers
}

func scaleOf(modifiers []int) int {
	switch len(modifiers) {
	case 0:
		return defaultScale
	case 1:
		return 0
	}
	return modifiers[1]
}

// plannedDigits is like writtenDigits, for a type in a plan.
func plannedDigits(t any) (digits []int) {
	eachObject(t, func(e map[string]any) {
		switch scale, _ := member(e, "type_info", "scale").(float64); e["id"] {
		case "DECIMAL":
			digits = append(digits, int(scale))
		case "TIMESTAMP_NS", "TIMESTAMPTZ_NS", "TIMESTAMP_TZ_NS", "TIME_NS":
			digits = append(digits, nanosecondDigits)
		}
	})
	return digits
}

package duck

import (
	"slices"
	"strconv"
	"strings"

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
	target, isCast := castTarget(text[int(start):int(start+length)])
	return isCast && slices.Equal(writtenDigits(target), plannedDigits(cast["return_type"]))
}

// castTarget returns the type in "::type" or "CAST(x AS type)".
func castTarget(text string) (target *syntax.TypeName, isCast bool) {
	if operand, isOperator := strings.CutPrefix(text, "::"); isOperator {
		target, err := syntax.ParseType(operand)
		return target, err == nil
	}
	x, err := syntax.ParseExpr(text)
	cast, isCast := x.(*syntax.Cast)
	if err != nil || !isCast {
		return nil, false
	}
	return cast.Type, cast.Style == syntax.CastCall || cast.Style == syntax.CastTry
}

const (
	defaultScale     = 3 // of DECIMAL
	nanosecondDigits = 9
)

// writtenDigits returns the digits after the point of each decimal and each nanosecond timestamp in a type.
func writtenDigits(target *syntax.TypeName) (digits []int) {
	for t := range syntax.All[*syntax.TypeName](target) {
		switch modifiers := modifiersOf(t); strings.ToUpper(t.Name) {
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

// modifiersOf returns the numbers in a type such as DECIMAL(9,2).
func modifiersOf(t *syntax.TypeName) (modifiers []int) {
	for _, argument := range t.Args {
		if literal, ok := argument.(*syntax.Literal); ok {
			n, _ := strconv.Atoi(literal.Value)
			modifiers = append(modifiers, n)
		}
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

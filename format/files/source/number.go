package source

import (
	"fmt"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/convert"
	"github.com/tarnlake/tarn/internal/schema"
)

var (
	parseBigint = convert.Load.Parser(arrow.PrimitiveTypes.Int64)
	parseDouble = convert.Load.Parser(arrow.PrimitiveTypes.Float64)
)

// suggestedType returns a type for the value in the reason of a convert.Misfit. A number with too many digits gets a
// number type, because text would compare wrongly.
func suggestedType(reason string) string {
	isInexact := strings.HasSuffix(reason, convert.ErrInexact.Error())
	hasTooManyDigits := isInexact || strings.Contains(reason, "out of range")
	var value string
	if _, err := fmt.Sscanf(reason, "%q", &value); err != nil || !hasTooManyDigits {
		return "VARCHAR"
	}

	var guess typeGuess
	guess.see([]byte(value), 0)
	own, _ := guess.decide()
	switch {
	case !convert.IsNumber(own), arrow.IsFloating(own.ID()) && guess.notFloat != "":
		return "VARCHAR"
	case guess.notFloat == "" && !arrow.IsInteger(own.ID()):
		return "DOUBLE"
	}
	return schema.TypeText(own)
}

func isDigit(c byte) bool { return '0' <= c && c <= '9' }

// digits counts the digits at the beginning of b.
func digits(b []byte) int {
	for i, c := range b {
		if c < '0' || c > '9' {
			return i
		}
	}
	return len(b)
}

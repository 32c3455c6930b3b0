package schema

import (
	"strconv"
	"strings"
)

// ExceedsScale reports whether a decimal number, such as "0.125" or "125e-3", has non-zero digits beyond the given
// number of places after the point. The scale may be negative. The result for other text is unspecified.
func ExceedsScale(number string, scale int) bool {
	mantissa, exponent, _ := strings.Cut(strings.ToLower(strings.TrimSpace(number)), "e")
	whole, fraction, _ := strings.Cut(strings.ReplaceAll(mantissa, "_", ""), ".")
	shift, _ := strconv.ParseInt(exponent, 10, 32)
	whole = strings.TrimLeft(whole, "+-")
	digits := strings.TrimRight(whole+fraction, "0")
	return digits != "" && len(digits)-len(whole)-int(shift) > scale
}

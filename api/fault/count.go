package fault

import (
	"fmt"
	"strings"
)

// Count returns a number with its noun, for messages: "1 row", "2 rows", "2 batches".
func Count[N int | int64](n N, noun string) string {
	switch {
	case n == 1:
		return "1 " + noun
	case strings.HasSuffix(noun, "ch"):
		return fmt.Sprintf("%d %ses", n, noun)
	}
	return fmt.Sprintf("%d %ss", n, noun)
}

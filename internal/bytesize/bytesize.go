// Package bytesize reads and prints sizes as flags and SQL settings spell them: 512MiB, 1.5 GB or 1048576.
package bytesize

import (
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/tarnlake/tarn/api/fault"
)

var units = map[string]float64{
	"": 1, "b": 1,
	"kb": 1e3, "mb": 1e6, "gb": 1e9, "tb": 1e12, "pb": 1e15,
	"kib": 1 << 10, "mib": 1 << 20, "gib": 1 << 30, "tib": 1 << 40, "pib": 1 << 50,
}

// Parse reads a positive size, rounded to whole bytes. GB is a power of 1,000 and GiB a power of 1,024, as in Tarn's
// output. The case of the unit does not matter.
func Parse(text string) (int64, error) {
	name := strings.TrimLeft(text, "0123456789.")
	number, err := strconv.ParseFloat(strings.TrimSuffix(text, name), 64)
	size := math.Round(number * units[strings.ToLower(strings.TrimSpace(name))])
	if err != nil || size < 1 || size > 1<<62 {
		return 0, fault.Errorf(fault.InvalidArgument, "%q is not a size", text).
			WithHint("use 512MiB, 4GiB or a number of bytes")
	}
	return int64(size), nil
}

// Format returns the text of a size, as in "12.3 MiB".
func Format(n int64) string {
	if n < 1024 {
		return fmt.Sprintf("%d B", n)
	}
	v := float64(n)
	unit := ""
	for _, unit = range []string{"KiB", "MiB", "GiB", "TiB", "PiB"} {
		v /= 1024
		if v < 1024 {
			break
		}
	}
	return fmt.Sprintf("%.1f %s", v, unit)
}

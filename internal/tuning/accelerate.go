package tuning

import (
	"os"
	"time"
)

// AccelerateVariable is the environment variable with which the soak test makes a process age a day in each minute. All
// nodes of a cluster must have the same setting.
const AccelerateVariable = "TARN_TEST_ACCELERATE"

var isAccelerated = os.Getenv(AccelerateVariable) != ""

// IsAccelerated reports whether AccelerateVariable was set when the process started.
func IsAccelerated() bool { return isAccelerated }

const (
	periodSpeedup = 24 * 60
	windowSpeedup = 32
)

// Period returns how long it takes for something to expire or fall due after d. That is d, unless the process is
// accelerated: then a day takes a minute, and so does each period between a minute and a day. It is not for timeouts,
// because the machine does not get faster.
func Period(d time.Duration) time.Duration {
	if !isAccelerated {
		return d
	}
	return max(d/periodSpeedup, min(d, time.Minute))
}

// Window is Period for a history of the last n events, or for a cache of n bytes. In an accelerated process, a modest
// load fills it in minutes.
func Window[N int | int64](n N) N {
	if !isAccelerated {
		return n
	}
	return n / windowSpeedup
}

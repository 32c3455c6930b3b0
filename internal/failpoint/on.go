//go:build failpoint

package failpoint

import (
	"os"
	"strconv"
	"sync/atomic"
)

var active atomic.Int32

// The environment variable TARN_FAILPOINT enables a fault, by number, at startup.
func init() {
	if n, err := strconv.Atoi(os.Getenv("TARN_FAILPOINT")); err == nil {
		Set(Fault(n))
	}
}

// Set enables one fault for the whole process, and disables all other faults. None disables all.
func Set(f Fault) { active.Store(int32(f)) }

// On reports whether a fault is enabled.
func On(f Fault) bool { return active.Load() == int32(f) }

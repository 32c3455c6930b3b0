//go:build failpoint

package failpoint

import (
	"os"
	"strconv"
	"sync/atomic"
)

var active atomic.Int32

// TARN_FAILPOINT is the number of a fault that is on from the start.
func init() {
	if n, err := strconv.Atoi(os.Getenv("TARN_FAILPOINT")); err == nil {
		Set(Fault(n))
	}
}

// Set switches on one fault for the whole process, and all others off. None switches all off.
func Set(f Fault) { active.Store(int32(f)) }

// On reports whether a fault is switched on.
func On(f Fault) bool { return active.Load() == int32(f) }

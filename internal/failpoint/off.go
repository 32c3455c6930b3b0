//go:build !failpoint

package failpoint

// On reports whether a fault is switched on. In this build that is never so.
func On(Fault) bool { return false }

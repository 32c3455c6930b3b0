//go:build !failpoint

package failpoint

// On reports whether a fault is enabled. Without the failpoint build tag, it is always false.
func On(Fault) bool { return false }

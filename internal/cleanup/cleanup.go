// Package cleanup wraps runtime.AddCleanup for tests in virtual time. The runtime calls cleanups from outside a
// synctest bubble, where it is a fatal error to use one of the bubble's channels.
package cleanup

import (
	"runtime"
	"sync/atomic"
)

// Executor, while it is not nil, receives the calls of the cleanups that are added. Only tests set it.
var Executor atomic.Pointer[func(cleanup func())]

// Add calls cleanup some time after ptr has become unreachable. cleanup must not refer to ptr.
func Add[T any](ptr *T, cleanup func()) runtime.Cleanup {
	if execute := Executor.Load(); execute != nil {
		return runtime.AddCleanup(ptr, *execute, cleanup)
	}
	return runtime.AddCleanup(ptr, call, cleanup)
}

func call(f func()) { f() }

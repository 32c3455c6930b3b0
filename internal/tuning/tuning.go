// Package tuning gives thresholds and intervals a second value for tests:
//
//	var maxFreshWait = time.Minute
//
//	func init() { tuning.InTests(&maxFreshWait, time.Second) }
//
// With the test values, a lake of a few commits has what a real lake has after weeks: manifests, a compacted Raft log
// and gaps between its versions. The values apply to a whole process. All nodes of a cluster must use the same values,
// because catalog transitions depend on some of them. See docs/internals/testing.md.
package tuning

import "os"

var (
	isTest  = os.Getenv("TARN_TUNING") == "test"
	setters []func()
)

// InTests declares the value that a variable has in test nodes. Call it from an init function.
func InTests[T any](variable *T, value T) {
	setters = append(setters, func() { *variable = value })
	if isTest {
		*variable = value
	}
}

// UseTestValues has the effect of TARN_TUNING=test in the environment. Call it before any node starts.
func UseTestValues() {
	isTest = true
	for _, set := range setters {
		set()
	}
}

// IsTest reports whether the test values apply.
func IsTest() bool { return isTest }

package contain

import (
	"fmt"
	"os"
	"runtime/debug"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/tarnlake/tarn/internal/tuning"
)

// Injected is the value of a panic that a test causes on purpose.
type Injected string

// failTest ends a process under test as the panic would have ended it.
func failTest(where string, value any) {
	_, isInjected := value.(Injected)
	isUnderTest := testing.Testing() || tuning.IsTest()
	if isUnderTest && !isInjected {
		fmt.Fprintf(os.Stderr, "panic: %v [in %s; contained only outside of tests]\n\n%s", value, where, debug.Stack())
		os.Exit(2)
	}
}

var injection atomic.Pointer[func(point string) bool]

// Inject causes a panic at each Point for which panics returns true, until stop is called. It affects the whole
// process, so the test must not be parallel. stop also empties Recent.
func Inject(panics func(point string) bool) (stop func()) {
	injection.Store(&panics)
	return func() {
		injection.Store(nil)
		history.forgetRecent()
	}
}

// Point marks a place at which a test can inject a panic. Its name is the words, separated by spaces. Call, Do, Job and
// Handler begin with a point.
func Point(words ...string) {
	panics := injection.Load()
	if panics == nil {
		return
	}
	if name := strings.Join(words, " "); (*panics)(name) {
		panic(Injected("injected at " + name))
	}
}

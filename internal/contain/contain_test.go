package contain

import (
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tarnlake/tarn/api/fault"
)

func TestPanicFailsItsJob(t *testing.T) {
	for name, run := range map[string]func() error{
		"direct": func() error { panic(Injected("bug")) },
		"group": func() error {
			g, ctx := WithContext(t.Context())
			g.Go(func() error { panic(Injected("bug")) })
			<-ctx.Done()
			return g.Wait()
		},
		"wait group": func() error {
			var g WaitGroup
			g.Go(func() { panic(Injected("bug")) })
			g.Wait()
			return nil
		},
	} {
		before := Count()
		if err := Job(name, run); !IsPanic(err) || !fault.IsCode(err, fault.Internal) {
			t.Errorf("%s: got %v; want an internal error", name, err)
		}
		if Count() != before+1 || !slices.Contains(Recent(), "job "+name) {
			t.Errorf("%s: %d panics in %v; want one in the job", name, Count()-before, Recent())
		}
	}
}

func TestLoopBacksOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		calls := 0
		Loop(t.Context(), "a loop", func() {
			calls++
			if calls <= 3 {
				panic(Injected("bug"))
			}
		})
		if took := time.Since(began); calls != 4 || took != 7*time.Second {
			t.Errorf("%d calls in %v; want 4 in 7s", calls, took)
		}
	})
}

func TestRealPanicFailsTheTest(t *testing.T) {
	if os.Getenv("TARN_TEST_CHILD") != "" {
		Do("a request", func() { panic("a real bug") })
		return
	}
	child := exec.Command(os.Args[0], "-test.run", t.Name())
	child.Env = append(os.Environ(), "TARN_TEST_CHILD=1")
	if out, err := child.CombinedOutput(); err == nil || !strings.Contains(string(out), "panic: a real bug") {
		t.Errorf("the test with a contained panic ended with %v:\n%s", err, out)
	}
}

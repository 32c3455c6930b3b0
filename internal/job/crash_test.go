package job

import (
	"context"
	"log/slog"
	"runtime"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tarnlake/tarn/internal/contain"
)

func TestHeavyJobBacksOffAfterCrashes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		quiet := slog.New(slog.DiscardHandler)
		var delays []float64
		for _, crashes := range []bool{true, true, true, true, false, false} {
			r := &Runner{Logger: quiet, Crashes: &CrashBackoff{Dir: dir, Started: time.Now(), Logger: quiet}}
			ctx, stop := context.WithCancel(t.Context())
			r.Start(ctx, Job{Name: "repair", IsHeavy: true, Run: func(context.Context) error {
				delays = append(delays, time.Since(r.Crashes.Started).Seconds())
				stop()
				if crashes {
					runtime.Goexit()
				}
				return nil
			}})
			r.Wait()
		}
		if want := []float64{0, 0, 0, 10, 20, 0}; !slices.Equal(delays, want) {
			t.Errorf("got the delays %v; want %v", delays, want)
		}
	})
}

func TestJobBacksOffAfterPanics(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &Runner{Logger: slog.New(slog.DiscardHandler)}
		wake := NewSignal()
		r.Start(t.Context(), Job{Name: "repair", Wake: wake, Run: func(context.Context) error {
			wake.Send()
			panic(contain.Injected("bug"))
		}})
		time.Sleep(10 * time.Second)
		if s := r.Status()[0]; s.Failures != 4 || !contain.IsPanic(s.LastError) {
			t.Errorf("got %+v; want four panics", s)
		}
	})
}

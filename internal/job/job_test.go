package job

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tarnlake/tarn/internal/retry"
)

const s = time.Second

// TestSchedule runs each job for 59 simulated seconds. A run takes one second. The node is a follower from second 15 to
// 35, and the job's signal is sent three times at second 43.
func TestSchedule(t *testing.T) {
	for want, c := range map[string]struct {
		job      Job
		failures int
	}{
		"0 20 40 release@59":               {job: Job{Every: 20 * s}},
		"5 25 45 release@59":               {job: Job{Delay: 5 * s, Every: 20 * s}},
		"0 21 42 release@59":               {job: Job{Pause: func() time.Duration { return 20 * s }}},
		"0 43 44 release@59":               {job: Job{Wake: NewSignal()}},
		"0 10 release@20 40 50 release@59": {job: Job{Owner: Leader, Every: 10 * s}},
		"0 25 50 release@59":               {job: Job{Every: 25 * s}, failures: 9},
		"0 3 8 14 44 release@59": {
			job:      Job{Every: 30 * s, Retry: retry.Policy{Delay: 2 * s, MaxDelay: 5 * s}},
			failures: 3,
		},
		"": {job: Job{Owner: Leader, Delay: 20 * s, Every: time.Hour}},
	} {
		synctest.Test(t, func(t *testing.T) {
			start := time.Now()
			now := func() int { return int(time.Since(start) / s) }
			var got []string
			if c.job.Wake != nil {
				c.job.Wake = NewSignal() // a channel from outside the bubble would stop its clock
			}
			c.job.Release = func() { got = append(got, fmt.Sprint("release@", now())) }
			c.job.Run = func(context.Context) error {
				got = append(got, fmt.Sprint(now()))
				time.Sleep(s)
				if len(got) <= c.failures {
					return errors.New("failed")
				}
				return nil
			}
			ctx, cancel := context.WithTimeout(t.Context(), 59*s)
			defer cancel()
			r := &Runner{Leads: func() bool { return now() < 15 || now() > 35 }, Logger: slog.New(slog.DiscardHandler)}
			r.Start(ctx, c.job)
			time.Sleep(43 * s)
			for range 3 {
				c.job.Wake.Send()
				synctest.Wait()
			}
			r.Wait()
			if strings.Join(got, " ") != want {
				t.Errorf("got %v; want %s", got, want)
			}
		})
	}
}

// TestFailures expects two log lines for a series of failures, and the last error in the status.
func TestFailures(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		again := errors.New("again")
		results := []error{
			nil, errors.New("no leader"), errors.New("no leader"), errors.New("no disk"), nil, nil, again,
			context.Canceled,
		}
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		start := time.Now()
		r := &Runner{Logger: slog.New(slog.NewTextHandler(&log, nil))}
		r.Start(ctx, Job{Name: "repair", Every: 2 * s, Run: func(context.Context) error {
			err := results[time.Since(start)/(2*s)]
			if err == context.Canceled {
				cancel()
			}
			return err
		}})
		r.Wait()

		var got []string
		for line := range strings.Lines(log.String()) {
			_, line, _ = strings.Cut(line, "level=")
			got = append(got, strings.TrimSpace(line))
		}
		const failed = `WARN msg="background job failed and will be retried" job=repair error=`
		if want := []string{
			failed + `"no leader"`, `INFO msg="background job recovered" job=repair after=6s`, failed + "again",
		}; !slices.Equal(got, want) {
			t.Errorf("logged %q; want %q", got, want)
		}
		last := start.Add(12 * s)
		want := Status{
			Name:         "repair",
			LastRun:      last,
			LastError:    again,
			Failures:     1,
			FailingSince: last,
			NextRun:      last.Add(4 * s),
		}
		if got := r.Status()[0]; got != want {
			t.Errorf("status %+v; want %+v", got, want)
		}
	})
}

package job

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"time"

	"github.com/tarnlake/tarn/internal/retry"
)

// CrashBackoff delays work that keeps ending with the process, such as a merge that runs out of memory, so that the
// node serves between the attempts. It never gives up. It is safe for concurrent use, and nil delays nothing.
//
// Each kind of work has a file, whose size is the number of successive attempts that have not returned. The files are
// not flushed, because they need to outlast only the process. Their errors are ignored, so that repair also runs with
// a full disk.
type CrashBackoff struct {
	Dir     string
	Started time.Time // of the process
	Logger  *slog.Logger
}

const (
	crashesBeforeBackoff = 3

	// crashLoopTime is the age of a process from which its end is not part of a crash loop. An older process writes
	// no files.
	crashLoopTime = 10 * time.Minute
)

var crashRetries = retry.Policy{Delay: 10 * time.Second, MaxDelay: crashLoopTime}

// Run calls f, after a delay if the last attempts have not returned. Calls with the same name must not overlap.
func (b *CrashBackoff) Run(ctx context.Context, name string, f func() error) error {
	if b == nil || time.Since(b.Started) > crashLoopTime {
		return f()
	}

	path := filepath.Join(b.Dir, name)
	crashes := 0
	if info, err := os.Stat(path); err == nil {
		crashes = int(info.Size())
	} else {
		_ = os.Mkdir(b.Dir, 0o700)
		_ = os.WriteFile(path, nil, 0o600)
	}
	if crashes >= crashesBeforeBackoff {
		delay := crashRetries.Backoff(crashes - crashesBeforeBackoff + 1)
		b.Logger.Warn("a background job is delayed, because its last attempts ended with the node",
			"job", name, "attempts", crashes, "delay", delay)
		if err := retry.Sleep(ctx, delay); err != nil {
			return err
		}
	}

	_ = os.Truncate(path, int64(crashes+1))
	err := f()
	_ = os.Truncate(path, 0)
	return err
}

package fuse

import (
	"context"
	"os"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sync/singleflight"
)

// runShared runs do once for all concurrent callers with the same key, and returns its result to each. A caller that is
// killed returns with EINTR; the operation continues for the remaining callers.
func runShared[T any](ctx context.Context, group *singleflight.Group, key string, do func() (T, error)) (T, error) {
	answer := group.DoChan(key, func() (any, error) { return do() })
	return waitThroughSignals(ctx, func(ctx context.Context) (none T, _ error) {
		select {
		case a := <-answer:
			if a.Err != nil {
				return none, a.Err
			}
			return a.Val.(T), nil
		case <-ctx.Done():
			return none, ctx.Err()
		}
	})
}

// waitThroughSignals calls wait again whenever a signal interrupts the FUSE request, unless the calling process is
// being killed. wait must only wait for work that continues without it.
func waitThroughSignals[T any](ctx context.Context, wait func(context.Context) (T, error)) (T, error) {
	answer, err := wait(ctx)
	interrupted := ctx.Err()
	for err != nil && err == interrupted {
		if err := interruptError(ctx); err != nil {
			return answer, err
		}

		// Poll from now on, because the kernel does not report a second signal.
		poll, cancel := context.WithTimeout(context.Background(), 100*time.Millisecond)
		answer, err = wait(poll)
		cancel()
		interrupted = context.DeadlineExceeded
	}
	return answer, err
}

// fatalSignals lists the signals that abort a process's blocked filesystem call with EINTR.
var fatalSignals = []syscall.Signal{syscall.SIGKILL, syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGQUIT}

// interruptError returns the error with which an interrupted FUSE request ends, or nil if it keeps waiting. Only a
// pending fatal signal ends it: the kernel interrupts on any signal, Go programs get SIGURG many times a second, and
// programs do not expect stat to fail for that reason.
func interruptError(ctx context.Context) error {
	caller, ok := fuse.FromContext(ctx)
	if !ok {
		return ctx.Err() // not a system call
	}
	if caller.Pid == 0 { // the caller is in another pid namespace
		return syscall.EINTR
	}
	status, err := os.ReadFile("/proc/" + strconv.Itoa(int(caller.Pid)) + "/status")
	if err != nil || hasPendingSignal(string(status), fatalSignals) {
		return syscall.EINTR
	}
	return nil
}

// hasPendingSignal reports whether one of the signals is pending according to the text
// of a /proc/PID/status.
func hasPendingSignal(status string, signals []syscall.Signal) bool {
	for line := range strings.Lines(status) {
		name, mask, _ := strings.Cut(line, ":")
		if name != "SigPnd" && name != "ShdPnd" {
			continue
		}
		bits, err := strconv.ParseUint(strings.TrimSpace(mask), 16, 64)
		if err != nil {
			return true
		}
		for _, s := range signals {
			if bits&(1<<(s-1)) != 0 {
				return true
			}
		}
	}

	return false
}

package fuse

import (
	"context"
	"os"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sync/singleflight"
)

// signalPoll is the interval at which a waiting request looks for a signal of its caller.
const signalPoll = 100 * time.Millisecond

// callCluster runs calls to the cluster for a FUSE request, and repeats them through an outage. If the caller is
// interrupted, the current attempt continues without it, and is the last.
func callCluster[T any](ctx context.Context, m *lakeFS, calls func(context.Context) (T, error)) (answer T, err error) {
	err = m.lake.await(ctx, func() error {
		answer, err = callOnce(ctx, m, calls)
		return err
	})
	return answer, err
}

// callOnce is one attempt of callCluster.
func callOnce[T any](ctx context.Context, m *lakeFS, calls func(context.Context) (T, error)) (T, error) {
	return runShared(ctx, new(singleflight.Group), "", func() (answer T, err error) {
		err = m.lake.runOnce(m.life, func(ctx context.Context) error {
			answer, err = calls(ctx)
			return err
		})
		return answer, err
	})
}

// runShared runs do once for all concurrent callers with the same key, and returns its result to each. A caller that is
// killed returns with EINTR; the operation continues for the remaining callers.
func runShared[T any](
	ctx context.Context, group *singleflight.Group, key string, do func() (T, error),
) (none T, _ error) {
	begun := time.Now()
	answer := group.DoChan(key, func() (any, error) { return do() })
	interrupted := ctx.Done()
	// The kernel reports only the first signal, and go-fuse reads no report while hundreds of requests are waiting.
	poll := time.NewTicker(patience)
	defer poll.Stop()
	for {
		select {
		case a := <-answer:
			if a.Err != nil {
				return none, a.Err
			}
			return a.Val.(T), nil
		case <-interrupted:
			interrupted = nil
			poll.Reset(signalPoll)
		case <-poll.C:
		}
		if err := interruptError(ctx, begun); err != nil {
			return none, err
		}
	}
}

// waitThroughSignals calls wait again whenever a signal interrupts the FUSE request, unless the calling process is
// being killed. wait must only wait for work that continues without it.
func waitThroughSignals[T any](ctx context.Context, wait func(context.Context) (T, error)) (T, error) {
	begun := time.Now()
	answer, err := wait(ctx)
	interrupted := ctx.Err()
	for err != nil && err == interrupted {
		if err := interruptError(ctx, begun); err != nil {
			return answer, err
		}

		// Poll from now on, because the kernel does not report a second signal.
		poll, cancel := context.WithTimeout(context.Background(), signalPoll)
		answer, err = wait(poll)
		cancel()
		interrupted = context.DeadlineExceeded
	}
	return answer, err
}

// unknownSignalWait is how long a request waits despite a signal that /proc does not show. It outlasts a restart or a
// failover. It is finite, because the signal may be SIGKILL, and the caller cannot end before the response.
const unknownSignalWait = time.Minute

// interruptError returns the error with which a request ends that has waited since begun, or nil if it keeps waiting.
// The kernel interrupts a request on any signal, but programs take EINTR from stat or opendir for a missing file.
// Conversely, the kernel never interrupts read-ahead. So /proc decides; see hasEndingSignal.
func interruptError(ctx context.Context, begun time.Time) error {
	caller, ok := fuse.FromContext(ctx)
	if !ok {
		return ctx.Err() // not a system call
	}

	status, err := os.ReadFile(procPath(int(caller.Pid), "status"))
	isInterrupted := hasEndingSignal(string(status))
	if err != nil || !hasOwnProc() { // the caller has exited, is hidden, or is in another pid namespace
		isOverdue := ctx.Err() != nil && time.Since(begun) >= unknownSignalWait
		isInterrupted = isOverdue || hasExited(int(caller.Pid))
	}
	if isInterrupted {
		return syscall.EINTR
	}
	return nil
}

// harmlessSignals do not end a process that has no handler for them.
var harmlessSignals = signalMask(syscall.SIGCHLD, syscall.SIGURG, syscall.SIGWINCH, syscall.SIGCONT,
	syscall.SIGSTOP, syscall.SIGTSTP, syscall.SIGTTIN, syscall.SIGTTOU)

func signalMask(signals ...syscall.Signal) (mask uint64) {
	for _, s := range signals {
		mask |= 1 << (s - 1)
	}
	return mask
}

// hasEndingSignal reports whether the text of a /proc/PID/status has a pending signal that will end the process. SIGINT
// counts even with a handler, so that Ctrl-C works in Python and in shells.
func hasEndingSignal(status string) bool {
	masks := map[string]uint64{}
	for line := range strings.Lines(status) {
		name, mask, _ := strings.Cut(line, ":")
		if !slices.Contains([]string{"SigPnd", "ShdPnd", "SigBlk", "SigIgn", "SigCgt"}, name) {
			continue
		}
		bits, err := strconv.ParseUint(strings.TrimSpace(mask), 16, 64)
		if err != nil {
			return true
		}
		masks[name] = bits
	}

	pending := (masks["SigPnd"] | masks["ShdPnd"]) &^ masks["SigBlk"]
	handled := masks["SigCgt"] &^ signalMask(syscall.SIGINT)
	return pending&^(handled|masks["SigIgn"]|harmlessSignals) != 0
}

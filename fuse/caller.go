package fuse

import (
	"context"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"
)

// callerID is the origin of a FUSE request. For a process of another pid namespace, it is {0, unknownThread}.
type callerID struct{ process, thread int }

const unknownThread = -1

// threadCache maps thread ids to process ids. It caches results for a second, because reading /proc takes longer than
// listing a directory. It is safe for concurrent use.
type threadCache [64]atomic.Pointer[knownThread]

type knownThread struct {
	callerID
	at time.Time
}

// callerOf returns the calling process and thread of a FUSE request.
func (t *threadCache) callerOf(ctx context.Context) callerID {
	request, ok := fuse.FromContext(ctx)
	if !ok || request.Pid == 0 {
		return callerID{0, unknownThread}
	}
	thread := int(request.Pid)
	slot := &t[thread%len(t)]
	if known := slot.Load(); known != nil && known.thread == thread && time.Since(known.at) < time.Second {
		return known.callerID
	}

	status, err := os.ReadFile(procPath(thread, "status"))
	if err != nil {
		return callerID{0, unknownThread}
	}
	c := callerID{threadGroup(string(status)), thread}
	slot.Store(&knownThread{c, time.Now()})
	return c
}

// threadGroup returns the Tgid in the text of a /proc/PID/status.
func threadGroup(status string) int {
	for line := range strings.Lines(status) {
		if id, ok := strings.CutPrefix(line, "Tgid:"); ok {
			pid, _ := strconv.Atoi(strings.TrimSpace(id))
			return pid
		}
	}
	return 0
}

// hasExited reports whether a process or thread no longer exists.
func hasExited(id int) bool { return unix.Kill(id, 0) == unix.ESRCH }

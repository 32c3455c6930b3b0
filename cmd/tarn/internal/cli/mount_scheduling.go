package cli

import (
	"os"
	"strconv"

	"golang.org/x/sys/unix"
)

// useBatchScheduling gives the process the policy SCHED_BATCH, unless the operator has chosen a policy. Its CPU share
// is unchanged, but a FUSE request no longer preempts the reader that is about to send the next request. New threads
// inherit the policy. Errors only cost speed. See sched(7) and docs/internals/files.md#first-reads.
func useBatchScheduling() {
	threads, _ := os.ReadDir("/proc/self/task")
	for _, thread := range threads {
		id, _ := strconv.Atoi(thread.Name())
		if attr, err := unix.SchedGetAttr(id, 0); err == nil && attr.Policy == unix.SCHED_NORMAL {
			_ = unix.SchedSetAttr(id, &unix.SchedAttr{Policy: unix.SCHED_BATCH, Nice: attr.Nice, Flags: attr.Flags}, 0)
		}
	}
}

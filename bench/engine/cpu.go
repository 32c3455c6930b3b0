package engine

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// CPU returns the CPU time, user and system, that the engine has used since it began: its process, the node
// that it has started, and the processes of that node.
func (e *Engine) CPU() (time.Duration, error) { return TreeCPU(e.cmd.Process.Pid) }

// TreeCPU returns the CPU time of a process and its running descendants.
func TreeCPU(pid int) (total time.Duration, err error) {
	total, err = ProcessCPU(pid)
	if err != nil {
		return 0, err
	}
	children, err := childrenOf(pid)
	if err != nil {
		return 0, err
	}
	for _, child := range children {
		used, err := TreeCPU(child)
		if err != nil {
			return 0, err
		}
		total += used
	}
	return total, nil
}

// ProcessCPU returns a process's CPU time. It reads the nanosecond CPU clock, because /proc/PID/stat has only 10 ms
// resolution.
func ProcessCPU(pid int) (time.Duration, error) {
	const schedulerClock = 2 // CPUCLOCK_SCHED of the kernel
	var used unix.Timespec
	if err := unix.ClockGettime(int32(^pid<<3|schedulerClock), &used); err != nil {
		return 0, fmt.Errorf("CPU time of process %d: %w", pid, err)
	}
	return time.Duration(used.Nano()), nil
}

// childrenOf returns the processes that any thread of a process has started.
func childrenOf(pid int) (pids []int, err error) {
	files, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/children", pid))
	if err != nil {
		return nil, err
	}
	for _, file := range files {
		text, err := os.ReadFile(file)
		if os.IsNotExist(err) {
			continue // the thread has ended, and its children belong to another one
		}
		if err != nil {
			return nil, err
		}
		for word := range strings.FieldsSeq(string(text)) {
			child, err := strconv.Atoi(word)
			if err != nil {
				return nil, err
			}
			pids = append(pids, child)
		}
	}
	return pids, nil
}

// ProcessWritten returns the bytes that a process has written to its sockets and files.
func ProcessWritten(pid int) (written int64, err error) {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/io", pid))
	if err != nil {
		return 0, err
	}
	_, err = fmt.Sscanf(string(text), "rchar: %d\nwchar: %d", new(int64), &written)
	return written, err
}

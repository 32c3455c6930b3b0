package testproc

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"unsafe"

	"golang.org/x/sys/unix"
)

// FileCalls counts the system calls with which a process creates and flushes files. It uses the kernel's tracepoints,
// like perf stat, so it works with any build of a program and does not stop it.
type FileCalls struct {
	creates, flushes []*os.File // perf events, one for each thread and tracepoint
}

// CountFileCalls starts to count in all present and future threads of a process. It needs root, and a kernel with the
// tracepoints of system calls. Call it while the process is idle, because a thread that starts meanwhile may be missed.
func CountFileCalls(pid int) (_ *FileCalls, err error) {
	tracing, err := os.MkdirTemp("", "tracefs")
	if err != nil {
		return nil, err
	}
	defer os.Remove(tracing)
	if err := unix.Mount("tracefs", tracing, "tracefs", 0, ""); err != nil {
		return nil, fmt.Errorf("mount tracefs: %w", err)
	}
	defer unix.Unmount(tracing, unix.MNT_DETACH)

	c := &FileCalls{}
	for _, call := range []struct {
		name, filter string
		events       *[]*os.File
	}{
		{"openat", fmt.Sprint("flags & ", unix.O_CREAT), &c.creates},
		{"fsync", "", &c.flushes},
		{"fdatasync", "", &c.flushes},
	} {
		events, err := traceCall(tracing, call.name, call.filter, pid)
		*call.events = append(*call.events, events...)
		if err != nil {
			c.Close()
			return nil, fmt.Errorf("count the calls of %s: %w", call.name, err)
		}
	}
	return c, nil
}

// traceCall opens a counter of a system call for each thread. The caller must close them, also after an error.
func traceCall(tracing, name, filter string, pid int) (events []*os.File, _ error) {
	text, err := os.ReadFile(filepath.Join(tracing, "events/syscalls/sys_enter_"+name, "id"))
	if err != nil {
		return nil, err
	}
	tracepoint, err := strconv.ParseUint(strings.TrimSpace(string(text)), 10, 64)
	if err != nil {
		return nil, err
	}
	threads, err := os.ReadDir(fmt.Sprintf("/proc/%d/task", pid))
	if err != nil {
		return nil, err
	}

	attr := &unix.PerfEventAttr{Type: unix.PERF_TYPE_TRACEPOINT, Config: tracepoint, Bits: unix.PerfBitInherit}
	for _, thread := range threads {
		tid, err := strconv.Atoi(thread.Name())
		if err != nil {
			return events, err
		}
		fd, err := unix.PerfEventOpen(attr, tid, -1 /* any CPU */, -1 /* no group */, unix.PERF_FLAG_FD_CLOEXEC)
		if errors.Is(err, unix.ESRCH) { // the thread has ended
			continue
		}
		if err != nil {
			return events, err
		}
		events = append(events, os.NewFile(uintptr(fd), name))
		if err := setFilter(fd, filter); err != nil {
			return events, err
		}
	}
	return events, nil
}

func setFilter(event int, filter string) error {
	if filter == "" {
		return nil
	}
	text, err := unix.BytePtrFromString(filter)
	if err != nil {
		return err
	}
	const request = unix.PERF_EVENT_IOC_SET_FILTER
	if _, _, errno := unix.Syscall(unix.SYS_IOCTL, uintptr(event), request, uintptr(unsafe.Pointer(text))); errno != 0 {
		return errno
	}
	return nil
}

// Creates returns the number of calls so far that have opened a file with O_CREAT.
func (c *FileCalls) Creates() (uint64, error) { return sumOf(c.creates) }

// Flushes returns the number of calls of fsync and fdatasync so far.
func (c *FileCalls) Flushes() (uint64, error) { return sumOf(c.flushes) }

func sumOf(events []*os.File) (sum uint64, _ error) {
	for _, event := range events {
		var count uint64
		if err := binary.Read(event, binary.NativeEndian, &count); err != nil {
			return 0, err
		}
		sum += count
	}
	return sum, nil
}

// Close stops the counting.
func (c *FileCalls) Close() {
	for _, event := range append(c.creates, c.flushes...) {
		event.Close()
	}
}

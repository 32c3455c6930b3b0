package fuse

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/tarnlake/tarn/api/fault"
)

// The kernel sends the same FLUSH for close(2) and for the end of a process, and one for each copy of a descriptor. The
// process waits for the answer, so /proc shows what it is doing. A process that /proc does not show cannot write.

func procPath(id int, name string) string { return fmt.Sprintf("/proc/%d/%s", id, name) }

// hasOwnProc reports whether /proc uses the process ids of the mount's pid namespace, as FUSE requests do.
var hasOwnProc = sync.OnceValue(func() bool {
	self, _ := os.Readlink("/proc/self")
	return self == strconv.Itoa(os.Getpid())
})

var errHiddenWriter = fault.Errorf(fault.Unsupported,
	"the writer is not visible in the mount's /proc, so a complete file cannot be told from that of a killed writer").
	WithHint("run tarn mount on the host, or in the writer's pid namespace: " +
		"docker run --pid=host, or shareProcessNamespace in Kubernetes")

var errPrivilegedWriter = fault.Errorf(fault.Unsupported,
	"the writer is a privileged process whose descriptors the mount cannot see, so its last close is unknown").
	WithHint("write through a pipe, as in sudo PROGRAM | cat > FILE, or run tarn mount as root")

// writerOf returns the caller of a request that opens a file for writing, or changes its content.
func (m *lakeFS) writerOf(ctx context.Context) (callerID, error) {
	c := m.threads.callerOf(ctx)
	if c.thread == unknownThread || !hasOwnProc() {
		return c, errHiddenWriter
	}
	if c.isPrivileged() {
		return c, errPrivilegedWriter
	}
	return c, nil
}

// isPrivileged reports whether /proc hides the caller's descriptors and exit code from the mount.
func (c callerID) isPrivileged() bool {
	_, err := os.Readlink(procPath(c.thread, "cwd"))
	return os.IsPermission(err)
}

// isExiting reports whether the caller has given up its memory, which it does before it closes its files.
func (c callerID) isExiting() bool {
	memory, _ := os.ReadFile(procPath(c.thread, "statm"))
	return bytes.HasPrefix(memory, []byte("0 "))
}

// killedBy returns the signal that is ending the caller, or 0. If the signal is hidden, it returns SIGKILL.
func (c callerID) killedBy() syscall.Signal {
	if !c.isExiting() { // a read of the file stat waits for an execve, which may be waiting for the FLUSH
		return 0
	}
	stat, err := os.ReadFile(procPath(c.thread, "stat"))
	if err != nil {
		return 0
	}

	if status := syscall.WaitStatus(statField(stat, exitCodeField)); status.Signaled() {
		return status.Signal()
	}

	// The flag is the second choice, because a thread also has it if another thread has called exit.
	if c.isPrivileged() && statField(stat, flagsField)&signaledFlag != 0 {
		return syscall.SIGKILL
	}
	return 0
}

// forkedFrom returns the parent of a dying caller that has never called execve, or else 0.
func (c callerID) forkedFrom() int {
	stat, err := os.ReadFile(procPath(c.process, "stat"))
	if err != nil || statField(stat, flagsField)&forkedFlag == 0 {
		return 0
	}
	return int(statField(stat, parentField))
}

// Fields of proc_pid_stat(5), and the flags PF_FORKNOEXEC and PF_SIGNALED.
const (
	parentField   = 4
	flagsField    = 9
	exitCodeField = 52
	forkedFlag    = 0x40
	signaledFlag  = 0x400
)

// statField returns a numeric field of proc_pid_stat(5), or 0.
func statField(stat []byte, number int) uint64 {
	nameEnd := bytes.LastIndexByte(stat, ')') + 1
	fields := strings.Fields(string(stat[nameEnd:]))
	index := number - 3 // the manual counts from 1; two fields are cut off
	if len(fields) <= index {
		return 0
	}
	value, _ := strconv.ParseUint(fields[index], 10, 64) // 0 if it fails
	return value
}

// newestProcess returns the process id that was assigned last, or 0.
func newestProcess() int {
	text, _ := os.ReadFile("/proc/loadavg")
	id, _ := strconv.Atoi(string(bytes.TrimSpace(text[bytes.LastIndexByte(text, ' ')+1:])))
	return id
}

// processesAfter returns the processes that have started since an earlier call of newestProcess.
func processesAfter(earlier int) []int {
	newest := newestProcess()
	if newest == earlier {
		return nil
	}
	return slices.DeleteFunc(allProcesses(), func(id int) bool {
		return uint(newest-id) >= uint(newest-earlier) // unsigned, because ids wrap around
	})
}

func allProcesses() (ids []int) {
	entries, _ := os.ReadDir("/proc")
	for _, e := range entries {
		if id, err := strconv.Atoi(e.Name()); err == nil {
			ids = append(ids, id)
		}
	}
	return ids
}

// writeDescriptors returns the descriptors with which a thread can write to an inode. It returns none after
// five seconds, because the descriptors of a process in execve may be locked until its FLUSH has an answer.
func writeDescriptors(thread int, inode uint64) []string {
	answer := make(chan []string, 1)
	go func() {
		dir := procPath(thread, "fd/")
		links, _ := os.ReadDir(dir) // none if the thread has ended
		var found []string
		for _, link := range links {
			if isWriteDescriptor(dir+link.Name(), inode) {
				found = append(found, link.Name())
			}
		}
		answer <- found
	}()

	select {
	case found := <-answer:
		return found
	case <-time.After(5 * time.Second):
		return nil
	}
}

// isWriteDescriptor examines a link in /proc/PID/fd. It uses cached attributes, so it waits for no filesystem.
func isWriteDescriptor(link string, inode uint64) bool {
	var target unix.Statx_t
	err := unix.Statx(unix.AT_FDCWD, link, unix.AT_STATX_DONT_SYNC, unix.STATX_INO, &target)
	if err != nil || target.Ino != inode {
		return false
	}
	info, err := os.Lstat(link)
	return err == nil && info.Mode()&unix.S_IWUSR != 0
}

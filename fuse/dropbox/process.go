package dropbox

import (
	"bytes"
	"fmt"
	"os"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// The kernel sends the same FLUSH for close(2) and for the end of a process,
// and for each copy of a descriptor. The process waits for the answer, so /proc
// shows what it is doing. A thread in a pid namespace that the mount cannot see
// has the id 0, and nothing is known about it.

// threadInfo holds the /proc information about the thread that caused a FUSE request.
type threadInfo struct {
	id      uint32
	process uint32 // 0: unknown
	name    string
	exiting bool
}

func procPath(id uint32, name string) string { return fmt.Sprintf("/proc/%d/%s", id, name) }

// inspectThread reads /proc/ID/status, which never waits for the thread.
func inspectThread(id uint32) threadInfo {
	t := threadInfo{id: id}
	status, err := os.ReadFile(procPath(id, "status"))
	if err != nil {
		return t
	}

	t.exiting = true
	for line := range strings.Lines(string(status)) {
		key, value, _ := strings.Cut(line, ":")
		value = strings.TrimSpace(value)
		switch key {
		case "Name":
			t.name = value
		case "Tgid":
			process, _ := strconv.ParseUint(value, 10, 32) // 0 if it fails
			t.process = uint32(process)
		case "VmSize": // a process gives up its memory before its files
			t.exiting = false
		}
	}
	return t
}

// failure describes the signal or exit status of a failed process, or returns "". It reads /proc/ID/stat only for
// exiting processes, because that read waits for an execve, which may be waiting for the FLUSH.
func (t threadInfo) failure() string {
	if !t.exiting {
		return ""
	}
	stat, err := os.ReadFile(procPath(t.id, "stat"))
	if err != nil {
		return ""
	}

	switch status := exitStatus(stat); {
	case status.Signaled():
		return fmt.Sprintf("its writer %s (process %d) was killed by signal %d (%v)",
			t.name, t.process, status.Signal(), status.Signal())
	case status.ExitStatus() > 0:
		return fmt.Sprintf("its writer %s (process %d) exited with status %d without closing it",
			t.name, t.process, status.ExitStatus())
	}
	return ""
}

// exitStatus returns the field exit_code of proc_pid_stat(5), or 0.
func exitStatus(stat []byte) syscall.WaitStatus {
	nameEnd := bytes.LastIndexByte(stat, ')') + 1
	fields := strings.Fields(string(stat[nameEnd:]))
	const exitCode = 52 - 3 // the manual counts from 1; two fields are cut off
	if len(fields) <= exitCode {
		return 0
	}
	status, _ := strconv.ParseUint(fields[exitCode], 10, 32) // 0 if it fails
	return syscall.WaitStatus(status)
}

// hasOpen reports whether a process has a descriptor of a file whose path ends
// with suffix. It gives up after a second, because the links of a process in
// execve may be locked until its FLUSH has an answer.
func hasOpen(process uint32, suffix string) bool {
	answer := make(chan bool, 1)
	go func() { answer <- findDescriptor(process, suffix) }()
	select {
	case found := <-answer:
		return found
	case <-time.After(time.Second):
		return true
	}
}

func findDescriptor(process uint32, suffix string) bool {
	links, _ := os.ReadDir(procPath(process, "fd")) // none if the process has ended
	for _, link := range links {
		path, _ := os.Readlink(procPath(process, "fd/"+link.Name())) // empty if it was closed meanwhile
		if strings.HasSuffix(strings.TrimSuffix(path, " (deleted)"), suffix) {
			return true
		}
	}
	return false
}

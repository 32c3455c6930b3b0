package testproc

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/tarnlake/tarn/test/kit"
)

// CPU returns the CPU time of the running process, without the compiler threads of a JVM.
func (p *Process) CPU() time.Duration {
	_, total := cpuTime(fmt.Sprintf("/proc/%d/stat", p.PID()))
	for _, stat := range kit.Must(filepath.Glob(fmt.Sprintf("/proc/%d/task/*/stat", p.PID()))) {
		if name, d := cpuTime(stat); strings.Contains(name, "Compiler") {
			total -= d
		}
	}
	return total
}

// CPUWithChildren returns the CPU time of the process and of its running children.
func (p *Process) CPUWithChildren() (total time.Duration) {
	for _, pid := range append(p.Children(), p.PID()) {
		_, used := cpuTime(fmt.Sprintf("/proc/%d/stat", pid))
		total += used
	}
	return total
}

// IsBusy reports whether a thread of the process or of its children is running, or waits for a CPU or a disk.
func (p *Process) IsBusy() bool {
	for _, pid := range append(p.Children(), p.PID()) {
		for _, stat := range kit.Must(filepath.Glob(fmt.Sprintf("/proc/%d/task/*/stat", pid))) {
			text, _ := os.ReadFile(stat) // the thread may have ended
			_, state, _ := strings.Cut(string(text), ") ")
			if strings.HasPrefix(state, "R") || strings.HasPrefix(state, "D") {
				return true
			}
		}
	}
	return false
}

func cpuTime(stat string) (name string, _ time.Duration) {
	text, err := os.ReadFile(stat)
	if err != nil { // the thread has ended
		return "", 0
	}
	name, rest, _ := strings.Cut(string(text), ") ")
	fields := strings.Fields(rest)
	ticks := kit.Must(strconv.Atoi(fields[11])) + kit.Must(strconv.Atoi(fields[12]))
	return name, time.Duration(ticks) * 10 * time.Millisecond
}

// MaxPeak is the most that a node's peak resident memory may be, as a multiple of its --memory-limit.
const MaxPeak = 1.25

// PeakBytes returns the peak resident memory of the running process.
func (p *Process) PeakBytes() int64 { return MemoryBytes(p.t, p.PID(), "VmHWM") }

// PeakMiB is PeakBytes in MiB.
func (p *Process) PeakMiB() float64 { return float64(p.PeakBytes()) / (1 << 20) }

// MemoryBytes returns a figure of /proc/PID/status, such as VmHWM.
func MemoryBytes(t testing.TB, pid int, figure string) int64 {
	t.Helper()
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	kit.NoError(t, err)
	for line := range strings.Lines(string(status)) {
		var kib int64
		if _, err := fmt.Sscanf(line, figure+": %d kB", &kib); err == nil {
			return kib << 10
		}
	}
	t.Fatalf("process %d has no %s", pid, figure)
	return 0
}

// Children returns the ids of the running process's children.
func (p *Process) Children() (pids []int) {
	for _, path := range kit.Must(filepath.Glob(fmt.Sprintf("/proc/%d/task/*/children", p.PID()))) {
		list, _ := os.ReadFile(path) // the thread may have ended
		for pid := range strings.FieldsSeq(string(list)) {
			pids = append(pids, kit.Must(strconv.Atoi(pid)))
		}
	}
	return pids
}

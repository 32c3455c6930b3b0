package testproc

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// CPU returns the CPU time of the running process, without the compiler threads of a JVM.
func (p *Process) CPU() time.Duration {
	_, total := cpuTime(fmt.Sprintf("/proc/%d/stat", p.cmd.Process.Pid))
	for _, stat := range must(filepath.Glob(fmt.Sprintf("/proc/%d/task/*/stat", p.cmd.Process.Pid))) {
		if name, d := cpuTime(stat); strings.Contains(name, "Compiler") {
			total -= d
		}
	}
	return total
}

func cpuTime(stat string) (name string, _ time.Duration) {
	text, err := os.ReadFile(stat)
	if err != nil { // the thread has ended
		return "", 0
	}
	name, rest, _ := strings.Cut(string(text), ") ")
	fields := strings.Fields(rest)
	return name, time.Duration(must(strconv.Atoi(fields[11]))+must(strconv.Atoi(fields[12]))) * 10 * time.Millisecond
}

// PeakMiB returns the peak resident memory of the running process.
func (p *Process) PeakMiB() float64 {
	status := must(os.ReadFile(fmt.Sprintf("/proc/%d/status", p.cmd.Process.Pid)))
	return must(strconv.ParseFloat(string(regexp.MustCompile(`VmHWM:\s*(\d+)`).FindSubmatch(status)[1]), 64)) / 1024
}

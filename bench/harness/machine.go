package harness

import (
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"sync"
	"time"

	"github.com/tarnlake/tarn/bench/result"
	"golang.org/x/sys/unix"
)

// describeOrigin identifies the machine and the program under test.
func describeOrigin(o Options) (result.Origin, error) {
	version, err := exec.Command(o.Tarn, "version").Output()
	if err != nil {
		return result.Origin{}, fmt.Errorf("%s version: %w", o.Tarn, err)
	}
	if machine == "" && !o.Short {
		machine = describeMachine(o.Threads)
	}
	return result.Origin{
		Date:     time.Now().UTC().Format(time.DateOnly),
		Machine:  machine,
		Versions: map[string]string{"tarn": strings.TrimPrefix(strings.TrimSpace(string(version)), "tarn ")},
	}, nil
}

// machine is described once, before the workloads raise its load average.
var machine string

func describeMachine(threads int) string {
	var system unix.Sysinfo_t
	var names unix.Utsname
	_ = unix.Sysinfo(&system) // both fail only for an invalid pointer
	_ = unix.Uname(&names)
	kernel, _, _ := strings.Cut(unix.ByteSliceToString(names.Release[:]), "-")
	memoryGB := float64(system.Totalram) * float64(system.Unit) / 1e9
	load := float64(system.Loads[0]) / (1 << 16)

	hardware := fmt.Sprintf("%s, %d cores, %.0f GB",
		fromFile("/proc/cpuinfo", "model name"), runtime.NumCPU(), memoryGB)
	return fmt.Sprintf("%s, Linux %s, load average %.1f; memory reads %.1f GB/s with one thread and %.1f with %d",
		hardware, kernel, load, readBandwidth(1), readBandwidth(threads), threads)
}

// fromFile returns the value of the first "key: value" line in a file.
func fromFile(file, key string) string {
	b, err := os.ReadFile(file)
	if err != nil {
		return ""
	}
	for line := range strings.Lines(string(b)) {
		if k, v, ok := strings.Cut(line, ":"); ok && strings.TrimSpace(k) == key {
			return strings.TrimSpace(v)
		}
	}
	return ""
}

// probeWords sizes the memory bandwidth probe at 256 MiB, more than any CPU cache.
const probeWords = 32 << 20

// readBandwidth measures memory read bandwidth in GB/s, as the best of five parallel sums over a large slice. It bounds
// the speed of any scan from memory.
func readBandwidth(threads int) float64 {
	words := make([]uint64, probeWords)
	for i := range words {
		words[i] = uint64(i)
	}
	best := time.Duration(1<<63 - 1)
	for range 5 {
		best = min(best, timeSums(words, threads))
	}
	return float64(8*len(words)) / best.Seconds() / 1e9
}

func timeSums(words []uint64, threads int) time.Duration {
	part := len(words) / threads
	sums := make([]uint64, threads)
	start := time.Now()
	var wg sync.WaitGroup
	for t := range threads {
		wg.Go(func() { sums[t] = sum(words[t*part : (t+1)*part]) })
	}
	wg.Wait()
	took := time.Since(start)
	runtime.KeepAlive(sums)
	return took
}

// sum adds up words for the memory bandwidth probe. It uses eight accumulators, so that it is bound by memory.
func sum(words []uint64) uint64 {
	var a, b, c, d, e, f, g, h uint64
	for ; len(words) >= 8; words = words[8:] {
		a, b, c, d = a+words[0], b+words[1], c+words[2], d+words[3]
		e, f, g, h = e+words[4], f+words[5], g+words[6], h+words[7]
	}
	return a + b + c + d + e + f + g + h
}

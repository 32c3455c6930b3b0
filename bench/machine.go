package main

import (
	"fmt"
	"os"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/tarnlake/tarn/bench/result"
)

// describe identifies the machine and measures its memory bandwidth.
func describe(threads int) result.Machine {
	m := result.Machine{CPU: fromFile("/proc/cpuinfo", "model name"), Cores: runtime.NumCPU()}
	if kib, _, ok := strings.Cut(fromFile("/proc/meminfo", "MemTotal"), " "); ok {
		n, _ := strconv.ParseFloat(kib, 64)
		m.MemoryGB = float64(int(n*1024/1e8)) / 10
	}
	if b, err := os.ReadFile("/proc/sys/kernel/osrelease"); err == nil {
		m.Kernel, _, _ = strings.Cut(strings.TrimSpace(string(b)), "-")
	}
	if b, err := os.ReadFile("/proc/loadavg"); err == nil {
		fmt.Sscan(string(b), &m.LoadAverage)
	}
	m.ReadGBs1, m.ReadGBs = readBandwidth(1), readBandwidth(threads)
	return m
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

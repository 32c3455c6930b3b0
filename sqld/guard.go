package main

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"strconv"
	"time"
)

// DuckDB neither accounts for the memory of a single value nor interrupts the function that computes it, as in
// list_sum(range(3000000000)). So the process exits if that takes too much memory or time. Its parent (a node, or supervise)
// starts a new process, and clients get an error with the reason.

const (
	memorySpare  = 256 << 20 // bytes beyond twice the limit
	memoryPause  = 100 * time.Millisecond
	endAfterStop = 30 * time.Second // grace period for a statement whose client has disconnected
)

// mostMemory returns the hard memory limit of a process whose statements share limit bytes.
func mostMemory(limit int64) int64 { return 2*limit + memorySpare }

// guardMemory exits the process when it uses more than most bytes. limit is the configured limit, for the message. It never
// returns.
func guardMemory(most, limit int64) {
	for range time.Tick(memoryPause) {
		if used := memoryInUse(); used > most {
			end("a statement has values that need %d MiB of memory; the limit of the process is %d MiB", used>>20, limit>>20)
		}
	}
}

// memoryInUse returns the private memory of the process in bytes, or 0 if it is unknown.
func memoryInUse() int64 {
	text, _ := os.ReadFile("/proc/self/statm")
	pages := bytes.Fields(text)
	if len(pages) < 3 {
		return 0
	}
	resident, _ := strconv.ParseInt(string(pages[1]), 10, 64)
	shared, _ := strconv.ParseInt(string(pages[2]), 10, 64)
	return (resident - shared) * int64(os.Getpagesize())
}

// guardEnd exits the process if a statement keeps running long after its client has disconnected. The caller must call ended.
func guardEnd(ctx context.Context) (ended func()) {
	over := make(chan struct{})
	stop := context.AfterFunc(ctx, func() {
		select {
		case <-over:
		case <-time.After(endAfterStop):
			end("a statement was still running %v after it was canceled", endAfterStop)
		}
	})
	return func() {
		stop()
		close(over)
	}
}

// beforeEnd tells connected PostgreSQL clients why the process is about to exit. It must be set before the memory and time
// watchdogs start.
var beforeEnd = func(reason string) {}

func end(format string, args ...any) {
	reason := fmt.Sprintf(format, args...)
	fmt.Fprintln(os.Stderr, reason)
	beforeEnd(reason)
	os.Exit(1)
}

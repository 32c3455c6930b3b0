package main

import (
	"context"
	"fmt"
	"os"

	"github.com/tarnlake/tarn/internal/cpu"
	"github.com/tarnlake/tarn/internal/supervise"
)

// guardMemory exits the process when it uses more than limit bytes, after it has passed the reason to abort. The parent
// process then starts a new one. It never returns.
func guardMemory(limit int64, abort func(reason string)) {
	cpu.Probe(context.Background(), func() {
		if used := supervise.PrivateMemory(os.Getpid()); used > limit {
			reason := fmt.Sprintf("its sessions need %d MiB of memory; the limit of the process is %d MiB",
				used>>20, limit>>20)
			fmt.Fprintln(os.Stderr, reason)
			abort(reason)
			os.Exit(1)
		}
	})
}

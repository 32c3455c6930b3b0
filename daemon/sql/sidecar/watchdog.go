package sidecar

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/supervise"
)

// DuckDB does not account for single values, as in list_sum(range(3000000000)), and an idle process has no share. So a
// watchdog also measures the memory of the processes.

const (
	memorySpare = 256 << 20 // bytes that all processes may use beyond twice the limit
	watchPause  = 100 * time.Millisecond
)

// watch runs the watchdog until there is no process.
func (s *Sidecar) watch() {
	for watching := true; watching; {
		time.Sleep(watchPause)

		s.mu.Lock()
		s.stopRevoked()
		s.limitMemory(supervise.PrivateMemory)
		watching = len(s.processes) > 0
		s.watching = watching
		s.mu.Unlock()
	}
}

// stopRevoked stops the processes of users whose token or certificate is no longer valid.
func (s *Sidecar) stopRevoked() {
	for _, p := range s.processes {
		if err := s.recheck(p.user); err != nil {
			s.stop(p, err)
		}
	}
}

// limitMemory stops idle processes, least recently used first, while all together exceed the limit. Beyond the hard
// limit, it stops the process that exceeds its share most. measure returns the bytes that a process uses.
func (s *Sidecar) limitMemory(measure func(pid int) int64) {
	used := map[*process]int64{}
	total := int64(0)
	for _, p := range s.processes {
		used[p] = measure(p.cmd.Process.Pid)
		total += used[p]
	}

	for _, p := range slices.SortedFunc(maps.Keys(used), func(a, b *process) int {
		return a.lastUsed.Compare(b.lastUsed)
	}) {
		if p.statements == 0 && total > s.cfg.MemoryBytes && len(used) > 1 {
			s.stop(p, fault.Errorf(fault.Unavailable, "it was idle, and other users need the memory"))
			total -= used[p]
			delete(used, p)
		}
	}

	if total > 2*s.cfg.MemoryBytes+memorySpare {
		p := slices.MaxFunc(slices.Collect(maps.Keys(used)), func(a, b *process) int {
			return cmp.Compare(used[a]-a.share, used[b]-b.share)
		})
		s.stop(p,
			fault.Errorf(fault.LimitExceeded, "tarn-sqld ended because a statement has values that need %d MiB of "+
				"memory; the limit of the process is %d MiB",
				used[p]>>20, p.share>>20).
				WithHint("compute smaller values, or raise --memory-limit of the node, up to half of the machine"))
	}
}

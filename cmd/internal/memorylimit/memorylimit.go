// Package memorylimit has the meaning of --memory-limit, which tarn server and tarn-sqld serve share.
package memorylimit

import (
	"io/fs"
	"math"
	"os"
	"path"
	"strconv"
	"strings"

	"github.com/KimMachineGun/automemlimit/memlimit"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/bytesize"
)

// Min is the least memory in which a node can load and scan, in bytes.
const Min = 64 << 20

// Machine returns the memory of the container or the machine.
func Machine() (uint64, error) {
	all, err := memlimit.ApplyFallback(memlimit.FromCgroup, memlimit.FromSystem)()
	return min(all, memoryHigh(os.DirFS("/"))), err
}

// memoryHigh returns the lowest memory.high of this process's cgroup and its ancestors. Above it, the kernel throttles
// the process. Package memlimit reads only memory.max.
func memoryHigh(root fs.FS) uint64 {
	lowest := uint64(math.MaxUint64)
	cgroups, _ := fs.ReadFile(root, "proc/self/cgroup")
	_, unified, _ := strings.Cut(string(cgroups), "0::/")
	own, _, _ := strings.Cut(unified, "\n")
	for dir := path.Clean("/" + own); ; dir = path.Dir(dir) {
		text, _ := fs.ReadFile(root, path.Join("sys/fs/cgroup", dir, "memory.high")) // may be missing, or "max"
		if high, err := strconv.ParseUint(strings.TrimSpace(string(text)), 10, 64); err == nil {
			lowest = min(lowest, high)
		}
		if dir == "/" {
			return lowest
		}
	}
}

// Parse parses a memory limit: a size, or auto.
func Parse(text string) (int64, error) {
	if text == "auto" {
		return Auto(Machine), nil
	}
	n, err := bytesize.Parse(text)
	if err == nil && n < Min {
		err = fault.Errorf(fault.InvalidArgument, "%s is too little memory for a node", text).
			WithHint("use 64MiB or more, or auto")
	}
	return n, err
}

// Auto returns a quarter of the machine's or container's memory, leaving the rest for the page cache. Machines
// under 2 GiB get 512 MiB, but at most half. A machine of unknown size gets 512 MiB too.
func Auto(memory memlimit.Provider) int64 {
	const small = 512 << 20
	all, err := memory()
	if err != nil {
		return small
	}
	return int64(max(all/4, min(all/2, small), Min))
}

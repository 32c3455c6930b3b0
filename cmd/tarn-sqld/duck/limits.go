package duck

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
)

// threadBytes is the memory that allows one thread. A thread that spills keeps a block of each partition in memory.
const threadBytes = 96 << 20

// limits has the resource limits of a DB.
type limits struct {
	spillDir      string
	maxThreads    int
	operatorBytes atomic.Int64 // memory with which sorts, groups and joins plan; 0: the whole limit
}

// SetLimits changes Options.MemoryBytes and Options.SpillBytes. Lowering them can fail while statements run.
//
// Statements of new connections plan with memoryBytes, and may use overdraftBytes more. A join that is many times
// larger than the memory needs that, because DuckDB does not plan for the blocks of its partitions.
func (d *DB) SetLimits(memoryBytes, overdraftBytes, spillBytes int64) error {
	d.limits.operatorBytes.Store(0)
	if overdraftBytes > 0 {
		d.limits.operatorBytes.Store(memoryBytes)
	}
	return d.set(
		fmt.Sprintf("memory_limit = '%dKiB'", (memoryBytes+overdraftBytes)>>10),
		fmt.Sprintf("max_temp_directory_size = '%dKiB'", spillBytes>>10),
		fmt.Sprintf("threads = %d", min(d.limits.maxThreads, max(1, int(memoryBytes/threadBytes)))),
	)
}

// limitOperators keeps a new connection's sorts, groups and joins from planning with the overdraft.
func (c *Conn) limitOperators() error {
	limit := c.db.limits.operatorBytes.Load()
	if limit == 0 {
		return nil
	}
	c.altered = true
	return run(c.conn, fmt.Sprintf("SET operator_memory_limit = '%dKiB'", limit>>10))
}

// RemoveSpillMarker removes the empty file with which DuckDB claims its spill directory at the first spill, and which
// it would keep until Close. No other instance uses the directory.
func (d *DB) RemoveSpillMarker() {
	files, _ := os.ReadDir(d.limits.spillDir) // it does not exist before the first spill
	for _, f := range files {
		if strings.HasSuffix(f.Name(), "_owner") {
			_ = os.Remove(filepath.Join(d.limits.spillDir, f.Name())) // a concurrent call may have removed it
		}
	}
}

package supervise

import (
	"bytes"
	"fmt"
	"os"
	"strconv"
)

// PrivateMemory returns the resident bytes of a process that it shares with no other, or 0 if they are unknown.
func PrivateMemory(pid int) int64 {
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/statm", pid))
	pages := bytes.Fields(text)
	if len(pages) < 3 {
		return 0
	}
	resident, _ := strconv.ParseInt(string(pages[1]), 10, 64)
	shared, _ := strconv.ParseInt(string(pages[2]), 10, 64)
	return (resident - shared) * int64(os.Getpagesize())
}

// Sacrifice makes a process the first victim of the kernel's OOM killer.
func Sacrifice(pid int) {
	// without /proc, the default score applies
	_ = os.WriteFile(fmt.Sprintf("/proc/%d/oom_score_adj", pid), []byte("1000"), 0o644)
}

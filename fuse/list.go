package fuse

import (
	"os"
	"strings"
)

// States of a mount.
const (
	Running = "running"
	Stopped = "stopped" // a signal or a debugger has stopped its process: every access waits
	Dead    = "dead"    // its process has ended: every access fails
)

// Info describes a Tarn mount, which may belong to any process.
type Info struct {
	Dir   string
	Addr  string // Options.Addr
	PID   int    // 0: unknown
	State string
}

// Mounts returns the Tarn mounts that this process can see, in mount order. It
// does not access them, so it never hangs.
func Mounts() ([]Info, error) {
	mounts, err := ourMounts()
	infos := make([]Info, len(mounts))
	for i, m := range mounts {
		infos[i] = m.info()
	}
	return infos, err
}

// MountAt returns the topmost Tarn mount at dir, without accessing it.
func MountAt(dir string) (info Info, found bool) {
	_, m, found, _ := mountAt(dir) // a directory that cannot be resolved has no mount
	return m.info(), found
}

// sourceOf returns the device name of a new mount: tarn:PID:START[:ADDR].
func sourceOf(opts Options) string {
	return strings.TrimSuffix(sourceName()+":"+opts.Addr, ":")
}

func (m mountEntry) info() Info {
	pid, alive := m.server()
	info := Info{Dir: m.point, PID: pid, State: Running}
	if words := strings.SplitN(m.source, ":", 4); len(words) == 4 {
		info.Addr = words[3]
	}

	switch {
	case !alive:
		info.State = Dead
	case isStopped(pid):
		info.State = Stopped
	}
	return info
}

func isStopped(pid int) bool {
	status, _ := os.ReadFile(procPath(pid, "status")) // empty after an error
	return strings.Contains(strings.ToUpper(string(status)), "\nSTATE:\tT")
}

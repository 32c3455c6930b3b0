package fuse

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"golang.org/x/sys/unix"
)

// fsType is the type of our mounts in /proc/self/mountinfo: fuse.tarn.
const fsType = "tarn"

// mountEntry is a Tarn mount as listed by the kernel.
type mountEntry struct {
	point  string // absolute, without symbolic links
	source string // see sourceOf
	id     string // the kernel reuses it after an unmount
}

// locate returns the current mount point, which changes if a parent directory is renamed, or "" after an unmount.
func (m mountEntry) locate() (string, error) {
	mounts, err := ourMounts()
	for _, other := range mounts {
		if other.id == m.id && other.source == m.source {
			return other.point, nil
		}
	}
	return "", err
}

// sourceName is the device name of mounts of this process: tarn:PID:START. It
// shows whether the process of a mount still runs without accessing the mount,
// which could hang.
func sourceName() string {
	pid := os.Getpid()
	return fmt.Sprintf("%s:%d:%s", fsType, pid, startOf(pid))
}

// startOf returns the start time of a process in clock ticks, or "" if it does
// not exist.
func startOf(pid int) string {
	stat, err := os.ReadFile(procPath(pid, "stat"))
	if err != nil {
		return ""
	}
	// Fields follow the name in parentheses, which may hold anything.
	nameEnd := bytes.LastIndexByte(stat, ')') + 1
	fields := strings.Fields(string(stat[nameEnd:]))
	const start = 22 - 3 // field 22 of proc_pid_stat(5), which counts from 1; two are cut off
	if len(fields) <= start || fields[0] == "Z" {
		return ""
	}
	return fields[start]
}

// server returns the process that serves the mount, and whether it is running.
func (m mountEntry) server() (pid int, alive bool) {
	words := strings.Split(m.source, ":")
	if len(words) < 3 {
		return 0, true // unknown form: treat the mount as alive
	}
	pid, err := strconv.Atoi(words[1])
	return pid, err != nil || startOf(pid) == words[2]
}

// ourMounts returns the Tarn mounts that this process can see, in mount order.
func ourMounts() ([]mountEntry, error) {
	text, err := os.ReadFile("/proc/self/mountinfo")
	if err != nil {
		return nil, err
	}
	return parseMountInfo(string(text)), nil
}

// parseMountInfo reads proc_pid_mountinfo(5): "36 35 98:0 /root /point opts
// [optional…] - type source superopts".
func parseMountInfo(text string) []mountEntry {
	var mounts []mountEntry
	for line := range strings.Lines(text) {
		left, right, ok := strings.Cut(line, " - ")
		before := strings.Fields(left)
		after := strings.Fields(right)
		isComplete := ok && len(before) >= 5 && len(after) >= 2
		if isComplete && after[0] == "fuse."+fsType {
			mounts = append(mounts, mountEntry{
				point:  unescapeOctal(before[4]),
				source: unescapeOctal(after[1]),
				id:     before[0],
			})
		}
	}
	return mounts
}

// unescapeOctal undoes the \040 of mountinfo.
func unescapeOctal(s string) string {
	var b strings.Builder
	for i := 0; i < len(s); i++ {
		if s[i] == '\\' && i+3 < len(s) {
			if c, err := strconv.ParseUint(s[i+1:i+4], 8, 8); err == nil {
				b.WriteByte(byte(c))
				i += 3
				continue
			}
		}
		b.WriteByte(s[i])
	}
	return b.String()
}

// mountAt returns the topmost Tarn mount at dir. If dir is a mount point, it is
// not accessed.
func mountAt(dir string) (point string, m mountEntry, found bool, err error) {
	mounts, err := ourMounts()
	if err != nil {
		return "", m, false, err
	}

	for _, follow := range []bool{false, true} {
		point, err = resolveLinks(dir, follow)
		if err != nil {
			return point, m, false, err
		}
		for _, at := range mounts {
			if at.point == point {
				m = at
				found = true // a later mount covers earlier ones
			}
		}
		if found {
			break
		}
	}

	return point, m, found, nil
}

// resolveLinks resolves the symbolic links in dir; in its last element only if follow is set.
func resolveLinks(dir string, follow bool) (string, error) {
	abs, err := filepath.Abs(dir)
	if err != nil {
		return "", err
	}
	if follow {
		return filepath.EvalSymlinks(abs)
	}
	parent, err := filepath.EvalSymlinks(filepath.Dir(abs))
	return filepath.Join(parent, filepath.Base(abs)), err
}

// prepareMountPoint readies a mount point: it creates dir if necessary, removes mounts left by dead processes, and
// checks that dir is empty. It returns the path with symbolic links resolved.
func prepareMountPoint(dir string) (string, error) {
	const stacked = 16 // limit for dead mounts in one directory
	for range stacked {
		point, m, found, err := mountAt(dir)
		if errors.Is(err, os.ErrNotExist) {
			if err := os.MkdirAll(dir, 0o755); err != nil {
				return "", fault.Errorf(fault.InvalidArgument, "mount directory: %w", err)
			}
			continue
		}
		if err != nil {
			return "", fault.Errorf(fault.InvalidArgument, "mount directory %s: %w", dir, err)
		}
		if !found {
			return point, checkEmpty(point)
		}
		if pid, alive := m.server(); alive {
			return "", fault.Errorf(fault.InvalidArgument, "%s is already mounted by process %d", point, pid).
				WithHint("tarn umount %s", point)
		}
		if err := unmountOnce(point, true); err != nil {
			return "", fault.Errorf(fault.InvalidArgument, "cannot remove the mount of a dead process from %s: %w",
				point, err).
				WithHint("umount -l %s", point)
		}
	}

	return "", fault.Errorf(fault.InvalidArgument, "%s has more than %d mounts of dead processes", dir, stacked).
		WithHint("umount -l %s", dir)
}

func checkEmpty(dir string) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return fault.Errorf(fault.InvalidArgument, "mount directory: %w", err)
	}
	if len(entries) > 0 {
		return fault.Errorf(fault.InvalidArgument, "mount directory %s is not empty: the mount would hide %q",
			dir, entries[0].Name()).
			WithHint("mount on an empty or a new directory")
	}
	return nil
}

// Unmount unmounts dir, even if another process serves the mount or its process
// is dead. Open files stay readable until they are closed, as long as that
// process runs. It fails with fault.InvalidArgument if dir is not a Tarn mount.
func Unmount(dir string) error {
	point, _, found, err := mountAt(dir)
	if err != nil {
		return fault.Errorf(fault.InvalidArgument, "%s: %w", dir, err)
	}
	if !found {
		return fault.Errorf(fault.InvalidArgument, "%s is not a Tarn mount", dir).WithHint("findmnt -t fuse.%s", fsType)
	}
	return unmountPoint(point)
}

// unmountPoint unmounts point. If it stays busy for a while, it is detached
// from the directory tree, and unmounted when the last file is closed.
func unmountPoint(point string) error {
	for wait := 5 * time.Millisecond; wait < 500*time.Millisecond; wait *= 2 {
		err := unmountOnce(point, false)
		if err == nil || errors.Is(err, unix.EINVAL) { // another process has unmounted it
			return nil
		}
		time.Sleep(wait) // the kernel does not report when the last file is closed
	}
	if err := unmountOnce(point, true); err != nil && !errors.Is(err, unix.EINVAL) {
		return fault.Errorf(fault.Internal, "unmount %s: %w", point, err).WithHint("umount -l %s", point)
	}
	return nil
}

func unmountOnce(point string, detach bool) error {
	if os.Geteuid() == 0 {
		flags := unix.UMOUNT_NOFOLLOW
		if detach {
			flags |= unix.MNT_DETACH
		}
		return unix.Unmount(point, flags)
	}

	args := []string{"-u", "--", point}
	if detach {
		args = []string{"-u", "-z", "--", point}
	}

	out, err := exec.Command(fusermount, args...).CombinedOutput()
	if err != nil {
		return fmt.Errorf("%w: %s", err, bytes.TrimSpace(out))
	}

	return nil
}

const fusermount = "fusermount3"

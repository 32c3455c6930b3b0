package diskcheck

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// SeemsFailed reports whether the kernel has made the filesystem of dir read-only, has found errors in it, or has lost
// its device. It does not access the device. sys is the mount point of sysfs.
func SeemsFailed(sys, dir string) bool {
	var mount unix.Statfs_t
	var file unix.Stat_t
	if unix.Statfs(dir, &mount) != nil || unix.Stat(dir, &file) != nil {
		return true
	}
	if mount.Flags&unix.ST_RDONLY != 0 || isDeviceLost(sys, unix.Major(file.Dev), unix.Minor(file.Dev)) {
		return true
	}
	at, err := blockDevice(sys, unix.Major(file.Dev), unix.Minor(file.Dev))
	return err == nil && hasExt4Errors(sys, "/proc", filepath.Base(at))
}

// hasExt4Errors reports whether an ext4 filesystem has recorded an error since its last fsck, or refuses writes after
// one. Since Linux 6.12, errors=remount-ro does not set the read-only flag, and emergency_ro is younger than that.
func hasExt4Errors(sys, proc, device string) bool {
	count, _ := os.ReadFile(filepath.Join(sys, "fs/ext4", device, "errors_count")) // other filesystems have neither
	options, _ := os.ReadFile(filepath.Join(proc, "fs/ext4", device, "options"))
	return len(bytes.Trim(count, "0\n")) > 0 || bytes.Contains(options, []byte("emergency_ro"))
}

// blockDevice returns the directory of a block device in sysfs.
func blockDevice(sys string, major, minor uint32) (string, error) {
	return filepath.EvalSymlinks(filepath.Join(sys, "dev/block", fmt.Sprintf("%d:%d", major, minor)))
}

// DeviceOf returns a name for the device that holds dir, which is unique on this machine, or "" after an error.
func DeviceOf(dir string) string {
	var file unix.Stat_t
	if unix.Stat(dir, &file) != nil {
		return ""
	}
	return driveOf("/sys", unix.Major(file.Dev), unix.Minor(file.Dev))
}

// driveOf follows partitions, and logical or encrypted volumes on one device, down to that device.
func driveOf(sys string, major, minor uint32) string {
	at, err := blockDevice(sys, major, minor)
	if err != nil { // only the filesystem is known
		return fmt.Sprintf("%d:%d", major, minor)
	}
	for {
		if _, err := os.Stat(filepath.Join(at, "partition")); err == nil {
			at = filepath.Dir(at)
		}
		below, _ := filepath.Glob(filepath.Join(at, "slaves/*"))
		if len(below) != 1 {
			return filepath.Base(at)
		}
		next, err := filepath.EvalSymlinks(below[0])
		if err != nil {
			return filepath.Base(at)
		}
		at = next
	}
}

// isDeviceLost reports whether a block device was removed or is offline. It is false if sysfs cannot tell.
func isDeviceLost(sys string, major, minor uint32) bool {
	if major == 0 { // the filesystem has no single device
		return false
	}
	at, err := blockDevice(sys, major, minor)
	if err != nil {
		others, _ := os.ReadDir(filepath.Join(sys, "dev/block")) // a container may hide them all
		return len(others) > 0
	}
	for _, device := range []string{at, filepath.Dir(at)} { // a partition has the state of its disk
		state, _ := os.ReadFile(filepath.Join(device, "device/state")) // not every driver has one
		if bytes.Contains(state, []byte("offline")) {
			return true
		}
	}
	return false
}

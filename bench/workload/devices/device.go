package devices

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// deviceBytes leaves a voter its reserve for the Raft log. The image is a sparse file.
const deviceBytes = 8 << 30

// device is the directory at which a loop device with its own ext4 is mounted.
type device string

// mounts has the mount points to undo, in the order of mounting.
type mounts []string

// addDevice mounts a new, empty device at a directory, which it creates.
func (m *mounts) addDevice(ctx context.Context, dir string) (device, error) {
	image := dir + ".ext4"
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return "", err
	}
	defer os.Remove(image) // the loop device keeps it until it is unmounted

	const eagerly = "lazy_itable_init=0,lazy_journal_init=0" // or the kernel would write them during the measurement
	if err := run(ctx, "mkfs.ext4", "-q", "-E", eagerly, image, fmt.Sprint(deviceBytes>>10, "k")); err != nil {
		return "", err
	}
	if err := run(ctx, "mount", "-o", "loop", image, dir); err != nil {
		return "", err
	}
	*m = append(*m, dir)
	return device(dir), os.Remove(filepath.Join(dir, "lost+found"))
}

// redirect makes a directory a part of another device. It hides the files that the directory has.
func (m *mounts) redirect(dir string, to device) error {
	source := filepath.Join(string(to), filepath.Base(dir))
	if err := os.Mkdir(source, 0o700); err != nil {
		return err
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	if err := unix.Mount(source, dir, "", unix.MS_BIND, ""); err != nil {
		return fmt.Errorf("mount %s: %w", dir, err)
	}
	*m = append(*m, dir)
	return nil
}

// unmountAll also frees the loop devices.
func (m *mounts) unmountAll() (err error) {
	for _, dir := range slices.Backward(*m) {
		err = errors.Join(err, unix.Unmount(dir, unix.MNT_DETACH))
	}
	*m = nil
	return err
}

func run(ctx context.Context, program string, args ...string) error {
	cmd := exec.CommandContext(ctx, program, args...)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w: %s", cmd, err, out)
	}
	return nil
}

// writtenBytes flushes the file system, and returns the bytes that the device has received so far.
func (d device) writtenBytes() (int64, error) {
	root, err := os.Open(string(d))
	if err != nil {
		return 0, err
	}
	defer root.Close()
	if err := unix.Syncfs(int(root.Fd())); err != nil {
		return 0, err
	}

	var info unix.Stat_t
	if err := unix.Fstat(int(root.Fd()), &info); err != nil {
		return 0, err
	}
	stat, err := os.ReadFile(fmt.Sprintf("/sys/dev/block/%d:%d/stat", unix.Major(info.Dev), unix.Minor(info.Dev)))
	if err != nil {
		return 0, err
	}

	const writtenSectorsField, sectorBytes = 6, 512 // see Documentation/block/stat.rst in Linux
	sectors, err := strconv.ParseInt(strings.Fields(string(stat))[writtenSectorsField], 10, 64)
	return sectors * sectorBytes, err
}

package testproc

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

// RequireFUSE skips the test unless this user can mount.
func RequireFUSE(t testing.TB) {
	t.Helper()
	device, err := os.OpenFile("/dev/fuse", os.O_RDWR, 0)
	if err != nil {
		t.Skip("needs access to /dev/fuse")
	}
	device.Close()
	if _, err := exec.LookPath("fusermount3"); err != nil && os.Geteuid() != 0 {
		t.Skip("needs the package fuse3")
	}
}

// Mount mounts the lake until the test ends, and returns the directory. Without FUSE, it skips the test.
func (l *Lake) Mount(flags ...string) string {
	l.T.Helper()
	dir, _ := l.StartMount(flags...)
	return dir
}

// StartMount is Mount, and also returns the process id.
func (l *Lake) StartMount(flags ...string) (dir string, pid int) {
	l.T.Helper()
	RequireFUSE(l.T)
	p := New(l.T)
	dir = filepath.Join(p.TempDir, "mnt")
	cmd := l.Command(append([]string{"mount", dir, "--cache-dir", filepath.Join(p.TempDir, "cache")}, flags...)...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGTERM} // unmounts if the tests are killed
	p.Start(cmd)

	l.T.Cleanup(func() {
		p.Stop()
		if IsMounted(dir) {
			err := syscall.Unmount(dir, syscall.MNT_DETACH)
			l.T.Errorf("%s was still mounted after its process had ended; unmount: %v", dir, err)
		}
	})
	p.Await(" is mounted at ")
	return dir, p.PID()
}

// IsMounted reports whether a directory is a mount point.
func IsMounted(dir string) bool {
	mounts, err := os.ReadFile("/proc/self/mountinfo")
	return err == nil && strings.Contains(string(mounts), " "+dir+" ")
}

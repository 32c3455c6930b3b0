package nodedir

import (
	"io/fs"
	"log/slog"
	"path/filepath"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// openFiles returns what other users could read or enter below dir.
func openFiles(t *testing.T, dir string) (open []string) {
	t.Helper()
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := d.Info()
		if err == nil && info.Mode().Perm()&groupAndOtherBits != 0 {
			open = append(open, info.Mode().String()+" "+path)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return open
}

func TestNewDisksAreClosed(t *testing.T) {
	old := unix.Umask(0)
	defer unix.Umask(old)
	dir := filepath.Join(t.TempDir(), "node")
	disk := filepath.Join(t.TempDir(), "disk")
	n, err := Open(dir, time.Minute, slog.Default())
	if err != nil {
		t.Fatal(err)
	}
	defer n.Close()
	if err := n.Load(""); err != nil {
		t.Fatal(err)
	}
	if _, err := n.MountDisks([]DiskConfig{{Path: disk, Tier: "hot"}}); err != nil {
		t.Fatal(err)
	}
	if open := append(openFiles(t, dir), openFiles(t, disk)...); open != nil {
		t.Errorf("other users can read %q", open)
	}
}

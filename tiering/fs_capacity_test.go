package tiering_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testdisk"
	"github.com/tarnlake/tarn/tiering"
)

func TestLimitedDirectory(t *testing.T) {
	disk := tiering.Host
	dir := t.TempDir()
	for i := range 256 { // as on a disk, so that the usage is followed instead of counted
		kit.NoError(t, os.Mkdir(filepath.Join(dir, fmt.Sprint(i)), 0o700))
	}
	write := func(name string, bytes int) error {
		file, err := disk.Create(filepath.Join(dir, name), 0o600)
		if err != nil {
			return err
		}
		defer file.Close()
		_, err = file.Write(make([]byte, bytes))
		return err
	}
	wantFree := func(kib int64) {
		t.Helper()
		kit.WantEqual(t, "the free KiB", kit.Must(disk.Space(dir)).Free>>10, kib)
	}

	testdisk.Limit(t, dir, 64<<10)
	kit.NoError(t, write("a", 1))
	kit.NoError(t, write("b", 8<<10))
	wantFree(52)
	kit.WantEqual(t, "OSFS has no limit", kit.Must(tiering.OSFS{}.Space(dir)).Total > 64<<10, true)
	kit.NoError(t, disk.Rename(filepath.Join(dir, "a"), filepath.Join(dir, "b")))
	wantFree(60)

	testdisk.Fill(t, dir, 100)
	kit.WantEqual(t, "ENOSPC without blocks", errors.Is(write("c", 1), syscall.ENOSPC), true)
	kit.NoError(t, disk.Remove(filepath.Join(dir, "b")))
	wantFree(4)

	testdisk.Free(t, dir)
	wantFree(64)
	testdisk.FillInodes(t, dir)
	kit.WantEqual(t, "ENOSPC without inodes", errors.Is(write("d", 0), syscall.ENOSPC), true)
}

func TestLackOfFileDescriptorsIsNoFaultOfTheDisk(t *testing.T) {
	dir := t.TempDir()
	kit.NoError(t, tiering.Format(tiering.OSFS{}, dir, "cluster", "disk"))
	disk := kit.Must(tiering.Mount(tiering.OSFS{}, dir, "cluster"))
	err := disk.Change(func() error { return syscall.EMFILE })
	kit.WantEqual(t, "the write has failed", errors.Is(err, syscall.EMFILE), true)
	kit.NoError(t, disk.Suspect())
}

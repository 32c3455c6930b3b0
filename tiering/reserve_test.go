package tiering_test

import (
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"syscall"
	"testing"

	. "github.com/tarnlake/tarn/tiering"
	"github.com/tarnlake/tarn/tiering/crashfs"
)

func TestPurposesShareTheReserve(t *testing.T) {
	_, m := newFullable(t, 1_000_000)
	m.SetReserve(-1)
	commit(t, m, "large", strings.Repeat("x", 940_000))
	left := []int64{ForData: 50_000, ForUpload: 37_500, ForCleanup: 25_000, ForDeletion: 12_500}
	for purpose, wantFree := range left {
		for n := 0; ; n++ {
			w, err := m.CreateFor(Purpose(purpose), fmt.Sprintf("%d-%d", purpose, n))
			if errors.Is(err, ErrDiskFull) {
				break
			}
			if err != nil {
				t.Fatal(err)
			}
			_, writeErr := w.Write(make([]byte, 1000))
			if _, err := w.Commit(); err != nil || writeErr != nil {
				t.Fatal(err, writeErr)
			}
		}
		if s, err := m.Space(); err != nil || s.Free > wantFree || s.Free < wantFree-1000 {
			t.Errorf("purpose %d leaves %d bytes, %v; want about %d", purpose, s.Free, err, wantFree)
		}
	}
}

func TestRefusedFileMakesSpaceShort(t *testing.T) {
	disk, m := newFullable(t, 4<<20)
	m.SetReserve(-1)
	commit(t, m, "a", strings.Repeat("x", 2<<20))
	if m.IsShortOfSpace() {
		t.Error("a disk that is half full is short of space")
	}

	w, err := m.Create("b")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := w.Write(make([]byte, 2<<20-100_000)); !errors.Is(err, ErrDiskFull) {
		t.Errorf("one write that reaches into the reserve: %v; want ErrDiskFull", err)
	}
	if err := w.Abort(); err != nil || !m.IsShortOfSpace() {
		t.Errorf("after the refusal: %v; want that space is short", err)
	}
	disk.SetCapacity(8 << 20)
	if m.IsShortOfSpace() {
		t.Error("space is short, although the file would fit now")
	}
}

// fsWithoutInodes cannot create a directory in the trash.
type fsWithoutInodes struct{ FS }

func (f fsWithoutInodes) Mkdir(path string, mode fs.FileMode) error {
	if strings.Contains(path, "/trash/") {
		return syscall.ENOSPC
	}
	return f.FS.Mkdir(path, mode)
}

func TestTrashWithoutInodes(t *testing.T) {
	m := format(t, fsWithoutInodes{crashfs.New()})
	commit(t, m, "a", "rows")
	if err := m.Trash("a", 7); err != nil {
		t.Error(err)
	}
	if _, err := m.Open("a"); !IsNotExist(err) || m.Suspect() != nil {
		t.Errorf("got %v, and the disk is suspect: %v; want that the file is gone", err, m.Suspect())
	}
}

package vault

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/tarnlake/tarn/test/kit"
	"golang.org/x/sys/unix"
)

// Ordinary extended attributes stand in for the virtual ones of LTFS.
func TestTape(t *testing.T) {
	root := t.TempDir()
	dir := filepath.Join(root, "vault")
	kit.NoError(t, os.Mkdir(dir, 0o700))
	for _, path := range []string{root, dir} {
		if err := unix.Setxattr(path, tapeAttribute, []byte("an id"), 0); err != nil {
			t.Skipf("needs extended attributes: %v", err)
		}
	}

	v := openDir(t, dir)
	write(t, v, 1, 6)
	if _, err := unix.Getxattr(root, syncAttribute, nil); err != nil {
		t.Errorf("the index was not written: %v", err)
	}
	kit.NoError(t, v.Repack(func(f Ref) bool { return f.Base == "1.seg" }))
	kit.WantEqual(t, "the volume stays as it is", v.Has(fileOf(t, 6).Ref()), true)
}

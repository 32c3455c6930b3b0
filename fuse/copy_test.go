package fuse

import (
	"io"
	"io/fs"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/buckettest"
)

// TestTarAndCopy: commits while tar runs do not make it fail, and the owner of a copy may change and remove it.
func TestTarAndCopy(t *testing.T) {
	l := newBucketLake(t)
	l.put("folder/sub/file", buckettest.RandomContent(1, 1<<18))
	l.sql("CREATE TABLE t (k BIGINT, v TEXT) PARTITION BY (k)")
	l.sql("INSERT INTO t VALUES (1, '" + strings.Repeat("x", 1<<18) + "'), (2, 'y')")
	root := filepath.Join(l.mount(0), "..", "..")

	for _, dir := range []string{".buckets/photos/folder", "t", ".snapshot", ".at/2"} {
		var messages kit.Buffer
		tar := exec.Command("tar", "-C", filepath.Join(root, dir), "-cf", "-", ".")
		tar.Stderr = &messages
		archive := kit.Must(tar.StdoutPipe())
		kit.NoError(t, tar.Start())
		_, _ = archive.Read(make([]byte, 1)) // tar has begun, and blocks because the archive exceeds the pipe
		l.put("elsewhere", dir)
		l.sql("INSERT INTO t (k) VALUES (1)")
		names(t, root) // the mount has seen the commits
		kit.Must(io.Copy(io.Discard, archive))
		if err := tar.Wait(); err != nil {
			t.Errorf("tar of %s: %v, %s", dir, err, messages.String())
		}

		target := filepath.Join(t.TempDir(), "copy")
		cp := exec.Command("sh", "-c", `cd "$0" && cp -r . "$1"`, filepath.Join(root, dir), target)
		if out, err := cp.CombinedOutput(); err != nil {
			t.Errorf("cp of %s: %v, %s", dir, err, out)
		}
		kit.NoError(t, filepath.Walk(target, func(path string, info fs.FileInfo, err error) error {
			if err == nil && info.Mode()&0o200 == 0 {
				t.Errorf("the copy of %s has %s with the mode %s", dir, path, info.Mode())
			}
			return err
		}))
	}
}

package fuse

import (
	"os"
	"path/filepath"
	"runtime"
	"testing"
	"time"

	"github.com/tarnlake/tarn/test/kit"
)

// TestForgottenInodes holds an inode as a lookup does before its response, while the kernel forgets it.
func TestForgottenInodes(t *testing.T) {
	l := newBucketLake(t)
	l.put("k", "x")
	opts := Options{Buckets: l.c, CacheDir: t.TempDir(), Refresh: time.Hour}
	s := kit.Must(Mount(t.Context(), t.TempDir(), l.c, opts))
	defer s.Unmount()
	inodes := s.fs.inodes
	countReferences := func() int {
		runtime.GC()
		inodes.mu.Lock()
		defer inodes.mu.Unlock()
		inodes.sweep(&s.fs.opened)
		count := len(inodes.current)
		for range s.fs.opened.nodes.Range {
			count++
		}
		return count
	}

	kit.Must(os.ReadFile(filepath.Join(s.Dir(), bucketsName, "photos", "k")))
	kit.WantEqual(t, "references while the kernel has the inode", countReferences(), 2)

	found := inodes.get(kit.Must(s.fs.bucket(t.Context(), "photos")), "k")
	name, parent := found.Parent()
	kit.WantEqual(t, "the invalidation", parent.NotifyEntry(name), 0)
	kit.Await(t, "FORGET", func() bool { return parent.GetChild(name) == nil })
	kit.WantEqual(t, "references during the lookup", countReferences(), 2)
	runtime.KeepAlive(found)

	kit.Await(t, "the end of the inode", func() bool { return countReferences() == 0 })
}

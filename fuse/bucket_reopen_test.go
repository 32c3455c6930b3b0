package fuse

import (
	"io"
	"os"
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/test/kit"
	"golang.org/x/sys/unix"
)

func TestReopenedObjectIsFetchedOnlyForARead(t *testing.T) {
	l := newBucketLake(t)
	l.put("k", "old")
	server := serveLake(t, l.c, Options{Buckets: l.c, Scope: Scope{Bucket: "photos"}, Refresh: time.Hour})
	path := server.Dir() + "/k"
	kit.Must(os.ReadFile(path))
	hasContent := func() (isPinned bool) {
		n := server.fs.root.EmbeddedInode().GetChild("k").Operations().(*objectNode)
		n.guarded(func() { isPinned = n.handles[len(n.handles)-1].reader.pin.Load() != nil })
		return isPinned
	}

	var files []*os.File
	for _, other := range []string{"", "other"} { // in an unchanged bucket, and in a changed one
		if other != "" {
			l.put(other, "")
		}
		f := kit.Must(os.Open(path))
		defer f.Close()
		files = append(files, f)
		if hasContent() {
			t.Errorf("after a write of %q, open has fetched the content", other)
		}
	}

	l.put("k", "new!")
	if got := string(kit.Must(os.ReadFile(path))); got != "new!" {
		t.Errorf("after an overwrite the name has %q", got)
	}
	l.change(wire.DeleteObject, "k")
	for _, f := range files {
		kit.NoError(t, unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED))
		if got, err := io.ReadAll(f); string(got) != "old" {
			t.Errorf("an open file has %q, %v", got, err)
		}
	}
}

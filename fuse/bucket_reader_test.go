package fuse

import (
	"io"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/hanwen/go-fuse/v2/fuse"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/buckettest"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

// TestOpenFilesBlockNobody: one user opens more objects than a connection has calls. All of them stay readable, and
// another user neither waits nor loses the content of an overwritten object.
func unlistedFile(s *Server, table *wire.TableInfo) *objectNode {
	n := &objectNode{table: table}
	n.m = s.fs
	return n
}

func TestOpenFilesBlockNobody(t *testing.T) {
	l := newBucketLake(t)
	content := buckettest.RandomContent(1, 2*maxPinBytes)
	l.put("mine", content)
	l.put("theirs", content)
	opts := Options{Buckets: l.c, CacheDir: t.TempDir(), Refresh: time.Hour}
	s := kit.Must(Mount(t.Context(), t.TempDir(), l.c, opts))
	defer s.Unmount()

	other := fuse.NewContext(t.Context(), &fuse.Caller{Owner: fuse.Owner{Uid: uint32(os.Getuid() + 1)}})
	openAsOther := func(key string) *objectReader {
		head := kit.Must(l.c.HeadObject(other, "photos", wire.ObjectVersion{Key: key}))
		return kit.Must(unlistedFile(s, kit.Must(s.fs.bucket(other, "photos"))).openObject(other, head.Object))
	}
	before := openAsOther("theirs")
	l.put("theirs", "overwritten")

	files := make([]*os.File, 1100)
	for i := range files {
		files[i] = kit.Must(os.Open(filepath.Join(s.Dir(), bucketsName, "photos", "mine")))
		defer files[i].Close()
	}
	for _, r := range []*objectReader{before, openAsOther("mine")} {
		if got, err := r.read(other, 0, len(content)); string(got) != content {
			t.Errorf("the other user reads %d bytes, %v; want %d", len(got), err, len(content))
		}
		r.close()
	}
	if got, err := io.ReadAll(files[0]); string(got) != content {
		t.Errorf("the first file has %d bytes, %v; want %d", len(got), err, len(content))
	}
}

// TestReplacedObjectsThroughARestart: only the lease retains the contents, for a user with a row policy.
func TestReplacedObjectsThroughARestart(t *testing.T) {
	l := newBucketLake(t)
	node := l.node
	node.Config.Listen = node.Addr()
	l.sql("CREATE USER ana")
	l.sql("GRANT USAGE ON SCHEMA photos TO ana")
	l.sql("GRANT SELECT ON photos.objects TO ana")
	l.sql("CREATE POLICY own ON photos.objects USING (key <> 'secret')")
	l.put("secret", "x")
	content := buckettest.RandomContent(1, 2*maxPinBytes)
	keys := []string{"overwritten", "deleted", "renamed"}
	for _, key := range keys {
		l.put(key, content)
	}

	ana := l
	ana.c = node.DialAs("laptop", "ana")
	opts := Options{Buckets: ana.c, CacheDir: t.TempDir(), Logger: quiet, OutageTimeout: kit.Patience}
	s := kit.Must(Mount(t.Context(), t.TempDir(), ana.c, opts))
	defer s.Unmount()
	table := kit.Must(s.fs.bucket(t.Context(), "photos"))
	var readers []*objectReader
	for _, key := range keys {
		readers = append(readers, kit.Must(unlistedFile(s, table).openObject(t.Context(), l.head(key))))
	}
	for _, r := range readers {
		kit.Await(t, "the lease", func() bool { return s.fs.lease.Has(r.snapshot.Objects, r.snapshot.Chunks) })
	}

	l.put("overwritten", "new")
	l.change(wire.DeleteObject, "deleted")
	rename := wire.ObjectChange{Op: wire.RenameObject, From: "renamed", Object: wire.Object{Key: "moved"}}
	kit.Must(l.c.ChangeObjects(t.Context(), "photos", rename))
	node.Stop()
	node.Start()
	testnode.Call(t, node.Client, wire.ActionExpire, wire.Expire{All: true})
	for _, r := range readers {
		for _, event := range []string{"a restart", "an eviction"} {
			if got, err := r.read(t.Context(), 0, len(content)); string(got) != content {
				t.Fatalf("%s has %d bytes after %s, %v; want %d", r.object.Key, len(got), event, err, len(content))
			}
			r.pin.Load().release()
		}
	}

	secret := kit.Must(ana.c.OpenObjectAt(t.Context(), "photos", "secret", *readers[0].snapshot))
	defer secret.Close()
	kit.WantEqual(t, "a hidden key in the snapshot", secret.Refusal, wire.NoSuchKey)
}

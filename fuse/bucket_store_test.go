package fuse

import (
	"io"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

// lossyConn is a connection whose writes can be dropped.
type lossyConn struct {
	net.Conn
	isMuted atomic.Bool
}

func (c *lossyConn) Write(p []byte) (int, error) {
	if c.isMuted.Load() {
		return len(p), nil
	}
	return c.Conn.Write(p)
}

// startLossyProxy forwards connections to a node, and stores the latest one in current.
func startLossyProxy(t *testing.T, node string, current *atomic.Pointer[lossyConn]) (addr string) {
	listener := kit.Must(net.Listen("tcp", "127.0.0.1:0"))
	t.Cleanup(func() { listener.Close() })
	forward := func(to, from net.Conn) {
		_, _ = io.Copy(to, from)
		to.Close()
	}
	go func() {
		for {
			accepted, err := listener.Accept()
			if err != nil {
				return
			}
			near := &lossyConn{Conn: accepted}
			far := kit.Must(net.Dial("tcp", node))
			current.Store(near)
			go forward(near, far)
			go forward(far, near)
		}
	}()
	return listener.Addr().String()
}

// TestLostResponses breaks the connection after each commit, before the mount has its response.
func TestLostResponses(t *testing.T) {
	needMount(t)
	node := testnode.Start(t, daemon.Config{})
	l := bucketLake{T: t, node: node, c: node.Client}
	options := wire.BucketOptions{Versioning: wire.VersioningEnabled}
	testnode.Call(t, l.c, wire.ActionCreateBucket, wire.AlterBucket{Name: "photos", Options: options})
	var current atomic.Pointer[lossyConn]
	c := testnode.Dial(t, startLossyProxy(t, node.Addr(), &current))
	s := kit.Must(Mount(t.Context(), t.TempDir(), c, Options{Buckets: c, CacheDir: t.TempDir(), Refresh: time.Hour}))
	defer s.Unmount()
	store := objectStore{s.fs, kit.Must(s.fs.bucket(t.Context(), "photos"))}

	loseResponse := func(what string, change func() (wire.Object, error)) (o wire.Object) {
		before := l.countVersions("")
		conn := current.Load()
		conn.isMuted.Store(true)
		done := make(chan error, 1)
		go func() {
			var err error
			o, err = change()
			done <- err
		}()
		kit.Await(t, what, func() bool { return l.countVersions("") > before })
		conn.Close()
		kit.NoError(t, <-done)
		kit.WantEqual(t, "versions after the "+what, l.countVersions(""), before+1)
		return o
	}
	l.put("a", "old") // so that the rename adds a delete marker
	o := loseResponse("upload", func() (wire.Object, error) {
		next := fileState{size: 1}.nextObject(l.head("a")) // with an mtime, so that the rename is one request
		return store.put(next, strings.NewReader("x"), l.head("a"))
	})
	o = loseResponse("rename", func() (wire.Object, error) { return store.rename(o, "b", true) })
	l.wantStored("b", "x")
	loseResponse("delete", func() (wire.Object, error) { return o, store.delete(o) })
}

func TestTagsSetDuringAnUploadAreKept(t *testing.T) {
	l := newBucketLake(t)
	l.put("k", "old")
	s := kit.Must(Mount(t.Context(), t.TempDir(), l.c, Options{Buckets: l.c, CacheDir: t.TempDir()}))
	defer s.Unmount()
	store := objectStore{s.fs, kit.Must(s.fs.bucket(t.Context(), "photos"))}
	tagged := wire.Object{Key: "k", Tags: map[string]string{"secret": "yes"}}

	kit.Must(store.withCurrentMetadata(l.head("k"), func(current wire.Object) (wire.Object, error) {
		kit.Must(l.c.ChangeObjects(t.Context(), "photos", wire.ObjectChange{Op: wire.SetTags, Object: tagged}))
		return store.put(fileState{size: 3}.nextObject(current), strings.NewReader("new"), current)
	}))
	l.wantStored("k", "new")
	kit.WantEqual(t, "the tag", l.head("k").Tags["secret"], "yes")
}

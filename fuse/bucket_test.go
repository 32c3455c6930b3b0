package fuse

import (
	"crypto/md5"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testnode"
	"golang.org/x/sys/unix"
)

// bucketLake is a client of a node with the bucket photos.
type bucketLake struct {
	*testing.T
	node *testnode.Node
	c    *rpc.Client
}

func startLake(t *testing.T) bucketLake {
	needMount(t)
	node := testnode.StartSecured(t, daemon.Config{})
	return bucketLake{T: t, node: node, c: node.Client}
}

func newBucketLake(t *testing.T) bucketLake {
	l := startLake(t)
	kit.Must(0, rpc.Do(t.Context(), l.c, wire.ActionCreateBucket, wire.AlterBucket{Name: "photos"}))
	return l
}

func (l bucketLake) dial(as rpc.Option) bucketLake {
	l.c = kit.Must(rpc.Dial(l.Context(), l.node.Addr(), as))
	l.Cleanup(func() { l.c.Close() })
	return l
}

// mount returns the directory of the bucket.
func (l bucketLake) mount(refresh time.Duration) string {
	return filepath.Join(mountLake(l, l.c, Options{Buckets: l.c, Refresh: refresh}), bucketsName, "photos")
}

func (l bucketLake) put(key, content string) {
	kit.Must(l.c.PutObject(
		l.Context(),
		"photos",
		wire.ObjectChange{Op: wire.PutObject, Object: wire.Object{Key: key}},
		strings.NewReader(content),
		nil,
	))
}

func (l bucketLake) change(op wire.ObjectOp, keys ...string) {
	for some := range slices.Chunk(keys, wire.MaxObjectChanges) {
		var changes []wire.ObjectChange
		for _, key := range some {
			changes = append(changes, wire.ObjectChange{Op: op, Object: wire.Object{Key: key}})
		}
		kit.Must(l.c.ChangeObjects(l.Context(), "photos", changes...))
	}
}

func (l bucketLake) sql(text string) (rows [][]string) {
	for batch, err := range kit.Must(l.c.SQL(l.Context(), text)).Batches() {
		for i := range int(kit.Must(batch, err).NumRows()) {
			var row []string
			for _, column := range batch.Columns() {
				if blobs, is := column.(*array.Binary); is {
					row = append(row, etagOf(blobs.Value(i)))
				} else {
					row = append(row, strings.Clone(column.ValueStr(i)))
				}
			}
			rows = append(rows, row)
		}
	}
	return rows
}

func etagOf(content []byte) string { return fmt.Sprintf("%x", md5.Sum(content)) }

// listed returns the ETag of each key.
func (l bucketLake) listed() map[string]string {
	page := kit.Must(rpc.Call(l.Context(), l.c, wire.ActionListObjects, wire.ListObjects{
		Bucket: "photos",
		Limit:  wire.MaxListed,
	}))
	etags := map[string]string{}
	for _, o := range page.Objects {
		etags[o.Key] = o.ETag
	}
	return etags
}

// queried is like listed, from the column content.
func (l bucketLake) queried() map[string]string {
	etags := map[string]string{}
	for _, row := range l.sql("SELECT key, content FROM photos.objects") {
		etags[row[0]] = row[1]
	}
	return etags
}

// replayed is like listed, from the change feed.
func (l bucketLake) replayed() map[string]string {
	etags := map[string]string{}
	for _, row := range l.sql(
		`SELECT key, etag, _change_type FROM photos."objects$changes" ORDER BY _change_offset, _change_type DESC`,
	) {
		etags[row[0]] = row[1]
		if row[2] == "delete" {
			delete(etags, row[0])
		}
	}
	return etags
}

// walked is like listed, from the files in a directory. It also returns the path of each key.
func walked(dir string) (etags, paths map[string]string) {
	etags = map[string]string{}
	paths = map[string]string{}
	kit.Must(0, filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err == nil && !e.IsDir() {
			key := make([]byte, wire.MaxKeyBytes)
			key = key[:kit.Must(unix.Getxattr(path, "user.tarn.key", key))]
			etags[string(key)] = etagOf(kit.Must(os.ReadFile(path)))
			paths[string(key)] = strings.TrimPrefix(path, dir+"/")
		}
		return err
	}))
	return etags, paths
}

func namesIn(dir string) (names []string) {
	for _, e := range kit.Must(os.ReadDir(dir)) {
		names = append(names, e.Name())
	}
	return names
}

// TestOneLake compares SQL, the mount, the change feed and a restored backup with the listing of a bucket.
func TestOneLake(t *testing.T) {
	l := newBucketLake(t)
	l.sql("ALTER TABLE photos.objects SET (changes = '1 day')")
	long := strings.Repeat("ö", 200)
	want := map[string]string{
		"a": "a%file", "a/b": "a/b", "a//b": "a/%/b", "a/": "a/%%file", "a%file": "a%file%", "/root": "%/root",
		"../up": "..%/up", "x/.": "x/.%", "100%": "100%", "city=a%2Fb/part.csv": "city=a%2Fb/part.csv",
		"line\nbreak ☃": "line\nbreak ☃", long + "1": "", long + "2": "", long + "2/" + long: "",
	}
	for key := range want {
		l.put(key, "old")
		l.put(key, "content of "+key)
	}
	l.put("large", strings.Repeat("0123456789abcdefg", 200_000))
	l.put("empty", "")
	l.put("gone/deleted", "x")
	l.change(wire.DeleteObject, "gone/deleted")

	dir := l.mount(0)
	mounted, paths := walked(dir)
	for key, path := range want {
		if path != "" && paths[key] != path {
			t.Errorf("the key %q has the path %q; want %q", key, paths[key], path)
		}
	}
	root := namesIn(dir + "/../..")
	if !slices.Equal(root, []string{
		".arrow", ".at", ".buckets", ".csv", ".ndjson", ".status", "photos.objects$changes",
	}) {
		t.Errorf("the mount has %q", root)
	}
	for _, name := range []string{
		"gone", "a/b%", "100%%", "empty%file", "\xff", long[:222] + "%" + strings.Repeat("0", 32), "../missing",
		"../../photos.objects", "../../.at/2/photos.objects",
	} {
		if _, err := os.Stat(dir + "/" + name); !errors.Is(err, syscall.ENOENT) {
			t.Errorf("%q: %v", name, err)
		}
	}

	vault := t.TempDir()
	kit.Must(rpc.Call(t.Context(), l.c, wire.ActionCreateBackup, wire.CreateBackup{Vault: vault, New: true}))
	other := startLake(t)
	kit.Must(rpc.Call(t.Context(), other.c, wire.ActionRestoreBackup, wire.RestoreBackup{Vault: vault}))
	listed := l.listed()
	for name, got := range map[string]map[string]string{
		"SQL":                  l.queried(),
		"the mount":            mounted,
		"the change feed":      l.replayed(),
		"the restored listing": other.listed(),
		"the restored content": other.queried(),
	} {
		if len(got) != len(want)+2 || !maps.Equal(got, listed) {
			t.Errorf("%s has\n%q\nwant\n%q", name, got, listed)
		}
	}
}

func TestOpenObjectKeepsItsContent(t *testing.T) {
	l := newBucketLake(t)
	old := strings.Repeat("0123456789abcdefg", 200_000)
	l.put("k", old)
	dir := l.mount(time.Hour) // the kernel keeps the old inode
	f := kit.Must(os.Open(dir + "/k"))
	defer f.Close()

	l.put("k", "new")
	if got := string(kit.Must(os.ReadFile(dir + "/k"))); got != "new" {
		t.Errorf("after an overwrite the name has %d bytes", len(got))
	}
	l.change(wire.DeleteObject, "k")
	if _, err := os.Open(dir + "/k"); !errors.Is(err, syscall.ENOENT) {
		t.Errorf("after a delete: %v", err)
	}
	kit.Must(rpc.Call(t.Context(), l.c, wire.ActionExpire, wire.Expire{All: true}))
	if got := string(kit.Must(io.ReadAll(f))); got != old || kit.Must(f.Stat()).Size() != int64(len(old)) {
		t.Errorf("the open file has changed; it has %d bytes", len(got))
	}
	if err := os.WriteFile(dir+"/new", nil, 0o644); !errors.Is(err, syscall.EROFS) {
		t.Errorf("a write: %v", err)
	}
}

// TestLargeFolder has an object on its first page whose directory is on a later page.
func TestLargeFolder(t *testing.T) {
	l := newBucketLake(t)
	want := []string{"a", "a%file"}
	keys := []string{"d/", "d/a", "d/a/b"}
	for i := range 2100 {
		want = append(want, fmt.Sprintf("a-%04d", i))
		keys = append(keys, "d/"+want[len(want)-1])
	}
	l.change(wire.PutObject, keys...)

	d := kit.Must(os.Open(l.mount(0) + "/d"))
	defer d.Close()
	for range 2 {
		if got := slices.Sorted(slices.Values(kit.Must(d.Readdirnames(0)))); !slices.Equal(got, want) {
			t.Fatalf("%d names, first %q; want %d", len(got), got[:min(len(got), 3)], len(want))
		}
		kit.Must(d.Seek(0, io.SeekStart))
	}
}

func TestRightsInMountedBuckets(t *testing.T) {
	l := newBucketLake(t)
	for _, key := range []string{"ana/1", "ana/1/secret", "bob/secret", "secret"} {
		l.put(key, "x")
	}
	l.sql("CREATE USER ana")
	l.sql("GRANT USAGE ON SCHEMA photos TO ana")
	token := kit.Must(rpc.Call(
		t.Context(), l.c, wire.ActionCreateToken, wire.CreateToken{Name: "laptop", Role: "ana"},
	)).Text
	dir := l.dial(rpc.WithToken(token, kit.Must(l.c.Authorities(t.Context())))).mount(0)
	if names := namesIn(filepath.Dir(dir)); names != nil {
		t.Errorf("without a grant, the buckets are %q", names)
	}

	l.sql("GRANT SELECT ON photos.objects TO ana")
	l.sql("CREATE POLICY own ON photos.objects USING (key NOT LIKE '%secret')")
	_, paths := walked(dir)
	if !maps.Equal(paths, map[string]string{"ana/1": "ana/1"}) || !slices.Equal(namesIn(dir), []string{"ana"}) {
		t.Errorf("ana sees %q in %q", paths, namesIn(dir))
	}
	for _, name := range []string{"secret", "bob", "../../photos.objects"} {
		if _, err := os.Stat(dir + "/" + name); !errors.Is(err, syscall.ENOENT) {
			t.Errorf("%s: %v", name, err)
		}
	}

	f := kit.Must(os.Open(dir + "/ana/1"))
	defer f.Close()
	_, err := f.ReadAt(make([]byte, 1), 0)
	kit.Must(0, err)
	l.sql("REVOKE SELECT ON photos.objects FROM ana")
	for deadline := time.Now().Add(time.Minute); err == nil &&
		time.Now().Before(deadline); time.Sleep(time.Millisecond) {
		_, err = f.ReadAt(make([]byte, 1), 0)
	}
	if !errors.Is(err, syscall.ESTALE) {
		t.Errorf("a cached page after the revocation: %v", err)
	}
}

package daemon

import (
	"bytes"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"math/rand/v2"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/iotest"
	"time"

	"github.com/tarnlake/tarn/client"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/expr"
	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/fuse"
	"github.com/tarnlake/tarn/tiering"
)

// testBucket is a client of the bucket photos.
type testBucket struct {
	t testing.TB
	c *client.Client
}

const photos = "photos"

func createBucket(t testing.TB, c *client.Client, o wire.BucketOptions) testBucket {
	t.Helper()
	if err := client.Do(t.Context(), c, wire.ActionCreateBucket, wire.AlterBucket{Name: photos, Options: o}); err != nil {
		t.Fatal(err)
	}
	return testBucket{t, c}
}

func newBucketNode(t *testing.T, disks int, o wire.BucketOptions) (*testNode, testBucket) {
	t.Parallel()
	r := newMergingNode(t, disks, 256<<20)
	return r, createBucket(t, r.c, o)
}

func (b testBucket) alter(o wire.BucketOptions) error {
	return client.Do(b.t.Context(), b.c, wire.ActionAlterBucket, wire.AlterBucket{Name: photos, Options: o})
}

func objectChange(op wire.ObjectOp, key string) wire.ObjectChange {
	return wire.ObjectChange{Op: op, Object: wire.Object{Key: key}}
}

// write applies a change. It may be called from any goroutine.
func (b testBucket) write(c wire.ObjectChange, content []byte) wire.ObjectResult {
	b.t.Helper()
	c.Object.Size = int64(len(content))
	r, err := b.c.PutObject(b.t.Context(), photos, c, bytes.NewReader(content), nil)
	if err != nil {
		b.t.Errorf("%s %q: %v", c.Op, c.Object.Key, err)
	}
	return r
}

// want applies a change, and expects a refusal or "".
func (b testBucket) want(refusal wire.Refusal, c wire.ObjectChange, content string) wire.Object {
	b.t.Helper()
	r := b.write(c, []byte(content))
	if r.Refusal != refusal {
		b.t.Errorf("%s %q: got the refusal %q; want %q", c.Op, c.Object.Key, r.Refusal, refusal)
	}
	return r.Object
}

func (b testBucket) put(key, content string) wire.Object {
	b.t.Helper()
	return b.want("", objectChange(wire.PutObject, key), content)
}

// get returns the content of a version, or the refusal or error in brackets.
func (b testBucket) get(key string, version *int64) string {
	r, err := b.c.OpenObject(b.t.Context(), photos, wire.ObjectVersion{Key: key, Version: version})
	if err != nil {
		return fmt.Sprintf("[%s]", fault.FromError(err).Code)
	}
	defer r.Close()
	if r.Refusal != "" {
		return fmt.Sprintf("[%s]", r.Refusal)
	}
	content, err := io.ReadAll(io.NewSectionReader(r, 0, r.Object.Size))
	if err != nil {
		return fmt.Sprintf("[%s]", fault.FromError(err).Code)
	}
	return string(content)
}

func (b testBucket) wantContent(key, want string) {
	b.t.Helper()
	if got := b.get(key, nil); got != want {
		b.t.Errorf("object %q has %d bytes, %.60q; want %d bytes, %.60q", key, len(got), got, len(want), want)
	}
}

// list returns all pages of a listing as text: the objects of each page, then its prefixes.
func (b testBucket) list(req wire.ListObjects) (objects []wire.Object, prefixes []string) {
	b.t.Helper()
	for req.Bucket = photos; ; {
		page, err := client.Call(b.t.Context(), b.c, wire.ActionListObjects, req)
		if n := len(page.Objects) + len(page.Prefixes); err != nil || page.IsTruncated && n != req.Limit {
			b.t.Fatalf("%+v: %d entries, %v", req, n, err)
		}
		objects = append(objects, page.Objects...)
		prefixes = append(prefixes, page.Prefixes...)
		if !page.IsTruncated {
			return objects, prefixes
		}
		req.After = page.After
		req.AfterID = page.AfterID
	}
}

func (b testBucket) wantKeys(of, want string) {
	b.t.Helper()
	objects, _ := b.list(wire.ListObjects{Of: of, Limit: 2})
	var keys []string
	for _, o := range objects {
		keys = append(keys, o.Key)
	}
	wantEqual(b.t, "the listing "+of, strings.Join(keys, " "), want)
}

func randomContent(seed byte, size int) string {
	content := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{seed}).Read(content)
	return string(content)
}

// base64Of returns a BLOB as a query result shows it.
func base64Of(content string) string { return base64.StdEncoding.EncodeToString([]byte(content)) }

func (r *testNode) wantChunks(want int) {
	r.t.Helper()
	r.want(`SELECT count(*) FROM photos."objects$chunks"`, fmt.Sprint(want))
}

func TestSmallObjectsAreMergedIntoStripes(t *testing.T) {
	t.Parallel()
	r := newMergingNode(t, 6, 0) // merges between slow uploads would leave segments that are too small for a stripe
	b := createBucket(t, r.c, wire.BucketOptions{})
	for i := range 60 {
		b.put(fmt.Sprint(i), randomContent(byte(i), wire.ChunkBytes))
	}
	r.stop()
	r.merge = 256 << 20
	r.start()
	b.c = r.c
	r.until("a stripe with parity", func(view *catalog.State) bool {
		return slices.ContainsFunc(orPanic(view.Table("photos.objects$chunks")).Segments(), func(seg *catalog.Segment) bool {
			at, _ := view.Topology.Locate(seg.ID)
			return len(at.Stripe.Data) == 4
		})
	})
	for i := range 60 {
		b.wantContent(fmt.Sprint(i), randomContent(byte(i), wire.ChunkBytes))
	}
}

func TestLargeObjects(t *testing.T) {
	r, b := newBucketNode(t, 6, wire.BucketOptions{})
	for i, size := range []int{0, 1, wire.ChunkBytes - 1, wire.ChunkBytes, wire.ChunkBytes + 1, 33<<20 + 5} {
		content := randomContent(byte(i), size)
		b.put("known size", content)
		b.wantContent("known size", content)
		r.wantChunks((size + wire.ChunkBytes - 1) / wire.ChunkBytes)
	}
	view := r.node.engine.Catalog.View()
	for seg := range orPanic(view.Table("photos.objects$chunks")).All() {
		if at, _ := view.Topology.Locate(seg.ID); len(at.Stripe.Parity) == 0 {
			t.Errorf("segment %s of a large object is not in a stripe with parity", seg.ID)
		}
	}

	open := orPanic(r.c.OpenObject(t.Context(), photos, wire.ObjectVersion{Key: "known size"}))
	defer open.Close()
	content := randomContent(9, 3<<20+7)
	orPanic(r.c.PutObject(t.Context(), photos, objectChange(wire.PutObject, "known size"), iotest.HalfReader(strings.NewReader(content)), nil))
	b.wantContent("known size", content)
	piece := make([]byte, 100)
	if _, err := open.ReadAt(piece, 9<<20-50); err != nil || string(piece) != randomContent(5, 33<<20+5)[9<<20-50:][:100] {
		t.Errorf("an open object has changed after an overwrite: %v", err)
	}
}

// segmentFiles returns the names of the data files on the node's disks.
func (r *testNode) segmentFiles() map[string]bool {
	names := map[string]bool{}
	for _, d := range r.disks {
		for _, path := range orPanic(filepath.Glob(filepath.Join(d.Path, "data", "*", "*"))) {
			names[filepath.Base(path)] = true
		}
	}
	return names
}

func TestFailedUploadsLeaveNothing(t *testing.T) {
	t.Parallel()
	r := newTestNode(t, 6)
	b := createBucket(t, r.c, wire.BucketOptions{})
	b.put("k", "old")
	before := r.segmentFiles()

	content := randomContent(1, 34<<20)
	cut := errors.New("the connection was cut")
	put := objectChange(wire.PutObject, "k")
	for _, size := range []int64{0, 40 << 20} {
		put.Object.Size = size
		if _, err := r.c.PutObject(t.Context(), photos, put, io.MultiReader(strings.NewReader(content), iotest.ErrReader(cut)), nil); err != cut {
			t.Errorf("a cut body: %v", err)
		}
	}
	if _, err := r.c.PutObject(t.Context(), photos, put, strings.NewReader(content), nil); !fault.IsCode(err, fault.BadInput) {
		t.Errorf("a short body: %v", err)
	}
	put.If.Absent = true
	b.want(wire.PreconditionFailed, put, content)

	r.until("the uploads' files to be discarded", func(*catalog.State) bool { return maps.Equal(r.segmentFiles(), before) })
	b.wantContent("k", "old")
	r.wantChunks(1)
}

// onRead is an empty reader with a side effect.
type onRead func()

func (f onRead) Read([]byte) (int, error) {
	f()
	return 0, io.EOF
}

// putInterrupted uploads a large object, and calls interrupt when the node has written a part of it.
func (r *testNode) putInterrupted(interrupt func()) error {
	half := randomContent(1, 34<<20)
	body := io.MultiReader(strings.NewReader(half), onRead(func() {
		r.until("the upload's files", func(*catalog.State) bool { return len(r.segmentFiles()) > 0 })
		interrupt()
	}), strings.NewReader(half))
	_, err := r.c.PutObject(r.t.Context(), photos, objectChange(wire.PutObject, "k"), body, nil)
	return err
}

func (r *testNode) wantEmptyBucket() {
	r.t.Helper()
	testBucket{r.t, r.c}.wantKeys("", "")
	r.wantChunks(0)
	r.until("the upload's files to be discarded", func(*catalog.State) bool { return len(r.segmentFiles()) == 0 })
}

func TestPutOnFullDisk(t *testing.T) {
	t.Parallel()
	r := newTestNode(t, 1)
	createBucket(t, r.c, wire.BucketOptions{})
	err := r.putInterrupted(func() { r.node.engine.Shards.LocalDisks()[0].SetWatermarks(tiering.Watermarks{1e-9, 1e-9, 1e-9, 1e-9}) })
	if !fault.IsCode(err, fault.DiskFull) {
		t.Errorf("the disk fills during an upload: %v", err)
	}
	for _, size := range []int{1, 3 << 20} {
		if _, err := r.c.PutObject(t.Context(), photos, objectChange(wire.PutObject, "k"), bytes.NewReader(make([]byte, size)), nil); !fault.IsCode(err, fault.DiskFull) {
			t.Errorf("%d bytes: %v", size, err)
		}
	}
	r.wantEmptyBucket()
}

func TestStopDuringUpload(t *testing.T) {
	t.Parallel()
	r := newTestNode(t, 1)
	createBucket(t, r.c, wire.BucketOptions{})
	if r.putInterrupted(r.stop) == nil {
		t.Error("the upload succeeds")
	}
	r.start()
	r.wantEmptyBucket()
}

func TestRetentionEndsBeforeYear10000(t *testing.T) {
	r, b := newBucketNode(t, 1, wire.BucketOptions{Versioning: wire.VersioningEnabled, ObjectLock: &wire.DefaultRetention{}})
	put := objectChange(wire.PutObject, "k")
	put.Object.Retention = wire.Retention{Mode: wire.Governance, Until: time.Date(9999, 12, 31, 23, 0, 0, 0, time.FixedZone("", -3600))}
	if _, err := r.c.PutObject(t.Context(), photos, put, strings.NewReader("x"), nil); err == nil || !strings.Contains(err.Error(), "before the year 10000") {
		t.Errorf("the year 10000 in UTC: %v", err)
	}
	put.Object.Retention.Until = put.Object.Retention.Until.Add(-time.Second)
	if got := b.want("", put, "x").Retention.Until; !got.Equal(put.Object.Retention.Until) {
		t.Errorf("the last second of 9999 has become %v", got)
	}
}

func TestMultipartUpload(t *testing.T) {
	r, b := newBucketNode(t, 1, wire.BucketOptions{})
	create := objectChange(wire.CreateUpload, "k")
	create.Object.Tags = map[string]string{"kind": "cat"}
	upload := b.want("", create, "").Sequence
	other := b.want("", create, "").Sequence
	putPart := func(upload int64, number int, content string) wire.ObjectPart {
		part := b.want("", wire.ObjectChange{Op: wire.PutPart, Object: wire.Object{Key: "k"}, Upload: upload, Part: number}, content)
		return wire.ObjectPart{Number: number, Content: part.Content}
	}
	large := randomContent(1, 2<<20+3)
	stale := putPart(upload, 1, "stale")
	parts := []wire.ObjectPart{putPart(upload, 1, large), putPart(upload, 7, ""), putPart(upload, 10, "end")}
	putPart(upload, 2, "unused")
	putPart(other, 1, "aborted")
	b.wantKeys(wire.ListUploads, "k k")
	if list := orPanic(client.Call(t.Context(), r.c, wire.ActionListParts, wire.ListParts{Bucket: photos, Key: "k", Upload: upload, After: 1, Limit: 2})); !list.IsTruncated || list.Parts[1].Number != 7 {
		t.Errorf("the parts after the first: %+v", list)
	}

	complete := wire.ObjectChange{Op: wire.CompleteUpload, Object: wire.Object{Key: "k", Parts: []wire.ObjectPart{stale}}, Upload: upload}
	b.want(wire.InvalidPart, complete, "")
	complete.Object.Parts = parts
	b.want("", complete, "")
	b.want(wire.NoSuchUpload, complete, "")
	b.want("", wire.ObjectChange{Op: wire.AbortUpload, Object: wire.Object{Key: "k"}, Upload: other}, "")
	b.wantContent("k", large+"end")
	b.wantKeys(wire.ListUploads, "")
	r.want("SELECT size, count(content) FROM photos.objects GROUP BY size", "2097158|1")
	r.want(`SELECT count(*) FROM photos."objects$parts"`, "0")
	r.wantChunks(4)
	b.want("", objectChange(wire.DeleteObject, "k"), "")
	r.wantChunks(0)
}

// TestConcurrentConditionalPuts increments a counter by compare-and-set through three nodes.
func TestConcurrentConditionalPuts(t *testing.T) {
	c := newTestCluster(t, 3)
	createBucket(t, c.dial(0), wire.BucketOptions{}).put("counter", "")
	var wg sync.WaitGroup
	var won atomic.Int64
	for i := range 6 {
		b := testBucket{t, c.dial(i % 3)}
		wg.Go(func() {
			for range 10 {
				old := orPanic(b.c.HeadObject(t.Context(), photos, wire.ObjectVersion{Key: "counter"})).Object
				put := objectChange(wire.PutObject, "counter")
				put.If.ETag = old.ETag
				if b.write(put, make([]byte, old.Size+1)).Refusal == "" {
					won.Add(1)
				}
			}
			b.put(fmt.Sprint("large", i), randomContent(byte(i), 2<<20))
		})
	}
	wg.Wait()

	b := testBucket{t, c.dial(1)}
	b.wantContent("counter", string(make([]byte, won.Load())))
	for i := range 6 {
		b.wantContent(fmt.Sprint("large", i), randomContent(byte(i), 2<<20))
	}
}

func TestObjectLock(t *testing.T) {
	r, b := newBucketNode(t, 1, wire.BucketOptions{Versioning: wire.VersioningEnabled, ObjectLock: &wire.DefaultRetention{Mode: wire.Compliance, Days: 1}})
	locked := b.put("k", "kept")
	on := func(op wire.ObjectOp, o wire.Object, bypass bool) wire.ObjectChange {
		return wire.ObjectChange{Op: op, Object: o, Version: &o.Version, BypassGovernance: bypass}
	}
	b.put("k", "newer")
	b.want("", objectChange(wire.DeleteObject, "k"), "")
	b.want(wire.ObjectLocked, on(wire.DeleteObject, locked, true), "")
	for _, weaker := range []wire.Retention{{}, {Mode: wire.Governance, Until: locked.Retention.Until}, {Mode: wire.Compliance, Until: time.Now().Add(time.Hour)}} {
		b.want(wire.ObjectLocked, on(wire.SetRetention, wire.Object{Key: "k", Version: locked.Version, Retention: weaker}, true), "")
	}
	locked.Retention.Until = locked.Retention.Until.AddDate(1, 0, 0)
	b.want("", on(wire.SetRetention, locked, false), "")

	put := objectChange(wire.PutObject, "g")
	put.Object.Retention = wire.Retention{Mode: wire.Governance, Until: time.Now().Add(time.Hour)}
	put.Object.LegalHold = wire.HoldOn
	governed := b.want("", put, "x")
	b.want(wire.ObjectLocked, on(wire.DeleteObject, governed, true), "")
	governed.LegalHold = wire.HoldOff
	b.want("", on(wire.SetLegalHold, governed, false), "")
	b.want(wire.ObjectLocked, on(wire.DeleteObject, governed, false), "")
	b.want("", on(wire.DeleteObject, governed, true), "")

	if err := b.alter(wire.BucketOptions{Versioning: wire.VersioningSuspended}); err == nil {
		t.Error("versioning was suspended")
	}
	if err := errors.Join(b.alter(wire.BucketOptions{Lifecycle: []wire.LifecycleRule{{NoncurrentDays: 1}}}), r.node.api.Buckets.Expire(t.Context(), time.Now().AddDate(0, 1, 0))); err != nil {
		t.Error(err)
	}
	for statement, text := range map[string]string{
		"DROP TABLE photos.objects":                                                   "not empty",
		"DROP SCHEMA photos CASCADE":                                                  "not empty",
		"CREATE OR REPLACE TABLE photos.objects (a INT)":                              "not empty",
		`DROP TABLE photos."objects$chunks"`:                                          "belongs to a bucket",
		`DELETE FROM photos."objects$versions"`:                                       "belongs to a bucket",
		`TRUNCATE photos."objects$chunks"`:                                            "belongs to a bucket",
		"UPDATE photos.objects SET size = 0":                                          "belongs to a bucket",
		"INSERT INTO photos.objects (key) VALUES ('x')":                               "belongs to a bucket",
		"ALTER TABLE photos.objects RENAME TO other":                                  "belongs to a bucket",
		"ALTER TABLE photos.objects DROP COLUMN retain_until":                         "belongs to a bucket",
		"ALTER TABLE photos.objects SET (storage_policy = 'hot; delete after 1 day')": "cannot delete objects",
	} {
		wantRefusal(t, r.c, statement, text)
	}
	if _, err := client.Call(t.Context(), r.c, wire.ActionRollback, wire.RollbackTable{Name: "photos.objects", To: expr.At{Version: 1}}); !fault.IsCode(err, fault.Unsupported) {
		t.Errorf("a rollback: %v", err)
	}
	wantEqual(t, "the locked version", b.get("k", &locked.Version), "kept")
}

func TestBucketLifecycle(t *testing.T) {
	r, b := newBucketNode(t, 1, wire.BucketOptions{Versioning: wire.VersioningEnabled, Lifecycle: []wire.LifecycleRule{
		{Prefix: "logs/", ExpireDays: 10},
		{Prefix: "logs/", NoncurrentDays: 20},
		{Prefix: "docs/", NoncurrentDays: 5, NewerNoncurrent: 1},
		{Tags: map[string]string{"tmp": "1"}, LargerThan: new(int64(1)), ExpireDays: 3},
		{Disabled: true, ExpireDays: 1},
	}})
	for _, key := range []string{"docs/a", "docs/a", "docs/a", "logs/a", "other"} {
		b.put(key, "x")
	}
	for key, content := range map[string]string{"tmp/small": "x", "tmp/large": "xx"} {
		b.want("", wire.ObjectChange{Op: wire.PutObject, Object: wire.Object{Key: key, Tags: map[string]string{"tmp": "1"}}}, content)
	}
	upload := b.want("", objectChange(wire.CreateUpload, "u"), "").Sequence
	b.want("", wire.ObjectChange{Op: wire.PutPart, Object: wire.Object{Key: "u"}, Upload: upload, Part: 1}, "part")

	for _, step := range []struct {
		days                       int
		current, versions, uploads string
	}{
		{2, "docs/a logs/a other tmp/large tmp/small", "docs/a docs/a docs/a logs/a other tmp/large tmp/small", "u"},
		{6, "docs/a logs/a other tmp/small", "docs/a docs/a logs/a other tmp/large tmp/large tmp/small", "u"},
		{11, "docs/a other tmp/small", "docs/a docs/a logs/a logs/a other tmp/large tmp/large tmp/small", ""},
		{21, "docs/a other tmp/small", "docs/a docs/a logs/a other tmp/large tmp/large tmp/small", ""},
		{22, "docs/a other tmp/small", "docs/a docs/a other tmp/large tmp/large tmp/small", ""},
	} {
		if err := r.node.api.Buckets.Expire(t.Context(), time.Now().AddDate(0, 0, step.days)); err != nil {
			t.Fatal(err)
		}
		b.wantKeys("", step.current)
		b.wantKeys(wire.ListVersions, step.versions)
		b.wantKeys(wire.ListUploads, step.uploads)
	}
	r.wantChunks(5)
}

func TestArchivedObjects(t *testing.T) {
	t.Parallel()
	clock := &fakeClock{}
	r := &testNode{t: t, dir: t.TempDir(), clock: clock.config()}
	r.addDisks(2)
	r.start()
	r.addVault("tape")
	b := createBucket(t, r.c, wire.BucketOptions{Lifecycle: []wire.LifecycleRule{{Transitions: []wire.Transition{{Days: 30, StorageClass: "GLACIER"}}}}})
	b.put("restored", "a")
	b.put("deleted", "b")
	restore := wire.RestoreObject{Bucket: photos, ObjectVersion: wire.ObjectVersion{Key: "restored"}, Days: 1}
	wantEqual(t, "a restore on disk", orPanic(client.Call(t.Context(), r.c, wire.ActionRestoreObject, restore)).Refusal, wire.NotArchived)
	archived := func(rows int64) {
		r.until("archived chunks", func(view *catalog.State) bool {
			_ = r.node.archiver.Step(t.Context())
			n := int64(0)
			for seg := range orPanic(view.Table("photos.objects$chunks")).InVaults() {
				if seg.IsArchived() {
					n += seg.LiveRows()
				}
			}
			return n == rows
		})
	}
	clock.passed.Store(int64(10 * 365 * 24 * time.Hour))
	archived(2)

	b.wantContent("restored", "[ARCHIVED]")
	t.Run("mount", func(t *testing.T) {
		m, err := fuse.Mount(t.Context(), t.TempDir(), r.c, fuse.Options{Buckets: r.c, CacheDir: t.TempDir(), Logger: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Skip("cannot mount here:", err)
		}
		defer m.Unmount()
		cat := exec.Command("cat", m.Dir()+"/.buckets/photos/restored")
		cat.Env = []string{"LC_ALL=C"}
		if out, _ := cat.CombinedOutput(); !strings.Contains(strings.ToLower(string(out)), syscall.ENOMEDIUM.Error()) {
			t.Errorf("cat of an archived object: %s", out)
		}
	})
	b.want("", objectChange(wire.DeleteObject, "deleted"), "")
	if err := r.node.api.Buckets.Expire(t.Context(), r.node.clock.Now()); err != nil {
		t.Fatal(err)
	}
	archived(1)
	orPanic(client.Call(t.Context(), r.c, wire.ActionRestoreObject, restore))
	archived(0)
	b.wantContent("restored", "a")
	if o := orPanic(r.c.HeadObject(t.Context(), photos, restore.ObjectVersion)).Object; o.StorageClass != "GLACIER" || o.RestoredUntil.IsZero() {
		t.Errorf("the restored object is %+v", o)
	}

	clock.passed.Add(int64(2 * 24 * time.Hour))
	archived(1)
	orPanic(client.Call(t.Context(), r.c, wire.ActionRestoreRows, wire.RestoreRows{Table: "photos.objects", For: time.Hour, Wait: true}))
	b.wantContent("restored", "a")

	until := func() time.Time {
		return orPanic(r.c.HeadObject(t.Context(), photos, restore.ObjectVersion)).Object.RestoredUntil
	}
	first := until()
	restore.Days += 30
	orPanic(client.Call(t.Context(), r.c, wire.ActionRestoreObject, restore))
	if !until().After(first.AddDate(0, 0, 29)) {
		t.Errorf("a longer restore ends at %v; the first ended at %v", until(), first)
	}
}

func TestBucketAsTable(t *testing.T) {
	r, b := newBucketNode(t, 2, wire.BucketOptions{})
	r.query("ALTER TABLE photos.objects SET (changes = '1 day')")
	b.put("a", "one")
	first := r.query("SELECT version FROM system.tables WHERE name = 'photos.objects'")[0]
	b.put("a", "two")
	b.put("b", "")
	b.put("huge", string(make([]byte, wire.MaxContentBytes+1)))
	r.want("SELECT key, content FROM photos.objects WHERE size < 10 ORDER BY key", "a|"+base64Of("two")+" b|")
	r.want("SELECT key FROM photos.objects WHERE key < 'h' AND content = 'two'", "a")
	r.want("SELECT count(content) FROM photos.objects WHERE key <> 'huge'", "2")
	r.want("SELECT content FROM photos.objects AS OF VERSION "+first, base64Of("one"))
	wantRefusal(t, r.c, "SELECT * FROM photos.objects", "more than 64 MiB")
	b.want("", objectChange(wire.DeleteObject, "huge"), "")
	r.want(`SELECT _change_type, key FROM photos."objects$changes" ORDER BY _change_offset, 1 DESC`, "insert|a update_preimage|a update_postimage|a insert|b insert|huge delete|huge")

	large := randomContent(1, 2<<20)
	b.put("large", large)
	vault := t.TempDir()
	orPanic(client.Call(t.Context(), r.c, wire.ActionCreateBackup, wire.CreateBackup{Vault: vault, New: true}))
	other := newTestNode(t, 1)
	orPanic(client.Call(t.Context(), other.c, wire.ActionRestoreBackup, wire.RestoreBackup{Vault: vault}))
	restored := testBucket{t, other.c}
	restored.put("new", "after the restore")
	restored.wantKeys("", "a b large new")
	restored.wantContent("a", "two")
	restored.wantContent("large", large)

	if err := client.Do(t.Context(), r.c, wire.ActionDropBucket, wire.BucketName{Name: photos}); fault.FromError(err).State != fault.DependentObjects {
		t.Errorf("the drop of a bucket with objects: %v", err)
	}
	r.query("DROP TABLE photos.objects")
	b.wantContent("a", "[TABLE_NOT_FOUND]")
	orPanic(client.Call(t.Context(), r.c, wire.ActionUndropTable, wire.UndropTable{Name: "photos.objects"}))
	b.wantContent("a", "two")
}

func TestRightsOnBuckets(t *testing.T) {
	c := newTestCluster(t, 1)
	admin := createBucket(t, c.dial(0), wire.BucketOptions{Versioning: wire.VersioningEnabled})
	for _, key := range []string{"ana/1", "bob/secret", "secret"} {
		admin.put(key, "x")
	}
	admin.want("", objectChange(wire.CreateUpload, "bob/secret"), "")
	runScript(t, admin.c, "CREATE USER ana; GRANT USAGE ON SCHEMA photos TO ana")
	ana := testBucket{t, c.dialAs(0, "laptop", "ana")}
	ana.wantContent("ana/1", "[TABLE_NOT_FOUND]")

	runScript(t, admin.c, "GRANT SELECT, INSERT ON photos.objects TO ana; CREATE POLICY own ON photos.objects USING (key LIKE 'ana/%')")
	ana.wantContent("ana/1", "x")
	ana.wantContent("secret", "[no such key]")
	ana.put("ana/2", "y")
	ana.want(wire.AccessDenied, objectChange(wire.PutObject, "ana/1"), "overwritten")
	ana.want(wire.AccessDenied, objectChange(wire.PutObject, "new"), randomContent(1, 2<<20))
	for _, op := range []wire.ObjectOp{wire.PutObject, wire.CreateUpload} {
		ana.want(wire.AccessDenied, wire.ObjectChange{Op: op, Object: wire.Object{Key: "ana/held", LegalHold: wire.HoldOn}}, "")
	}
	runScript(t, admin.c, "GRANT UPDATE, DELETE ON photos.objects TO ana")
	ana.put("ana/1", "overwritten")
	for _, op := range []wire.ObjectOp{wire.PutObject, wire.DeleteObject, wire.SetTags, wire.CreateUpload} {
		ana.want(wire.AccessDenied, objectChange(op, "secret"), "")
		ana.want(wire.AccessDenied, objectChange(op, "missing"), "")
	}
	ana.wantKeys(wire.ListVersions, "ana/1 ana/1 ana/2")
	ana.wantKeys(wire.ListUploads, "")
	_, prefixes := ana.list(wire.ListObjects{Delimiter: "/", Limit: 5})
	wantEqual(t, "the prefixes", fmt.Sprint(prefixes), "[ana/]")
	wantSQL(t, ana.c, "SELECT key, content FROM photos.objects ORDER BY key", "ana/1|"+base64Of("overwritten")+";ana/2|"+base64Of("y"))
	wantRefusal(t, ana.c, `SELECT count(*) FROM photos."objects$chunks"`, "permission denied")

	user := wire.User{ID: orPanic(ana.c.WhoAmI(t.Context())).ID}
	putFor := func(gateway *client.Client, ctx context.Context) error {
		_, err := gateway.ChangeObjects(ctx, photos, objectChange(wire.PutObject, "ana/3"))
		return err
	}
	writing := c.dialAs(0, "s3", "write-gateway")
	for name, err := range map[string]error{
		"a read-only gateway":  putFor(c.dialAs(0, "iceberg", "gateway"), client.For(t.Context(), user)),
		"a gateway on its own": putFor(writing, t.Context()),
		"a reader":             putFor(c.dialAs(0, "r", "reader"), t.Context()),
	} {
		if !fault.IsCode(err, fault.PermissionDenied) {
			t.Errorf("%s: %v", name, err)
		}
	}
	if err := putFor(writing, client.For(t.Context(), user)); err != nil {
		t.Error(err)
	}
	writer := wire.User{ID: orPanic(c.dialAs(0, "w", "writer").WhoAmI(t.Context())).ID}
	if err := client.Do(client.For(t.Context(), writer), writing, wire.ActionCreateBucket, wire.AlterBucket{Name: "second"}); err != nil {
		t.Error(err)
	}
	if _, err := trySQL(client.For(t.Context(), writer), writing, "CREATE TABLE t (a INT)"); !fault.IsCode(err, fault.PermissionDenied) {
		t.Errorf("SQL through an object gateway: %v", err)
	}
}

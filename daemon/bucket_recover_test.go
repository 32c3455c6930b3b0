package daemon

import (
	"os"
	"reflect"
	"testing"
	"time"

	"github.com/tarnlake/tarn/client"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/fault"
)

// loadLaterObjects loads the later rows of the bucket, and returns the numbers of loaded and skipped versions.
func (b testBucket) loadLaterObjects() (counts [2]int64) {
	for _, rows := range orPanic(client.Call(b.t.Context(), b.c, wire.ActionLaterRows, wire.None{})).Tables {
		done := orPanic(client.Call(b.t.Context(), b.c, wire.ActionLoadLaterRows, wire.LoadLaterRows{ID: rows.ID}))
		counts[0] += done.Rows
		counts[1] += done.Skipped
	}
	return counts
}

func (b testBucket) putPart(key string, upload int64, number int, content string) wire.ObjectPart {
	part := b.want("", wire.ObjectChange{Op: wire.PutPart, Object: wire.Object{Key: key}, Upload: upload, Part: number}, content)
	return wire.ObjectPart{Number: number, Content: part.Content}
}

func (b testBucket) head(o wire.Object) wire.Object {
	return orPanic(b.c.HeadObject(b.t.Context(), photos, wire.ObjectVersion{Key: o.Key, Version: &o.Version})).Object
}

func TestLaterObjectVersions(t *testing.T) {
	t.Parallel()
	r := newTestNode(t, 2)
	b := createBucket(t, r.c, compliance)
	large := randomContent(1, 2*wire.ChunkBytes+1)
	old := b.put("a", "checkpointed")
	upload := b.want("", objectChange(wire.CreateUpload, "parts"), "").Sequence
	parts := []wire.ObjectPart{b.putPart("parts", upload, 2, "second")}
	r.checkpoint()

	parts = []wire.ObjectPart{b.putPart("parts", upload, 1, large), parts[0]}
	later := []wire.Object{
		old, b.put("a", "later"), b.put("large", large), b.put("empty", ""), b.put("b", "first"), b.put("b", "second"),
		b.want("", wire.ObjectChange{Op: wire.CompleteUpload, Object: wire.Object{Key: "parts", Parts: parts}, Upload: upload}, ""),
	}
	b.want("", wire.ObjectChange{Op: wire.SetTags, Object: wire.Object{Key: "b", Tags: map[string]string{"k": "v"}}}, "")
	longer := wire.Retention{Mode: wire.Compliance, Until: old.Retention.Until.Add(time.Hour)}
	b.want("", wire.ObjectChange{Op: wire.SetRetention, Object: wire.Object{Key: "a", Retention: longer}, Version: &old.Version}, "")
	for i, o := range later {
		later[i] = b.head(o)
	}
	r.crash()
	r.recoverFromDisks()

	b.c = r.c
	b.wantContent("a", "checkpointed")
	if next := b.put("a", "newest"); next.Version <= later[1].Version {
		t.Errorf("the version %d was used again", next.Version)
	}
	wantEqual(t, "the loaded and skipped versions", b.loadLaterObjects(), [2]int64{6, 0})
	for i, want := range []string{"checkpointed", "later", large, "", "first", "second", large + "second"} {
		o := later[i]
		if got := b.head(o); !reflect.DeepEqual(got, o) || b.get(o.Key, &o.Version) != want {
			t.Errorf("got %+v; want %+v, and its content", got, o)
		}
		b.want(wire.ObjectLocked, wire.ObjectChange{Op: wire.DeleteObject, Object: o, Version: &o.Version}, "")
	}
	b.wantContent("a", "newest")
	b.wantContent("b", "second")
	b.wantKeys(wire.ListUploads, "")
	r.wantChunks(12)
}

func TestLaterObjectsWithoutVersioning(t *testing.T) {
	t.Parallel()
	r := newTestNode(t, 2)
	b := createBucket(t, r.c, wire.BucketOptions{})
	b.put("a", "checkpointed")
	r.checkpoint()
	b.put("a", "replaced")
	b.put("a", "later")
	b.put("b", "later")
	b.put("torn", "without its chunk")
	var torn catalog.SegmentID
	for seg := range orPanic(r.node.engine.Catalog.View().Table("photos.objects$chunks")).All() {
		torn = max(torn, seg.ID)
	}
	for _, d := range r.node.engine.Shards.LocalDisks() {
		failOn(t, os.Remove(d.Path(catalog.SegmentFile(torn).String())))
	}
	r.crash()
	r.recoverFromDisks()

	b.c = r.c
	b.put("b", "newest")
	wantEqual(t, "the loaded and skipped versions", b.loadLaterObjects(), [2]int64{1, 1})
	b.wantKeys(wire.ListVersions, "a b")
	b.wantContent("a", "later")
	b.wantContent("b", "newest")
	r.wantChunks(2)
}

func TestLaterBucket(t *testing.T) {
	t.Parallel()
	r := newTestNode(t, 2)
	r.checkpoint()
	b := createBucket(t, r.c, compliance)
	locked := b.put("a", "first")
	b.put("a", "second")
	r.crash()
	r.recoverFromDisks()

	b.c = r.c
	wantEqual(t, "the loaded and skipped versions", b.loadLaterObjects(), [2]int64{2, 0})
	b.wantContent("a", "second")
	b.want(wire.ObjectLocked, wire.ObjectChange{Op: wire.DeleteObject, Object: locked, Version: &locked.Version}, "")
	if _, err := trySQL(t.Context(), r.c, "DROP TABLE photos.objects"); err == nil {
		t.Error("a bucket with locked versions was dropped")
	}
}

func TestLaterBucketWithTakenName(t *testing.T) {
	t.Parallel()
	r := newTestNode(t, 2)
	createBucket(t, r.c, wire.BucketOptions{}).put("a", "of the first bucket")
	r.checkpoint()
	r.must(&catalog.DropTable{Name: wire.BucketTable(photos)})
	b := createBucket(t, r.c, wire.BucketOptions{})
	b.put("a", "of the second bucket")
	r.crash()
	r.recoverFromDisks()

	b.c = r.c
	later := orPanic(client.Call(t.Context(), r.c, wire.ActionLaterRows, wire.None{})).Tables[0]
	_, err := client.Call(t.Context(), r.c, wire.ActionLoadLaterRows, wire.LoadLaterRows{ID: later.ID})
	r.wantCode(err, fault.Conflict)
	r.query("DROP TABLE photos.objects")
	wantEqual(t, "the loaded and skipped versions", b.loadLaterObjects(), [2]int64{1, 0})
	b.wantContent("a", "of the second bucket")
}

package bucket_test

import (
	"os"
	"reflect"
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/client"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/buckettest"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

// loadLaterObjects loads the later rows of the bucket, and returns the numbers of loaded and skipped versions.
func loadLaterObjects(b buckettest.Bucket) (counts [2]int64) {
	for _, rows := range kit.Must(client.Call(b.T.Context(), b.Client, wire.ActionLaterRows, wire.None{})).Tables {
		done := kit.Must(client.Call(
			b.T.Context(), b.Client, wire.ActionLoadLaterRows, wire.LoadLaterRows{ID: rows.ID},
		))
		counts[0] += done.Rows
		counts[1] += done.Skipped
	}
	return counts
}

func head(b buckettest.Bucket, o wire.Object) wire.Object {
	return kit.Must(b.Client.HeadObject(b.T.Context(), buckettest.Name, wire.ObjectVersion{
		Key:     o.Key,
		Version: &o.Version,
	})).Object
}

func TestLaterObjectVersions(t *testing.T) {
	t.Parallel()
	r := testnode.StartWithDisks(t, 2)
	b := buckettest.Create(t, r.Client, compliance)
	large := buckettest.RandomContent(1, 2*wire.ChunkBytes+1)
	old := b.Put("a", "checkpointed")
	upload := b.Want("", buckettest.Change(wire.CreateUpload, "parts"), "").Sequence
	parts := []wire.ObjectPart{b.PutPart("parts", upload, 2, "second")}
	r.Checkpoint()

	parts = []wire.ObjectPart{b.PutPart("parts", upload, 1, large), parts[0]}
	later := []wire.Object{
		old, b.Put("a", "later"), b.Put("large", large), b.Put("empty", ""), b.Put("b", "first"), b.Put("b", "second"),
		b.Want(
			"",
			wire.ObjectChange{Op: wire.CompleteUpload, Object: wire.Object{Key: "parts", Parts: parts}, Upload: upload},
			"",
		),
	}
	b.Want(
		"", wire.ObjectChange{Op: wire.SetTags, Object: wire.Object{Key: "b", Tags: map[string]string{"k": "v"}}}, "",
	)
	longer := wire.Retention{Mode: wire.Compliance, Until: old.Retention.Until.Add(time.Hour)}
	b.Want(
		"",
		wire.ObjectChange{
			Op:      wire.SetRetention,
			Object:  wire.Object{Key: "a", Retention: longer},
			Version: &old.Version,
		},
		"",
	)
	for i, o := range later {
		later[i] = head(b, o)
	}
	r.Crash()
	r.RecoverFromDisks()

	b.Client = r.Client
	b.WantContent("a", "checkpointed")
	if next := b.Put("a", "newest"); next.Version <= later[1].Version {
		t.Errorf("the version %d was used again", next.Version)
	}
	kit.WantEqual(t, "the loaded and skipped versions", loadLaterObjects(b), [2]int64{6, 0})
	for i, want := range []string{"checkpointed", "later", large, "", "first", "second", large + "second"} {
		o := later[i]
		if got := head(b, o); !reflect.DeepEqual(got, o) || b.Get(o.Key, &o.Version) != want {
			t.Errorf("got %+v; want %+v, and its content", got, o)
		}
		b.Want(wire.ObjectLocked, wire.ObjectChange{Op: wire.DeleteObject, Object: o, Version: &o.Version}, "")
	}
	b.WantContent("a", "newest")
	b.WantContent("b", "second")
	b.WantKeys(wire.ListUploads, "")
	wantChunks(r, 12)
}

func TestLaterObjectsWithoutVersioning(t *testing.T) {
	t.Parallel()
	r := testnode.StartWithDisks(t, 2)
	b := buckettest.Create(t, r.Client, wire.BucketOptions{})
	b.Put("a", "checkpointed")
	r.Checkpoint()
	b.Put("a", "replaced")
	b.Put("a", "later")
	b.Put("b", "later")
	b.Put("torn", "without its chunk")
	var torn catalog.SegmentID
	for seg := range kit.Must(r.Engine.Catalog.View().Table("photos.objects$chunks")).All() {
		torn = max(torn, seg.ID)
	}
	for _, d := range r.Engine.Shards.LocalDisks() {
		kit.NoError(t, os.Remove(d.Path(catalog.SegmentFile(torn).String())))
	}
	r.Crash()
	r.RecoverFromDisks()

	b.Client = r.Client
	b.Put("b", "newest")
	kit.WantEqual(t, "the loaded and skipped versions", loadLaterObjects(b), [2]int64{1, 1})
	b.WantKeys(wire.ListVersions, "a b")
	b.WantContent("a", "later")
	b.WantContent("b", "newest")
	wantChunks(r, 2)
}

func TestLaterBucket(t *testing.T) {
	t.Parallel()
	r := testnode.StartWithDisks(t, 2)
	r.Checkpoint()
	b := buckettest.Create(t, r.Client, compliance)
	locked := b.Put("a", "first")
	b.Put("a", "second")
	r.Crash()
	r.RecoverFromDisks()

	b.Client = r.Client
	kit.WantEqual(t, "the loaded and skipped versions", loadLaterObjects(b), [2]int64{2, 0})
	b.WantContent("a", "second")
	b.Want(wire.ObjectLocked, wire.ObjectChange{Op: wire.DeleteObject, Object: locked, Version: &locked.Version}, "")
	if _, err := testnode.TrySQL(t.Context(), r.Client, "DROP TABLE photos.objects"); err == nil {
		t.Error("a bucket with locked versions was dropped")
	}
}

func TestLaterBucketWithTakenName(t *testing.T) {
	t.Parallel()
	r := testnode.StartWithDisks(t, 2)
	buckettest.Create(t, r.Client, wire.BucketOptions{}).Put("a", "of the first bucket")
	r.Checkpoint()
	r.Commit(&catalog.DropTable{Name: wire.BucketTable(buckettest.Name)})
	b := buckettest.Create(t, r.Client, wire.BucketOptions{})
	b.Put("a", "of the second bucket")
	r.Crash()
	r.RecoverFromDisks()

	b.Client = r.Client
	later := kit.Must(client.Call(t.Context(), r.Client, wire.ActionLaterRows, wire.None{})).Tables[0]
	_, err := client.Call(t.Context(), r.Client, wire.ActionLoadLaterRows, wire.LoadLaterRows{ID: later.ID})
	r.WantCode(err, fault.Conflict)
	r.Query("DROP TABLE photos.objects")
	kit.WantEqual(t, "the loaded and skipped versions", loadLaterObjects(b), [2]int64{1, 0})
	b.WantContent("a", "of the second bucket")
}

package bucket_test

import (
	"fmt"
	"reflect"
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/buckettest"
	"github.com/tarnlake/tarn/test/kit/testnode"
	"github.com/tarnlake/tarn/test/kit/testshard"
)

// loadLaterObjects loads the later rows of the bucket, checks the numbers of loaded and skipped versions, and returns
// the bucket that has them.
func loadLaterObjects(b buckettest.Bucket, loaded, skipped int64) buckettest.Bucket {
	b.T.Helper()
	var counts [2]int64
	for _, rows := range kit.Must(rpc.Call(b.T.Context(), b.Client, wire.ActionLaterRows, wire.None{})).Tables {
		done := kit.Must(rpc.Call(
			b.T.Context(), b.Client, wire.ActionLoadLaterRows, wire.LoadLaterRows{ID: rows.ID},
		))
		counts[0] += done.Rows
		counts[1] += done.Skipped
		if done.IsBucket {
			b.Other = naming.BucketOf(done.Table)
		}
	}
	kit.WantEqual(b.T, "the loaded and skipped versions", counts, [2]int64{loaded, skipped})
	return b
}

func head(b buckettest.Bucket, o wire.Object) wire.Object {
	return kit.Must(b.Client.HeadObject(b.T.Context(), b.Name(), wire.ObjectVersion{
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
	// This also writes a checkpoint.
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
	separate := loadLaterObjects(b, 6, 0)
	for i, want := range []string{"checkpointed", "later", large, "", "first", "second", large + "second"} {
		o := later[i]
		in := separate
		if o.Version == old.Version {
			in = b
		}
		if got := head(in, o); !reflect.DeepEqual(got, o) || in.Get(o.Key, &o.Version) != want {
			t.Errorf("got %+v; want %+v, and its content", got, o)
		}
		in.Want(wire.ObjectLocked, wire.ObjectChange{Op: wire.DeleteObject, Object: o, Version: &o.Version}, "")
	}
	b.WantContent("a", "newest")
	b.WantKeys(wire.ListVersions, "a a")
	b.WantKeys(wire.ListUploads, "parts")
	wantChunks(r, 3)
	separate.WantContent("b", "second")
	r.Want(fmt.Sprintf(`SELECT count(*) FROM %q."objects$chunks"`, separate.Name()), "10")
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
		testshard.Remove(t, d, topology.SegmentFile(torn).String())
	}
	r.Crash()
	r.RecoverFromDisks()

	b.Client = r.Client
	b.Put("b", "newest")
	separate := loadLaterObjects(b, 1, 1)
	b.WantKeys(wire.ListVersions, "a b")
	b.WantContent("a", "checkpointed")
	separate.WantKeys(wire.ListVersions, "a")
	separate.WantContent("a", "later")
	b.WantContent("b", "newest")
	wantChunks(r, 2)
}

// TestLaterObjectsStayDeleted deletes an object before a recovery, and another after it.
func TestLaterObjectsStayDeleted(t *testing.T) {
	t.Parallel()
	for _, isRecreated := range []bool{false, true} {
		r := testnode.StartWithDisks(t, 1)
		r.Checkpoint()
		b := buckettest.Create(t, r.Client, wire.BucketOptions{})
		if !isRecreated {
			r.Checkpoint()
		}
		for _, key := range []string{"before", "after", "missing"} {
			b.Put(key, "later")
		}
		b.Want("", buckettest.Change(wire.DeleteObject, "before"), "")
		r.Crash()
		r.RecoverFromDisks()

		b.Client = r.Client
		if isRecreated {
			buckettest.Create(t, r.Client, wire.BucketOptions{})
		}
		b.Put("after", "newest")
		b.Want("", buckettest.Change(wire.DeleteObject, "after"), "")
		loadLaterObjects(b, 3, 0).WantContent("missing", "later")
		b.WantKeys(wire.ListVersions, "")
	}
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
	loadLaterObjects(b, 2, 0)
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
	r.Commit(&catalog.DropTable{Name: naming.BucketTable(buckettest.Name)})
	b := buckettest.Create(t, r.Client, wire.BucketOptions{})
	b.Put("a", "of the second bucket")
	r.Crash()
	r.RecoverFromDisks()

	b.Client = r.Client
	later := kit.Must(rpc.Call(t.Context(), r.Client, wire.ActionLaterRows, wire.None{})).Tables[0]
	_, err := rpc.Call(t.Context(), r.Client, wire.ActionLoadLaterRows, wire.LoadLaterRows{ID: later.ID})
	r.WantCode(err, fault.Conflict)
	r.Query("DROP TABLE photos.objects")
	loadLaterObjects(b, 1, 0)
	b.WantContent("a", "of the second bucket")
}

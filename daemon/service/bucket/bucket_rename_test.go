package bucket_test

import (
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/buckettest"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

func setMode(key, mode string) wire.ObjectChange {
	c := buckettest.Change(wire.SetMetadata, key)
	c.Object.Metadata = map[string]string{"mode": mode}
	return c
}

func TestRename(t *testing.T) {
	t.Parallel()
	r := testnode.StartWithDisks(t, 1)
	b := buckettest.Create(t, r.Client, wire.BucketOptions{})
	content := buckettest.RandomContent(1, wire.ChunkBytes+1)
	old := b.Put("a", content)
	b.Put("b", "replaced")
	kit.WantEqual(t, "the sequence with new metadata", b.Want("", setMode("a", "600"), "").Sequence, old.Sequence)

	stale := setMode("a", "777")
	stale.If.Sequence = old.Sequence + 1
	b.Want(wire.PreconditionFailed, stale, "")
	b.Want(wire.NoSuchKey, setMode("missing", "600"), "")
	b.Want(wire.NoSuchKey, buckettest.Rename("missing", "b"), "")
	rename := buckettest.Rename("a", "b")
	rename.If.Absent = true
	b.Want(wire.PreconditionFailed, rename, "")
	rename.If.Absent = false
	rename.IfFrom = stale.If
	b.Want(wire.PreconditionFailed, rename, "")

	version := func() catalog.Version { return kit.Must(r.Engine.Catalog.View().Table("photos.objects")).Version }
	before := version()
	rename.IfFrom.Sequence = old.Sequence
	b.Want("", rename, "")
	kit.WantEqual(t, "the commits of a rename", version()-before, 1)
	b.WantKeys(wire.ListVersions, "b")
	b.WantContent("b", content)
	wantChunks(r, 2)
	listed, _ := b.List(wire.ListObjects{Limit: 1, WithMetadata: true})
	if o := listed[0]; o.Metadata["mode"] != "600" || o.Content != old.Content || o.ETag != old.ETag {
		t.Errorf("%+v has become %+v", old, o)
	}

	_, err := r.Client.ChangeObjects(t.Context(), b.Name(), buckettest.Rename("b", "b"))
	r.WantCode(err, fault.InvalidArgument)
	_, err = r.Client.ChangeObjects(t.Context(), naming.TablesBucket, rename)
	r.WantCode(err, fault.Unsupported)

	// The changes of one call keep their order, although the first rename needs a later commit.
	kit.Must(r.Client.ChangeObjects(t.Context(), b.Name(),
		buckettest.Change(wire.PutObject, "a"), buckettest.Rename("a", "b"), buckettest.Rename("b", "c")))
	b.WantKeys("", "c")
	wantChunks(r, 0)
}

func TestRenameWithVersionsAndLocks(t *testing.T) {
	t.Parallel()
	r, b := buckettest.StartNode(t, 1, wire.BucketOptions{
		Versioning: wire.VersioningEnabled,
		ObjectLock: &wire.DefaultRetention{},
	})
	older := b.Put("a", "older")
	b.Put("a", "moved")
	replaced := b.Put("b", "replaced")
	b.Want("", buckettest.Rename("a", "between"), "")
	moved := b.Want("", buckettest.Rename("between", "b"), "")
	b.WantKeys(wire.ListVersions, "a a b b")
	b.WantContent("a", "[no such key]")
	b.WantContent("b", "moved")
	kit.WantEqual(t, "the older source", b.Get("a", &older.Version), "older")
	kit.WantEqual(t, "the replaced version", b.Get("b", &replaced.Version), "replaced")
	b.Want("", wire.ObjectChange{Op: wire.DeleteObject, Object: moved, Version: &moved.Version}, "")
	b.WantContent("b", "replaced")
	wantChunks(r, 2)

	for _, locked := range []wire.Object{
		{Key: "held", LegalHold: wire.HoldOn},
		{Key: "retained", Retention: wire.Retention{Mode: wire.Governance, Until: time.Now().Add(time.Hour)}},
	} {
		b.Want("", wire.ObjectChange{Op: wire.PutObject, Object: locked}, "locked")
		b.Want(wire.ObjectLocked, buckettest.Rename(locked.Key, "c"), "")
		b.Want(wire.ObjectLocked, buckettest.Rename("b", locked.Key), "")
		b.Want(wire.ObjectLocked, setMode(locked.Key, "600"), "")
	}
	b.WantKeys("", "b held retained")
}

func TestRenameKeepsTheAge(t *testing.T) {
	t.Parallel()
	clock := &testnode.FakeClock{}
	r := testnode.NewManual(t, daemon.Config{Clock: clock.Config()})
	r.AddDisks(1)
	r.Start()
	r.AddVault("tape")
	b := buckettest.Create(t, r.Client, wire.BucketOptions{
		Versioning: wire.VersioningEnabled,
		Lifecycle: []wire.LifecycleRule{{
			Transitions:    []wire.Transition{{Days: 30, StorageClass: "GLACIER"}},
			ExpireDays:     50,
			NoncurrentDays: 20,
		}},
	})
	b.Put("a", "moved")
	replaced := b.Put("b", "replaced")
	clock.Passed.Store(int64(40 * 24 * time.Hour))
	kit.Must(r.Client.SetClock(t.Context())) // confirms the leap
	b.Want("", buckettest.Rename("a", "between"), "")
	b.Want("", buckettest.Rename("between", "b"), "")

	listed, _ := b.List(wire.ListObjects{Limit: 1})
	kit.WantEqual(t, "the listed class", listed[0].StorageClass, "GLACIER")
	head := kit.Must(r.Client.HeadObject(t.Context(), b.Name(), wire.ObjectVersion{Key: "b"}))
	kit.WantEqual(t, "the class", head.Object.StorageClass, "GLACIER")

	kit.NoError(t, r.Services.Buckets.Expire(auth.AsNode(t.Context()), r.Clock.Now().AddDate(0, 0, 12)))
	b.WantKeys("", "")
	kit.WantEqual(t, "the version that is noncurrent for 12 days", b.Get("b", &replaced.Version), "replaced")
}

func TestRenameNeedsRightsOnBothKeys(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		c := testnode.NewCluster(t, 1)
		admin := buckettest.Create(t, c.Dial(0), wire.BucketOptions{})
		for _, key := range []string{"ana/1", "ana/2", "bob/1"} {
			admin.Put(key, key)
		}
		testnode.RunScript(t, admin.Client, `CREATE USER ana; GRANT USAGE ON SCHEMA photos TO ana;
			GRANT SELECT, INSERT, UPDATE, DELETE ON photos.objects TO ana;
			CREATE POLICY own ON photos.objects USING (key LIKE 'ana/%')`)
		ana := buckettest.Bucket{T: t, Client: c.DialAs(0, "laptop", "ana")}
		ana.Want(wire.AccessDenied, buckettest.Rename("bob/1", "ana/3"), "")
		ana.Want(wire.AccessDenied, buckettest.Rename("bob/missing", "ana/3"), "")
		ana.Want(wire.AccessDenied, buckettest.Rename("ana/1", "bob/2"), "")
		ana.Want(wire.AccessDenied, setMode("bob/1", "777"), "")

		rename := buckettest.Rename("ana/1", "ana/2")
		for _, privilege := range []string{"SELECT", "INSERT", "UPDATE", "DELETE"} {
			testnode.RunScript(t, admin.Client, "REVOKE "+privilege+" ON photos.objects FROM ana")
			results, err := ana.Client.ChangeObjects(t.Context(), ana.Name(), rename)
			isRefused := err == nil && results[0].Refusal == wire.AccessDenied
			if !isRefused && !fault.IsCode(err, fault.PermissionDenied) {
				t.Errorf("without %s: %+v, %v", privilege, results, err)
			}
			testnode.RunScript(t, admin.Client, "GRANT "+privilege+" ON photos.objects TO ana")
		}
		ana.Want("", rename, "")
		admin.WantKeys("", "ana/2 bob/1")
	})
}

func TestLaterRenames(t *testing.T) {
	t.Parallel()
	r := testnode.StartWithDisks(t, 2)
	b := buckettest.Create(t, r.Client, wire.BucketOptions{})
	b.Put("a.tmp", "checkpointed")
	r.Checkpoint()
	b.Put("b.tmp", "later")
	b.Want("", buckettest.Rename("a.tmp", "a"), "")
	b.Want("", buckettest.Rename("b.tmp", "b"), "")
	r.Crash()
	r.RecoverFromDisks()

	b.Client = r.Client
	separate := loadLaterObjects(b, 2, 1) // the content of b.tmp belongs to b
	separate.WantKeys(wire.ListVersions, "a b")
	separate.WantContent("a", "checkpointed")
	separate.WantContent("b", "later")
}

package bucket_test

import (
	"cmp"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/objdef"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/buckettest"
	"github.com/tarnlake/tarn/test/kit/kafkatest"
	"github.com/tarnlake/tarn/test/kit/testnode"
	"github.com/tarnlake/tarn/test/kit/webhooktest"
	"github.com/twmb/franz-go/pkg/kmsg"
)

var compliance = wire.BucketOptions{
	Versioning: wire.VersioningEnabled,
	ObjectLock: &wire.DefaultRetention{Mode: wire.Compliance, Years: 1},
}

func TestWebhookTellsOfNewObjects(t *testing.T) {
	t.Parallel()
	r, b := buckettest.StartNode(t, 1, wire.BucketOptions{Versioning: wire.VersioningEnabled})
	b.Put("in/earlier", "x")
	r.Query("ALTER TABLE photos.objects SET (changes = '1 day')")
	hook := webhooktest.NewReceiver(t, r.Client, wire.CreateWebhook{
		WebhookName: wire.WebhookName{Table: "photos.objects", Name: "new"},
		Where:       "key LIKE 'in/%'",
	})
	put := buckettest.Change(wire.PutObject, "in/a")
	put.Object.Tags = map[string]string{"kind": "cat"}
	b.Want("", put, "secret")
	b.Put("out/a", "x")
	b.Put("in/a", "longer secret")
	b.Want("", buckettest.Change(wire.DeleteObject, "in/a"), "")
	r.Until("three events", func(*catalog.State) bool { return hook.Has(3, 0)() })

	hook.Set(func() {
		for i, want := range [][]string{
			{"cmap[] ", "size:6", "cat"},
			{"umap[", "size:6", "size:13"},
			{"dmap[", "size:13"},
		} {
			got := hook.Changes[i]
			if !strings.HasPrefix(got, want[0]) || strings.Contains(got, " content:") ||
				slices.ContainsFunc(append(want, "key:in/a"), func(s string) bool {
					return !strings.Contains(got, s)
				}) {
				t.Errorf("event %d is %s; want %q, and no content", i, got, want)
			}
		}
	})
}

func TestBucketOnSecondSite(t *testing.T) {
	t.Parallel()
	primaryNode := testnode.StartWithDisks(t, 1)
	secondNode := testnode.StartWithDisks(t, 1)
	vault := t.TempDir()
	primary := buckettest.Create(t, primaryNode.Client, compliance)
	second := buckettest.Bucket{T: t, Client: secondNode.Client}
	step := func() {
		primaryNode.BackUpTo(vault)
		kit.Must(secondNode.Follow(vault))
	}
	large := buckettest.RandomContent(1, 2<<20+1)
	locked := primary.Put("a", large)
	primary.Put("b", "b")
	step()
	second.WantContent("a", large)

	primary.Put("a", "new")
	primary.Want("", buckettest.Change(wire.DeleteObject, "b"), "")
	upload := primary.Want("", buckettest.Change(wire.CreateUpload, "u"), "").Sequence
	part := primary.Want(
		"", wire.ObjectChange{Op: wire.PutPart, Object: wire.Object{Key: "u"}, Upload: upload, Part: 1}, "part",
	)
	step()
	second.WantKeys(wire.ListVersions, "a a b b")
	secondNode.Want("SELECT key, content FROM photos.objects", "a|"+base64Of("new"))
	for _, content := range []string{"small", large} {
		_, err := secondNode.Client.PutObject(
			t.Context(), buckettest.Name, buckettest.Change(wire.PutObject, "c"), strings.NewReader(content), nil,
		)
		if !fault.IsCode(err, fault.ReadOnly) {
			t.Errorf("a PUT of %d bytes on the second site: %v", len(content), err)
		}
	}

	lost := primary.Put("c", "not replicated")
	kit.Must(rpc.Call(t.Context(), secondNode.Client, wire.ActionPromote, wire.Promote{AsIs: true}))
	if next := second.Put("c", large); next.Version <= lost.Version {
		t.Errorf("after the promotion a version has the id %d; the primary has used %d", next.Version, lost.Version)
	}
	second.Want(
		"",
		wire.ObjectChange{
			Op:     wire.CompleteUpload,
			Object: wire.Object{Key: "u", Parts: []wire.ObjectPart{{Number: 1, Content: part.Content}}},
			Upload: upload,
		},
		"",
	)
	second.WantContent("u", "part")
	second.WantContent("c", large)
	second.Want(
		wire.ObjectLocked, wire.ObjectChange{Op: wire.DeleteObject, Object: locked, Version: &locked.Version}, "",
	)

	third := testnode.StartWithDisks(t, 1)
	kit.Must(third.Restore(wire.RestoreBackup{Vault: vault, Table: "photos.objects"}))
	restored := buckettest.Bucket{T: t, Client: third.Client}
	if next := restored.Put("c", "x"); next.Version <= lost.Version {
		t.Errorf("after a restore a version has the id %d; the primary has used %d", next.Version, lost.Version)
	}
	restored.Want(
		wire.ObjectLocked, wire.ObjectChange{Op: wire.DeleteObject, Object: locked, Version: &locked.Version}, "",
	)
}

func TestBucketTiersAndCost(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		clock := &testnode.FakeClock{}
		r := testnode.NewManual(t, daemon.Config{MergeTarget: 64 << 10, Clock: clock.Config()})
		r.AddDisks(4)
		r.Config.Disks[2].Tier = "cold"
		r.Config.Disks[3].Tier = "cold"
		r.Start()
		b := buckettest.Create(t, r.Client, wire.BucketOptions{Versioning: wire.VersioningEnabled})
		b.Put("a", buckettest.RandomContent(1, 100_000))
		content := buckettest.RandomContent(2, 2<<20)
		b.Put("a", content)
		clock.Passed.Store(int64(100 * 24 * time.Hour))
		kit.Must(r.Client.SetClock(t.Context())) // confirms the leap
		r.Query("ALTER TABLE photos.objects SET (storage_policy = 'hot for 30 days, then cold')")
		r.Until("the content to be cold", func(*catalog.State) bool {
			places := kit.Must(r.Client.Tiers(t.Context(), "photos.objects")).Places
			return len(places) > 0 &&
				!slices.ContainsFunc(places, func(p wire.TierPlace) bool { return p.Tier != "cold" })
		})
		b.WantContent("a", content)
		kit.WantEqual(
			t,
			"the storage class",
			kit.Must(r.Client.HeadObject(
				t.Context(), buckettest.Name, wire.ObjectVersion{Key: "a"},
			)).Object.StorageClass,
			"GLACIER_IR",
		)

		data := map[string]int64{}
		for _, share := range kit.Must(rpc.Call(t.Context(), r.Client, wire.ActionTierReport, wire.None{})).Shares {
			data[share.Table+" "+share.Tier] += share.Data
			if strings.Contains(share.Table, "$") {
				t.Errorf("the report has a line for %s", share.Table)
			}
		}
		if data["photos.objects cold"] < 2<<20+100_000 || data["photos.objects hot"] == 0 ||
			data["photos.objects hot"] > 100_000 {
			t.Errorf("the report has %v; want all content cold, and the metadata hot", data)
		}
	})
}

func TestBucketIsRepaired(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		r := testnode.StartWithDisks(t, 7)
		b := buckettest.Create(t, r.Client, wire.BucketOptions{})
		large := buckettest.RandomContent(1, 33<<20)
		b.Put("large", large)
		b.Put("small", "s")

		stripe, _ := r.Engine.Catalog.View().Topology.Locate(
			kit.Must(r.Engine.Catalog.View().Table("photos.objects$chunks")).Segments()[0].ID,
		)
		var paths []string
		for _, slot := range stripe.Group.Slots {
			for _, d := range r.Config.Disks {
				if r.Disk(d.Path).ID == slot.Disk {
					paths = append(paths, d.Path)
				}
			}
		}
		wipe := func(paths ...string) {
			r.Stop()
			for _, path := range paths {
				kit.NoError(t, cmp.Or(os.RemoveAll(path), os.Mkdir(path, 0o755)))
			}
			r.Start()
			b.Client = r.Client
			b.WantContent("large", large)
			b.WantContent("small", "s")
		}

		wipe(paths[0])
		kit.NoError(t, rpc.Do(t.Context(), r.Client, wire.ActionSetDisk, wire.SetDisk{
			ID:     stripe.Group.Slots[0].Disk,
			Change: wire.DiskEvict,
		}))
		r.Until("the shards to be rebuilt", testnode.IsRepaired)
		wipe(paths[1], paths[2]) // without the repair, the stripe would lack three shards
	})
}

func TestViewOfFilesInheritsTags(t *testing.T) {
	c := testnode.NewCluster(t, 1)
	admin := buckettest.Create(t, c.Dial(0), compliance)
	const url = "s3://photos/people.csv"
	c.Running().Commit(&catalog.CreateView{CreateView: objdef.CreateView{ // CREATE VIEW would need tarn-sqld
		Name:         "v",
		Query:        "FROM '" + url + "'",
		Dependencies: []string{url},
		Output:       []string{"a", "b"},
		Security:     wire.SecurityDefiner,
	}})
	testnode.RunScript(t, admin.Client, "ALTER TABLE photos.objects ALTER content SET TAG pii")
	testnode.WantSQL(t, admin.Client, "SELECT count(*) FROM system.tags WHERE table_name = 'v'", "2")
}

func TestBucketsInSystemTables(t *testing.T) {
	c := testnode.NewCluster(t, 1)
	admin := buckettest.Create(t, c.Dial(0), compliance)
	admin.Put("ana/1", "secret")
	testnode.RunScript(t, admin.Client, "CREATE USER ana; GRANT USAGE ON SCHEMA photos TO ana")
	ana := c.DialAs(0, "laptop", "ana")
	testnode.WantSQL(t, admin.Client,
		"SELECT name, table_name, objects, bytes > 0, versioning, object_lock, lifecycle_rules FROM system.buckets",
		"photos|photos.objects|1|true|Enabled|COMPLIANCE for 1 year|0")
	testnode.WantSQL(t, admin.Client, "SELECT count(*) FROM system.tables WHERE name LIKE 'photos.%'", "5")
	testnode.WantSQL(t, ana, "SELECT count(*) FROM system.buckets", "0")

	testnode.RunScript(t, admin.Client, `GRANT SELECT ON photos.objects TO ana;
		ALTER TABLE photos.objects ALTER content SET TAG pii;
		CREATE MASK hide ON TAG pii USING NULL; COMMENT ON COLUMN photos.objects.key IS 'the path'`)
	testnode.WantSQL(t, ana, "SELECT name, objects IS NULL, bytes IS NULL FROM system.buckets", "photos|true|true")
	testnode.WantSQL(t, ana, "SELECT key, content IS NULL FROM photos.objects", "ana/1|true")
	testnode.WantRefusal(t, ana, `SELECT data FROM photos."objects$chunks"`, "permission denied")
	testnode.WantRefusal(t, ana, `SELECT content FROM photos."objects$versions"`, "permission denied")
	for _, table := range []string{"tags", "grants", "partitions", "policies"} {
		testnode.RunScript(t, admin.Client, "SELECT * FROM system."+table)
	}
	admin.Put("after the comment", "x")
	admin.WantContent("after the comment", "x")
}

// TestNothingRemovesLockedVersions tries the operations that remove rows or tables. TestObjectLock has those on
// objects.
func TestNothingRemovesLockedVersions(t *testing.T) {
	t.Parallel()
	r, kafka := kafkatest.StartNode(t, "CREATE TABLE other (key VARCHAR)")
	ctx := t.Context()
	b := buckettest.Create(t, r.Client, compliance)
	tx := kit.Must(r.Client.Begin(ctx))
	testnode.RunIn(tx.In(ctx), t, r.Client, "DROP TABLE photos.objects") // it is still empty
	old := b.Put("k", "noncurrent")
	b.Put("k", "current")
	if err := tx.Commit(ctx); err == nil {
		t.Error("a transaction has dropped the bucket")
	}

	failure := func(_ any, err error) error { return err }
	for _, suffix := range []string{"", naming.VersionsSuffix, naming.ChunksSuffix} {
		name := "photos.objects" + suffix
		for _, statement := range []string{
			"DELETE FROM @", "TRUNCATE @", "UPDATE @ SET content_id = 0", "DROP TABLE @",
			"DROP TABLE IF EXISTS @ CASCADE", "DROP SCHEMA photos CASCADE",
			"MERGE INTO @ t USING (SELECT 1 AS n) s ON true WHEN MATCHED THEN DELETE",
			"INSERT OR REPLACE INTO @ SELECT * FROM @",
			"CREATE OR REPLACE TABLE @ AS SELECT * FROM other",
			"CREATE OR REPLACE TABLE @ WITH (topic = 'raw')", "CREATE TABLE copy CLONE @",
			"ALTER TABLE @ RENAME TO swapped", "ALTER TABLE @ ADD COLUMN n INT DEFAULT 1",
			"ALTER TABLE @ SET (topic = 'json')", "ALTER TABLE @ SET (topic_retention = '1 hour')",
			"ALTER TABLE @ SET (primary_key = 'content_id')",
			"ALTER TABLE @ SET (sequence_by = 'content_id')",
			"ALTER TABLE @ SET (storage_policy = 'hot; delete after 1 hour; by last_modified')",
		} {
			statement = strings.ReplaceAll(statement, "@", `photos."objects`+suffix+`"`)
			tx := kit.Must(r.Client.Begin(ctx))
			if failure(testnode.TrySQL(ctx, r.Client, statement)) == nil ||
				cmp.Or(failure(testnode.TrySQL(tx.In(ctx), r.Client, statement)), tx.Commit(ctx)) == nil {
				t.Errorf("%s has succeeded", statement)
			}
		}

		for what, err := range map[string]error{
			"a rollback": failure(rpc.Call(ctx, r.Client, wire.ActionRollback, wire.RollbackTable{
				Name: name,
				To:   expr.At{Version: 1},
			})),
			"an overwrite": failure(r.Client.LoadChanges(
				ctx,
				name,
				rpc.Changes{Mode: wire.ModeReplace, Where: "content_id > 0"},
				func(func(arrow.RecordBatch, error) bool) {},
			)),
			"a new bucket": failure(r.Client.CreateTable(ctx, wire.CreateTable{
				Name:    name,
				Replace: true,
				Options: wire.TableOptions{Bucket: &wire.BucketOptions{}},
			})),
			"a view": r.Engine.Must(auth.AsNode(ctx), catalog.Command{Change: &catalog.CreateView{
				CreateView: objdef.CreateView{Name: name, Query: "SELECT 1", Replace: true},
			}}),
			"a swap": failure(r.Client.AlterTable(ctx, wire.AlterTable{Name: "other", RenameTo: name})),
			"suspending": failure(r.Client.AlterTable(ctx, wire.AlterTable{
				Name:    name,
				Options: &wire.TableOptions{Bucket: &wire.BucketOptions{Versioning: wire.VersioningSuspended}},
			})),
			"an invalid lock": failure(r.Client.AlterTable(ctx, wire.AlterTable{
				Name: name,
				Options: &wire.TableOptions{Bucket: &wire.BucketOptions{ObjectLock: &wire.DefaultRetention{
					Mode: "NONE",
				}}},
			})),
			"a position": rpc.Do(ctx, r.Client, wire.ActionMovePosition, wire.MovePosition{
				Table: name,
				Name:  "p",
				To:    "1",
			}),
		} {
			if err == nil {
				t.Errorf("%s has succeeded on %s", what, name)
			}
		}
		drop := &kmsg.DeleteTopicsRequest{
			TopicNames: []string{name},
			Topics:     []kmsg.DeleteTopicsRequestTopic{{Topic: &name}},
		}
		if kafka.Do(drop).(*kmsg.DeleteTopicsResponse).Topics[0].ErrorCode == 0 {
			t.Errorf("the Kafka port has deleted %s", name)
		}
	}

	vault := t.TempDir()
	r.BackUpTo(vault)
	_, err := r.Restore(wire.RestoreBackup{Vault: vault, Table: "other", As: "photos.objects"})
	r.WantCode(err, fault.TableExists)
	_, err = r.Follow(vault)
	r.WantCode(err, fault.Conflict)
	r.Query("ALTER TABLE photos.objects SET (retain_versions = 1, retain_for = '1 second')")
	kit.Must(rpc.Call(ctx, r.Client, wire.ActionExpire, wire.Expire{All: true}))
	r.Commit(&catalog.PurgeDropped{})
	r.CleanTopics(1000 * time.Hour)

	kit.WantEqual(t, "the noncurrent version", b.Get("k", &old.Version), "noncurrent")
	b.WantContent("k", "current")
	b.Want(wire.ObjectLocked, wire.ObjectChange{Op: wire.DeleteObject, Object: old, Version: &old.Version}, "")
}

// TestBucketExpiresAsAWhole: no command may part a bucket's rows from their chunks.
func TestBucketExpiresAsAWhole(t *testing.T) {
	t.Parallel()
	r := testnode.StartWithDisks(t, 1)
	b := buckettest.Create(t, r.Client, wire.BucketOptions{})
	b.Put("k", "erased")
	b.Put("k", "kept")
	kit.Must(rpc.Call(t.Context(), r.Client, wire.ActionExpire, wire.Expire{Table: "photos.objects"}))
	kit.WantEqual(t, "the versions of the chunks",
		len(kit.Must(r.Client.History(t.Context(), "photos.objects$chunks"))), 1)

	r.Query("DROP TABLE photos.objects")
	_, err := rpc.Call(t.Context(), r.Client, wire.ActionUndropTable, wire.UndropTable{
		Name: "photos.objects$chunks",
		As:   "chunks",
	})
	r.WantCode(err, fault.Unsupported)
	kit.Must(rpc.Call(t.Context(), r.Client, wire.ActionExpire, wire.Expire{Table: "photos.objects$chunks"}))
	_, err = rpc.Call(t.Context(), r.Client, wire.ActionUndropTable, wire.UndropTable{Name: "photos.objects"})
	r.WantCode(err, fault.TableNotFound)
}

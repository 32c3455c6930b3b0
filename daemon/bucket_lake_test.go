package daemon

import (
	"cmp"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/client"
	"github.com/tarnlake/tarn/client/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/expr"
	"github.com/tarnlake/tarn/fault"
	"github.com/twmb/franz-go/pkg/kmsg"
)

var compliance = wire.BucketOptions{Versioning: wire.VersioningEnabled, ObjectLock: &wire.DefaultRetention{Mode: wire.Compliance, Years: 1}}

func TestWebhookTellsOfNewObjects(t *testing.T) {
	r, b := newBucketNode(t, 1, wire.BucketOptions{Versioning: wire.VersioningEnabled})
	b.put("in/earlier", "x")
	r.query("ALTER TABLE photos.objects SET (changes = '1 day')")
	hook := newReceiver(t, r.c, wire.CreateWebhook{WebhookName: wire.WebhookName{Table: "photos.objects", Name: "new"}, Where: "key LIKE 'in/%'"})
	put := objectChange(wire.PutObject, "in/a")
	put.Object.Tags = map[string]string{"kind": "cat"}
	b.want("", put, "secret")
	b.put("out/a", "x")
	b.put("in/a", "longer secret")
	b.want("", objectChange(wire.DeleteObject, "in/a"), "")
	r.until("three events", func(*catalog.State) bool { return hook.has(3, 0)() })

	hook.set(func() {
		for i, want := range [][]string{{"cmap[] ", "size:6", "cat"}, {"umap[", "size:6", "size:13"}, {"dmap[", "size:13"}} {
			got := hook.changes[i]
			if !strings.HasPrefix(got, want[0]) || strings.Contains(got, " content:") || slices.ContainsFunc(append(want, "key:in/a"), func(s string) bool { return !strings.Contains(got, s) }) {
				t.Errorf("event %d is %s; want %q, and no content", i, got, want)
			}
		}
	})
}

func TestBucketOnSecondSite(t *testing.T) {
	t.Parallel()
	s := newSites(t)
	primary := createBucket(t, s.primary.c, compliance)
	second := testBucket{t, s.second.c}
	step := func() {
		s.primary.backUpTo(s.vault)
		orPanic(s.second.follow(s.vault))
	}
	large := randomContent(1, 2<<20+1)
	locked := primary.put("a", large)
	primary.put("b", "b")
	step()
	second.wantContent("a", large)

	primary.put("a", "new")
	primary.want("", objectChange(wire.DeleteObject, "b"), "")
	upload := primary.want("", objectChange(wire.CreateUpload, "u"), "").Sequence
	part := primary.want("", wire.ObjectChange{Op: wire.PutPart, Object: wire.Object{Key: "u"}, Upload: upload, Part: 1}, "part")
	step()
	second.wantKeys(wire.ListVersions, "a a b b")
	s.second.want("SELECT key, content FROM photos.objects", "a|"+base64Of("new"))
	for _, content := range []string{"small", large} {
		if _, err := s.second.c.PutObject(t.Context(), photos, objectChange(wire.PutObject, "c"), strings.NewReader(content), nil); !fault.IsCode(err, fault.ReadOnly) {
			t.Errorf("a PUT of %d bytes on the second site: %v", len(content), err)
		}
	}

	lost := primary.put("c", "not replicated")
	orPanic(client.Call(t.Context(), s.second.c, wire.ActionPromote, wire.Promote{AsIs: true}))
	if next := second.put("c", large); next.Version <= lost.Version {
		t.Errorf("after the promotion a version has the id %d; the primary has used %d", next.Version, lost.Version)
	}
	second.want("", wire.ObjectChange{Op: wire.CompleteUpload, Object: wire.Object{Key: "u", Parts: []wire.ObjectPart{{Number: 1, Content: part.Content}}}, Upload: upload}, "")
	second.wantContent("u", "part")
	second.wantContent("c", large)
	second.want(wire.ObjectLocked, wire.ObjectChange{Op: wire.DeleteObject, Object: locked, Version: &locked.Version}, "")

	third := newTestNode(t, 1)
	orPanic(third.restore(wire.RestoreBackup{Vault: s.vault, Table: "photos.objects"}))
	restored := testBucket{t, third.c}
	if next := restored.put("c", "x"); next.Version <= lost.Version {
		t.Errorf("after a restore a version has the id %d; the primary has used %d", next.Version, lost.Version)
	}
	restored.want(wire.ObjectLocked, wire.ObjectChange{Op: wire.DeleteObject, Object: locked, Version: &locked.Version}, "")
}

func TestBucketTiersAndCost(t *testing.T) {
	t.Parallel()
	clock := &fakeClock{}
	r := &testNode{t: t, dir: t.TempDir(), merge: 64 << 10, clock: clock.config()}
	r.addDisks(4)
	r.disks[2].Tier = "cold"
	r.disks[3].Tier = "cold"
	r.start()
	b := createBucket(t, r.c, wire.BucketOptions{Versioning: wire.VersioningEnabled})
	b.put("a", randomContent(1, 100_000))
	content := randomContent(2, 2<<20)
	b.put("a", content)
	clock.passed.Store(int64(100 * 24 * time.Hour))
	r.query("ALTER TABLE photos.objects SET (storage_policy = 'hot for 30 days, then cold')")
	r.until("the content to be cold", func(*catalog.State) bool {
		places := orPanic(r.c.Tiers(t.Context(), "photos.objects")).Places
		return len(places) > 0 && !slices.ContainsFunc(places, func(p wire.TierPlace) bool { return p.Tier != "cold" })
	})
	b.wantContent("a", content)
	wantEqual(t, "the storage class", orPanic(r.c.HeadObject(t.Context(), photos, wire.ObjectVersion{Key: "a"})).Object.StorageClass, "GLACIER_IR")

	data := map[string]int64{}
	for _, share := range orPanic(client.Call(t.Context(), r.c, wire.ActionTierReport, wire.None{})).Shares {
		data[share.Table+" "+share.Tier] += share.Data
		if wire.IsCompanion(share.Table) {
			t.Errorf("the report has a line for %s", share.Table)
		}
	}
	if data["photos.objects cold"] < 2<<20+100_000 || data["photos.objects hot"] == 0 || data["photos.objects hot"] > 100_000 {
		t.Errorf("the report has %v; want all content cold, and the metadata hot", data)
	}
}

func TestBucketIsRepaired(t *testing.T) {
	t.Parallel()
	r := newTestNode(t, 7)
	b := createBucket(t, r.c, wire.BucketOptions{})
	large := randomContent(1, 33<<20)
	b.put("large", large)
	b.put("small", "s")

	stripe, _ := r.node.engine.Catalog.View().Topology.Locate(orPanic(r.node.engine.Catalog.View().Table("photos.objects$chunks")).Segments()[0].ID)
	var paths []string
	for _, slot := range stripe.Group.Slots {
		for _, d := range r.disks {
			if r.disk(d.Path).ID == slot.Disk {
				paths = append(paths, d.Path)
			}
		}
	}
	wipe := func(paths ...string) {
		r.stop()
		for _, path := range paths {
			failOn(t, cmp.Or(os.RemoveAll(path), os.Mkdir(path, 0o755)))
		}
		r.start()
		b.c = r.c
		b.wantContent("large", large)
		b.wantContent("small", "s")
	}

	wipe(paths[0])
	failOn(t, client.Do(t.Context(), r.c, wire.ActionSetDisk, wire.SetDisk{ID: stripe.Group.Slots[0].Disk, Change: wire.DiskEvict}))
	r.until("the shards to be rebuilt", complete)
	wipe(paths[1], paths[2]) // without the repair, the stripe would lack three shards
}

func TestBucketsInSystemTables(t *testing.T) {
	c := newTestCluster(t, 1)
	admin := createBucket(t, c.dial(0), compliance)
	admin.put("ana/1", "secret")
	runScript(t, admin.c, "CREATE USER ana; GRANT USAGE ON SCHEMA photos TO ana")
	ana := c.dialAs(0, "laptop", "ana")
	wantSQL(t, admin.c, "SELECT name, table_name, objects, bytes > 0, versioning, object_lock, lifecycle_rules FROM system.buckets", "photos|photos.objects|1|true|Enabled|COMPLIANCE for 1 year|0")
	wantSQL(t, admin.c, "SELECT count(*) FROM system.tables WHERE name LIKE 'photos.%'", "5")
	wantSQL(t, ana, "SELECT count(*) FROM system.buckets", "0")

	runScript(t, admin.c, `GRANT SELECT ON photos.objects TO ana; ALTER TABLE photos.objects ALTER content SET TAG pii;
		CREATE MASK hide ON TAG pii USING NULL; COMMENT ON COLUMN photos.objects.key IS 'the path'`)
	wantSQL(t, ana, "SELECT name, objects IS NULL, bytes IS NULL FROM system.buckets", "photos|true|true")
	wantSQL(t, ana, "SELECT key, content IS NULL FROM photos.objects", "ana/1|true")
	wantRefusal(t, ana, `SELECT data FROM photos."objects$chunks"`, "permission denied")
	wantRefusal(t, ana, `SELECT content FROM photos."objects$versions"`, "permission denied")
	for _, table := range []string{"tags", "grants", "partitions", "policies"} {
		runScript(t, admin.c, "SELECT * FROM system."+table)
	}
	admin.put("after the comment", "x")
	admin.wantContent("after the comment", "x")
}

// TestNothingRemovesLockedVersions tries the operations that remove rows or tables. TestObjectLock has those on objects.
func TestNothingRemovesLockedVersions(t *testing.T) {
	r, kafka := newStreamNode(t, "CREATE TABLE other (key VARCHAR)")
	ctx := t.Context()
	b := createBucket(t, r.c, compliance)
	tx := orPanic(r.c.Begin(ctx))
	mustRun(tx.In(ctx), t, r.c, "DROP TABLE photos.objects") // it is still empty
	old := b.put("k", "noncurrent")
	b.put("k", "current")
	if err := tx.Commit(ctx); err == nil {
		t.Error("a transaction has dropped the bucket")
	}

	failure := func(_ any, err error) error { return err }
	for _, suffix := range []string{"", wire.VersionsSuffix, wire.ChunksSuffix} {
		name := "photos.objects" + suffix
		for _, statement := range []string{
			"DELETE FROM @", "TRUNCATE @", "UPDATE @ SET content_id = 0", "DROP TABLE @", "DROP TABLE IF EXISTS @ CASCADE", "DROP SCHEMA photos CASCADE",
			"MERGE INTO @ t USING (SELECT 1 AS n) s ON true WHEN MATCHED THEN DELETE", "INSERT OR REPLACE INTO @ SELECT * FROM @",
			"CREATE OR REPLACE TABLE @ AS SELECT * FROM other",
			"CREATE OR REPLACE TABLE @ WITH (topic = 'raw')", "CREATE TABLE copy CLONE @", "ALTER TABLE @ RENAME TO swapped", "ALTER TABLE @ ADD COLUMN n INT DEFAULT 1",
			"ALTER TABLE @ SET (topic = 'json')", "ALTER TABLE @ SET (topic_retention = '1 hour')", "ALTER TABLE @ SET (primary_key = 'content_id')",
			"ALTER TABLE @ SET (sequence_by = 'content_id')", "ALTER TABLE @ SET (storage_policy = 'hot; delete after 1 hour; by last_modified')",
		} {
			statement = strings.ReplaceAll(statement, "@", `photos."objects`+suffix+`"`)
			tx := orPanic(r.c.Begin(ctx))
			if failure(trySQL(ctx, r.c, statement)) == nil || cmp.Or(failure(trySQL(tx.In(ctx), r.c, statement)), tx.Commit(ctx)) == nil {
				t.Errorf("%s has succeeded", statement)
			}
		}

		for what, err := range map[string]error{
			"a rollback":      failure(client.Call(ctx, r.c, wire.ActionRollback, wire.RollbackTable{Name: name, To: expr.At{Version: 1}})),
			"an overwrite":    failure(r.c.LoadChanges(ctx, name, client.Changes{Mode: wire.ModeReplace, Where: "content_id > 0"}, func(func(arrow.RecordBatch, error) bool) {})),
			"a new bucket":    failure(r.c.CreateTable(ctx, wire.CreateTable{Name: name, Replace: true, Options: wire.TableOptions{Bucket: &wire.BucketOptions{}}})),
			"a view":          r.node.engine.Must(ctx, catalog.Command{Change: &catalog.CreateView{CreateView: wire.CreateView{Name: name, Query: "SELECT 1", Replace: true}}}),
			"a swap":          failure(r.c.AlterTable(ctx, wire.AlterTable{Name: "other", RenameTo: name})),
			"suspending":      failure(r.c.AlterTable(ctx, wire.AlterTable{Name: name, Options: &wire.TableOptions{Bucket: &wire.BucketOptions{Versioning: wire.VersioningSuspended}}})),
			"an invalid lock": failure(r.c.AlterTable(ctx, wire.AlterTable{Name: name, Options: &wire.TableOptions{Bucket: &wire.BucketOptions{ObjectLock: &wire.DefaultRetention{Mode: "NONE"}}}})),
			"a position":      client.Do(ctx, r.c, wire.ActionMovePosition, wire.MovePosition{Table: name, Name: "p", To: "1"}),
		} {
			if err == nil {
				t.Errorf("%s has succeeded on %s", what, name)
			}
		}
		drop := &kmsg.DeleteTopicsRequest{TopicNames: []string{name}, Topics: []kmsg.DeleteTopicsRequestTopic{{Topic: &name}}}
		if kafka.do(drop).(*kmsg.DeleteTopicsResponse).Topics[0].ErrorCode == 0 {
			t.Errorf("the Kafka port has deleted %s", name)
		}
	}

	vault := t.TempDir()
	r.backUpTo(vault)
	_, err := r.restore(wire.RestoreBackup{Vault: vault, Table: "other", As: "photos.objects"})
	r.wantCode(err, fault.TableExists)
	_, err = r.follow(vault)
	r.wantCode(err, fault.Conflict)
	r.query("ALTER TABLE photos.objects SET (retain_versions = 1, retain_for = '1 second')")
	orPanic(client.Call(ctx, r.c, wire.ActionExpire, wire.Expire{All: true}))
	r.must(&catalog.PurgeDropped{})
	r.cleanTopics(1000 * time.Hour)

	wantEqual(t, "the noncurrent version", b.get("k", &old.Version), "noncurrent")
	b.wantContent("k", "current")
	b.want(wire.ObjectLocked, wire.ObjectChange{Op: wire.DeleteObject, Object: old, Version: &old.Version}, "")
}

// TestBucketExpiresAsAWhole: no command may part a bucket's rows from their chunks.
func TestBucketExpiresAsAWhole(t *testing.T) {
	t.Parallel()
	r := newTestNode(t, 1)
	b := createBucket(t, r.c, wire.BucketOptions{})
	b.put("k", "erased")
	b.put("k", "kept")
	orPanic(client.Call(t.Context(), r.c, wire.ActionExpire, wire.Expire{Table: "photos.objects"}))
	wantEqual(t, "the versions of the chunks", len(orPanic(r.c.History(t.Context(), "photos.objects$chunks"))), 1)

	r.query("DROP TABLE photos.objects")
	_, err := client.Call(t.Context(), r.c, wire.ActionUndropTable, wire.UndropTable{Name: "photos.objects$chunks", As: "chunks"})
	r.wantCode(err, fault.Unsupported)
	orPanic(client.Call(t.Context(), r.c, wire.ActionExpire, wire.Expire{Table: "photos.objects$chunks"}))
	_, err = client.Call(t.Context(), r.c, wire.ActionUndropTable, wire.UndropTable{Name: "photos.objects"})
	r.wantCode(err, fault.TableNotFound)
}

package node_test

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/buckettest"
	"github.com/tarnlake/tarn/test/kit/kafkatest"
	"github.com/tarnlake/tarn/test/kit/testdisk"
	"github.com/tarnlake/tarn/test/kit/testnode"
	"github.com/tarnlake/tarn/tiering"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	smallDiskBytes = 24 << 20
	bulkBytes      = 1 << 20 // freeing most of them takes a disk from 95 % to below 93 %, where writes resume
	bulkRows       = bulkBytes / 8
)

// fullLake is a lake on small disks, with a table whose history must survive.
type fullLake struct {
	*testnode.Node
	disks     []*tiering.Disk
	isLogFull bool  // fill also fills the filesystem of the Raft log
	before    int64 // the version of the table bystander before a DELETE
}

func newFullLake(nodes ...*testnode.Node) *fullLake {
	l := &fullLake{Node: nodes[len(nodes)-1]}
	for _, n := range nodes {
		for _, m := range n.Engine.Shards.LocalDisks() {
			testdisk.Limit(l.T, m.Dir(), smallDiskBytes)
			m.SetWatermarks(tiering.DefaultWatermarks)
			l.disks = append(l.disks, m)
		}
		n.CheckDisks(l.T.Context())
	}
	l.RunAll("CREATE TABLE probe (n INT); CREATE TABLE bystander (n INT); INSERT INTO bystander VALUES (1), (2)")
	l.before = l.VersionOf("bystander")
	l.RunAll("DELETE FROM bystander")
	return l
}

func startFullLake(t *testing.T, disks int, mergeTarget int64) *fullLake {
	n := testnode.NewManual(t, daemon.Config{
		MergeTarget: mergeTarget,
		Kafka:       daemon.KafkaConfig{Listen: "127.0.0.1:0"},
	})
	n.AddDisks(disks)
	n.Start()
	return newFullLake(n)
}

func (l *fullLake) tryWrite() error {
	_, err := testnode.TrySQL(l.T.Context(), l.Client, "INSERT INTO probe VALUES (1)")
	return err
}

// fill takes the disks above the last watermark, after the lake has freed all that it can.
func (l *fullLake) fill() {
	l.T.Helper()
	time.Sleep(4 * time.Second) // for merges, feeds and views
	for _, pause := range []time.Duration{5 * time.Second, 0} {
		for _, m := range l.disks {
			testdisk.Fill(l.T, m.Dir(), 95.1)
		}
		time.Sleep(pause)
	}
	if l.isLogFull {
		testdisk.Limit(l.T, l.Config.Dir, 1<<30)
		testdisk.Fill(l.T, l.Config.Dir, 99.5)
	}
	l.wantFull()
}

func (l *fullLake) wantFull() {
	l.T.Helper()
	err := l.tryWrite()
	if !fault.IsCode(err, fault.DiskFull) || !strings.Contains(fault.FromError(err).Hint, "tarn table expire TABLE") {
		l.T.Errorf("a write to the full lake: %v; want DISK_FULL with advice", err)
	}
}

// wantRecovery expects that writes resume, and that no other table has lost its history.
func (l *fullLake) wantRecovery(after string) {
	l.T.Helper()
	if l.isLogFull {
		testdisk.Free(l.T, l.Config.Dir)
	}
	began := time.Now()
	for err := l.tryWrite(); err != nil; err = l.tryWrite() {
		if time.Since(began) > 30*time.Second {
			l.T.Errorf("after %s, writes still fail: %v", after, err)
			break
		}
		time.Sleep(time.Second)
	}
	l.T.Logf("%s: writes resume after %v", after, time.Since(began))
	l.Want(fmt.Sprint("SELECT count(*) FROM bystander AS OF VERSION ", l.before), "2")
}

// empty runs cases. Each stores about bulkBytes, calls fill, and deletes them.
func (l *fullLake) empty(cases []emptyingCase) {
	for _, c := range cases {
		l.T.Log(c.name)
		c.run(l)
		l.wantRecovery(c.name)
		for _, m := range l.disks {
			testdisk.Free(l.T, m.Dir())
		}
		l.RunAll("DROP MATERIALIZED VIEW IF EXISTS total; DROP TABLE IF EXISTS t; DROP TABLE IF EXISTS photos.objects")
		for _, d := range l.Engine.Catalog.View().TableStore.Dropped() {
			// A companion is gone after its table.
			_, _ = rpc.Call(l.T.Context(), l.Client, wire.ActionExpire, wire.Expire{Table: d.Table.Name})
		}
	}
}

type emptyingCase struct {
	name string
	run  func(*fullLake)
}

func (l *fullLake) fillWithRows() {
	testnode.CreateAccounts(l.T, l.Client, "t", bulkRows)
	l.fill()
}

// expire follows the advice of the error.
func (l *fullLake) expire() wire.Expired {
	return testnode.Call(l.T, l.Client, wire.ActionExpire, wire.Expire{Table: "t"})
}

var rowCases = []emptyingCase{
	{"DELETE of most rows of a segment", func(l *fullLake) {
		l.fillWithRows()
		l.RunAll("DELETE FROM t WHERE id % 16 > 0")
		time.Sleep(10 * time.Second)
		l.wantFull() // the DELETE can still be undone
		old := testnode.Call(l.T, l.Client, wire.ActionOldVersions, wire.GetTable{Name: "t"}).Tables[0]
		kit.WantEqual(l.T, "the deleted rows are counted", old.DeletedBytes > bulkBytes/2, true)
		l.expire()
		l.wantRecovery("the rewrite")
		l.Want("SELECT count(*), max(id % 16) FROM t", fmt.Sprint(bulkRows/16, "|0"))
	}},
	{"deletes by key and in a transaction, and TRUNCATE", func(l *fullLake) {
		l.fillWithRows()
		ctx := l.T.Context()
		_, err := l.Client.Delete(ctx, "t", testnode.Accounts(1, func(int) int { return 1 }))
		l.WantCode(err, "")
		keys := func(yield func(arrow.RecordBatch, error) bool) {
			yield(testnode.Accounts(1, func(int) int { return 2 }), nil)
		}
		_, err = l.Client.LoadChanges(ctx, "t", rpc.Changes{Mode: wire.ModeDelete}, keys)
		l.WantCode(err, "")
		tx := kit.Must(l.Client.Begin(ctx))
		testnode.RunIn(tx.In(ctx), l.T, l.Client, "DELETE FROM t WHERE id = 3", "DELETE FROM t WHERE id = 4")
		l.WantCode(tx.Commit(ctx), "")
		_, err = testnode.TrySQL(ctx, l.Client, "UPDATE t SET n = 1 WHERE id = 5")
		l.WantCode(err, fault.DiskFull)
		l.Want("SELECT count(*) FROM t", fmt.Sprint(bulkRows-4))

		l.RunAll("TRUNCATE t")
		l.expire()
		if !l.isLogFull {
			l.WantCode(l.tryWrite(), "") // at once
		}
	}},
	{"DELETE with a feed and a view", func(l *fullLake) {
		testnode.CreateAccounts(l.T, l.Client, "t", bulkRows)
		l.RunAll("ALTER TABLE t SET (changes = '1 day'); CREATE MATERIALIZED VIEW total AS SELECT count(*) AS n FROM t")
		l.fill()
		l.RunAll("DELETE FROM t WHERE id >= 10")
		if done := l.expire(); len(done.Positions) != 2 {
			l.T.Errorf("got %+v; want that the feed and the view retain the rows", done)
		}
		testnode.Call(l.T, l.Client, wire.ActionExpire, wire.Expire{Table: "t", Force: true})
		l.Want("SELECT n FROM total", "10")
	}},
	{"DROP TABLE", func(l *fullLake) {
		l.fillWithRows()
		l.RunAll("DROP TABLE t")
	}},
	{"an Iceberg delete", func(l *fullLake) {
		l.fillWithRows()
		t := l.Table()
		for _, name := range []string{"metadata/m0.avro", "data/0-deletes.parquet", "data/0.parquet"} {
			put := buckettest.Change(wire.PutObject, fmt.Sprintf("%s%d/%s", naming.IcebergRoot, t.ID, name))
			_, err := l.Client.PutObject(l.T.Context(), naming.TablesBucket, put, strings.NewReader("x"), nil)
			l.WantCode(err, "")
		}
		write := &wire.IcebergWrite{
			Snapshot:        wire.IcebergSnapshot{ID: 1 << 40},
			Parent:          int64(t.Version),
			SegmentSuffixes: []string{""},
		}
		for s := range t.All() {
			write.Removed = append(write.Removed, s.ID.String())
		}
		commit := wire.IcebergCommit{Tables: []wire.IcebergChange{{Name: "t", Writes: []wire.IcebergWrite{*write}}}}
		l.WantCode(rpc.Do(l.T.Context(), l.Client, wire.ActionIcebergCommit, commit), "")
		l.expire()
	}},
}

var objectCases = []emptyingCase{
	{"DeleteObject of most merged objects", func(l *fullLake) {
		const objects = 40
		b := buckettest.Create(l.T, l.Client, wire.BucketOptions{})
		for i := range objects {
			b.Put(fmt.Sprint(i), buckettest.RandomContent(byte(i), bulkBytes/objects))
		}
		l.fill()
		for i := 1; i < objects; i++ {
			b.Want("", buckettest.Change(wire.DeleteObject, fmt.Sprint(i)), "")
		}
		l.wantRecovery("the rewrite")
		b.WantContent("0", buckettest.RandomContent(0, bulkBytes/objects))
	}},
	{"a delete marker and a version, and DeleteBucket", func(l *fullLake) {
		b := buckettest.Create(l.T, l.Client, wire.BucketOptions{Versioning: wire.VersioningEnabled})
		object := b.Put("k", buckettest.RandomContent(1, bulkBytes))
		l.fill()
		remove := buckettest.Change(wire.DeleteObject, "k")
		marker := b.Want("", remove, "")
		for _, version := range []int64{marker.Version, object.Version} {
			remove.Version = &version
			b.Want("", remove, "")
		}
		l.WantCode(
			rpc.Do(l.T.Context(), l.Client, wire.ActionDropBucket, wire.BucketName{Name: buckettest.Name}), "",
		)
	}},
	{"AbortMultipartUpload", func(l *fullLake) {
		b := buckettest.Create(l.T, l.Client, wire.BucketOptions{})
		abort := buckettest.Change(wire.AbortUpload, "k")
		abort.Upload = b.Want("", buckettest.Change(wire.CreateUpload, "k"), "").Sequence
		b.PutPart("k", abort.Upload, 1, buckettest.RandomContent(1, bulkBytes))
		l.fill()
		b.Want("", abort, "")
	}},
}

const bulkRecords = 16

func (l *fullLake) fillWithRecords() *kafkatest.Client {
	l.RunAll("CREATE TABLE t WITH (topic = 'raw')")
	k := kafkatest.Dial(l.T, l.Node)
	for first := 0; first < bulkRecords; first += bulkRecords / 2 {
		var pairs []string
		for i := range bulkRecords / 2 {
			pairs = append(pairs, "k="+buckettest.RandomContent(byte(first+i), bulkBytes/bulkRecords))
		}
		kit.WantEqual(l.T, "offset", k.Produce("t", kafkatest.Anonymous, kafkatest.Keyed(pairs...)), fmt.Sprint(first))
	}
	l.fill()
	return k
}

var recordCases = []emptyingCase{
	{"DeleteRecords", func(l *fullLake) {
		partitions := []kmsg.DeleteRecordsRequestTopicPartition{{Offset: bulkRecords - 1}}
		req := &kmsg.DeleteRecordsRequest{Topics: []kmsg.DeleteRecordsRequestTopic{{
			Topic:      "t",
			Partitions: partitions,
		}}}
		res := l.fillWithRecords().Do(req).(*kmsg.DeleteRecordsResponse)
		kit.WantEqual(l.T, "error", res.Topics[0].Partitions[0].ErrorCode, 0)
	}},
	{"a shorter retention", func(l *fullLake) {
		l.fillWithRecords()
		l.RunAll("ALTER TABLE t SET (topic_retention = '1 hour')")
		l.CleanTopics(2 * time.Hour)
	}},
	{"a topic with a longer retain_for", func(l *fullLake) {
		l.fillWithRecords()
		l.RunAll("ALTER TABLE t SET (retain_for = '1 day'); DELETE FROM t")
		time.Sleep(10 * time.Second)
		l.wantFull()
		l.expire()
	}},
	{"DeleteTopics", func(l *fullLake) {
		req := &kmsg.DeleteTopicsRequest{Version: 5, TopicNames: []string{"t"}}
		res := l.fillWithRecords().Do(req).(*kmsg.DeleteTopicsResponse)
		kit.WantEqual(l.T, "error", res.Topics[0].ErrorCode, 0)
	}},
}

func TestFullLakeIsEmptied(t *testing.T) {
	for name, cases := range map[string][]emptyingCase{
		"rows":    rowCases,
		"objects": objectCases,
		"records": recordCases,
	} {
		t.Run(name, func(t *testing.T) {
			testnode.Virtual(t, func(t *testing.T) { startFullLake(t, 1, 64<<20).empty(cases) })
		})
		t.Run(name+" with a full log", func(t *testing.T) {
			if name != "rows" {
				kit.Long(t)
			}
			testnode.Virtual(t, func(t *testing.T) {
				l := startFullLake(t, 1, 64<<20)
				l.isLogFull = true
				l.empty(cases)
			})
		})
	}
}

func TestFullLakeOfThreeNodes(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		c := &testnode.Cluster{T: t, Disks: 1}
		c.Form(3)
		l := newFullLake(c.Nodes...)
		l.empty(rowCases[kit.Size(1, 0):kit.Size(2, len(rowCases))])
		l.empty(objectCases[kit.Size(1, 0):kit.Size(2, len(objectCases))])
	})
}

// TestFullLakeShrinksStripes needs several steps, because the remaining rows do not fit the reserve at once.
func TestFullLakeShrinksStripes(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		l := startFullLake(t, 4, bulkBytes/4)
		l.RunAll("CREATE TABLE t (id BIGINT, n BIGINT, noise BIGINT)")
		for range 16 {
			kit.Must(l.Client.Append(t.Context(), "t", testnode.Accounts(bulkRows/4, func(row int) int { return row })))
		}
		time.Sleep(5 * time.Second)
		if l.Engine.Merges().Stripes == 0 {
			t.Fatal("the table has no stripes with parity")
		}
		l.expire()
		l.fill()
		l.RunAll("DELETE FROM t WHERE id % 2 = 1")
		l.expire()
		l.wantRecovery("the rewrite")
		l.Want("SELECT count(*), max(id % 2) FROM t", fmt.Sprint(2*bulkRows, "|0"))
	})
}

func TestFullLakeWithoutInodes(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		l := newFullLake(testnode.StartWithoutPacks(t)) // a delete in packs frees hardly any inodes
		testnode.CreateAccounts(t, l.Client, "t", 100)
		for id := range 50 {
			l.Query(fmt.Sprint("UPDATE t SET n = 1 WHERE id = ", id))
		}
		disk := l.disks[0]
		testdisk.LimitInodes(t, disk.Dir(), 960)
		testdisk.FillInodes(t, disk.Dir())
		testdisk.LimitInodes(t, disk.Dir(), 1000)
		l.wantFull()
		l.RunAll("DELETE FROM t WHERE id < 99")
		l.expire()
		l.WantCode(l.tryWrite(), "")
	})
}

// TestFullLakeReclaimsOverwrittenObjects writes more than the disk holds to one key.
func TestFullLakeReclaimsOverwrittenObjects(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		l := startFullLake(t, 1, 0)
		b := buckettest.Create(t, l.Client, wire.BucketOptions{})
		content := buckettest.RandomContent(1, bulkBytes)
		b.Put("k", content)
		b.Put("k", content)
		time.Sleep(10 * time.Second)
		info := testnode.Call(t, l.Client, wire.ActionGetBucket, wire.BucketName{
			Name:         buckettest.Name,
			CountDeleted: true,
		})
		if info.DeletedBytes/bulkBytes != 1 || info.Bytes/bulkBytes != 1 {
			t.Errorf("got %+v; want one stored and one deleted object", info)
		}

		testdisk.Fill(t, l.disks[0].Dir(), 70)
		for range 20 {
			b.Put("k", content)
			time.Sleep(time.Second)
		}
		l.wantRecovery("overwrites")
	})
}

// TestFullLakeSharesItsFilesystemWithTheLog has a Raft log that refuses rows before the disk reaches any watermark.
func TestFullLakeSharesItsFilesystemWithTheLog(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		cfg := daemon.Config{Dir: t.TempDir()}
		testdisk.Limit(t, cfg.Dir, 48<<20)
		n := testnode.Start(t, cfg)
		b := buckettest.Create(t, n.Client, wire.BucketOptions{})
		b.Put("k", buckettest.RandomContent(1, 2*bulkBytes))
		testdisk.Fill(t, cfg.Dir, 84)
		n.WantCode(n.Engine.Catalog.CheckSpace(), fault.DiskFull)
		b.Want("", buckettest.Change(wire.DeleteObject, "k"), "")
		time.Sleep(15 * time.Second)
		b.Put("k", "small")
	})
}

// TestExpireClosesDeletedFiles is not parallel, because it stops the garbage collector, which would close them too.
func TestExpireClosesDeletedFiles(t *testing.T) {
	n := testnode.StartWithoutPacks(t)
	hasOpenSegment := func() bool {
		for _, descriptor := range kit.Must(filepath.Glob("/proc/self/fd/*")) {
			path, _ := os.Readlink(descriptor) // it may be closed by now
			if strings.HasPrefix(path, n.Config.Disks[0].Path) && strings.Contains(path, ".seg") {
				return true
			}
		}
		return false
	}
	n.RunAll("CREATE TABLE t (n INT); INSERT INTO t VALUES (1), (2); SELECT * FROM t")
	if !hasOpenSegment() {
		t.Fatal("the query has left no file open")
	}

	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	n.RunAll("TRUNCATE t")
	testnode.Call(t, n.Client, wire.ActionExpire, wire.Expire{Table: "t"})
	kit.Await(t, "the file to be closed", func() bool { return !hasOpenSegment() })
}

func TestDroppedTableStaysWhileItsTierHasRoom(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		l := startFullLake(t, 6, 0)
		l.RunAll("DROP TABLE bystander; DROP TABLE probe")
		for i, m := range l.disks {
			time.Sleep(5 * time.Second)
			if dropped := l.Engine.Catalog.View().TableStore.Dropped(); len(dropped) != 2 {
				t.Fatalf("with %d of 6 disks full, %d tables can be undropped; want 2", i, len(dropped))
			}
			testdisk.Fill(t, m.Dir(), 92)
		}
		l.Until("the purge of the table that has files", func(s *catalog.State) bool {
			return len(s.TableStore.Dropped()) == 1
		})
	})
}

// TestWritesFindTheDisksWithRoom changes which two disks have room, faster than the nodes poll each other.
func TestWritesFindTheDisksWithRoom(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		c := &testnode.Cluster{T: t, Disks: 1}
		c.Form(5)
		time.Sleep(5 * time.Second) // for the placement groups
		l := newFullLake(c.Nodes...)
		groups := slices.DeleteFunc(l.Engine.Catalog.View().Topology.Groups(), func(g topology.Group) bool {
			return !g.Scheme.Copies()
		})
		for i, g := range groups[:min(6, len(groups))] {
			for _, m := range l.disks {
				testdisk.Fill(t, m.Dir(), 96)
				if m.ID() == g.Slots[0].Disk || m.ID() == g.Slots[1].Disk {
					testdisk.Free(t, m.Dir())
				}
			}
			time.Sleep(time.Second)
			testnode.CreateAccounts(t, l.Client, fmt.Sprint("loaded", i), 1000)
			l.WantCode(l.tryWrite(), "")
		}
	})
}

func TestFullLakeExplainsAFailedStart(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		n := testnode.Start(t, daemon.Config{})
		n.Stop()
		testdisk.Limit(t, n.Config.Dir, 4096)
		err := n.TryStart()
		if !fault.IsCode(err, fault.DiskFull) || !strings.Contains(fault.FromError(err).Hint, "start this node again") {
			t.Errorf("got %v; want DISK_FULL with advice for a stopped node", err)
		}
	})
}

func TestFullLakeShrinksBesideANamedVersion(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		l := startFullLake(t, 1, 64<<20)
		l.RunAll("CREATE TABLE t (id BIGINT, n BIGINT, noise BIGINT); INSERT INTO t VALUES (1, 0, 0)")
		named := testnode.Call(t, l.Client, wire.ActionNameVersion, wire.NameVersion{Table: "t", Name: "first"})
		kit.Must(l.Client.Append(t.Context(), "t", testnode.Accounts(bulkRows, func(row int) int { return row })))
		l.expire()
		l.fill()
		l.RunAll("DELETE FROM t WHERE id % 16 > 0")
		l.expire()
		l.wantRecovery("the rewrite")
		l.Want(fmt.Sprint("SELECT id FROM t AS OF VERSION ", named.Version), "1")
	})
}

// TestFullLakeDeletesObjectsOneByOne writes more deletion files than the reserve has inodes.
func TestFullLakeDeletesObjectsOneByOne(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		const objects = 40
		l := startFullLake(t, 1, 0)
		b := buckettest.Create(t, l.Client, wire.BucketOptions{})
		for i := range objects {
			b.Put(fmt.Sprint(i), "x")
		}
		l.fill() // after merges
		dir := l.disks[0].Dir()
		testdisk.LimitInodes(t, dir, 670)
		testdisk.FillInodes(t, dir)
		testdisk.LimitInodes(t, dir, 700)
		for i := range objects {
			b.Want("", buckettest.Change(wire.DeleteObject, fmt.Sprint(i)), "")
		}
	})
}

// TestFullLakeFreesAFailedUpload needs the space of the first attempt's parts for the second attempt.
func TestFullLakeFreesAFailedUpload(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		l := startFullLake(t, 1, 0)
		b := buckettest.Create(t, l.Client, wire.BucketOptions{})
		abort := buckettest.Change(wire.AbortUpload, "k")
		abort.Upload = b.Want("", buckettest.Change(wire.CreateUpload, "k"), "").Sequence
		b.PutPart("k", abort.Upload, 1, buckettest.RandomContent(1, 4*bulkBytes))
		l.fill()
		testdisk.Fill(t, l.disks[0].Dir(), 85) // older garbage is freed first
		b.Want("", abort, "")
		time.Sleep(20 * time.Second)
		b.Put("k", buckettest.RandomContent(1, 5*bulkBytes))
	})
}

package node_test

import (
	"cmp"
	"context"
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/daemon/storage/nodedir"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/crypt"
	"github.com/tarnlake/tarn/internal/transport"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/buckettest"
	"github.com/tarnlake/tarn/test/kit/kafkatest"
	"github.com/tarnlake/tarn/test/kit/testnode"
	"github.com/tarnlake/tarn/tiering"
)

// faultyCatalogFS calls a function before each write below catalog/ on a disk. Its error fails the write.
type faultyCatalogFS struct {
	tiering.OSFS
	fault atomic.Pointer[func() error]
}

func (f *faultyCatalogFS) failWith(err error) { f.fault.Store(new(func() error { return err })) }

func (f *faultyCatalogFS) check(path string) error {
	if fail := f.fault.Load(); fail != nil && filepath.Base(filepath.Dir(path)) == "catalog" {
		return (*fail)()
	}
	return nil
}

func (f *faultyCatalogFS) Create(path string, mode fs.FileMode) (tiering.Handle, error) {
	if err := f.check(path); err != nil {
		return nil, err
	}
	return f.OSFS.Create(path, mode)
}

func (f *faultyCatalogFS) Append(path string) (tiering.Handle, error) {
	if err := f.check(path); err != nil {
		return nil, err
	}
	return f.OSFS.Append(path)
}

// startWithJournalDisk starts a node with two hot disks on the device of its directory, one on a second device, and
// further disks of some tiers on their own devices. It returns the file system of the second device.
func startWithJournalDisk(t *testing.T, tiers ...string) (*testnode.Node, *faultyCatalogFS) {
	r := testnode.New(t, daemon.Config{Kafka: daemon.KafkaConfig{Listen: "127.0.0.1:0"}})
	r.AddDisks(2)
	for i, tier := range append([]string{"hot"}, tiers...) {
		path := filepath.Join(t.TempDir(), fmt.Sprint("disk@", i+1))
		r.Config.Disks = append(r.Config.Disks, nodedir.DiskConfig{Path: path, Tier: tier})
	}
	r.Config.DeviceOf = func(dir string) string {
		_, device, _ := strings.Cut(dir, "@")
		return "device" + device
	}
	files := &faultyCatalogFS{}
	r.Config.FS = func(dir string) tiering.FS {
		if strings.HasSuffix(dir, "@1") {
			return files
		}
		return tiering.OSFS{}
	}
	r.Start()
	r.RunAll("CREATE TABLE t (x BIGINT); INSERT INTO t VALUES (1)")
	return r, files
}

func tryForAMinute(r *testnode.Node, statement string) error {
	ctx, cancel := context.WithTimeout(r.T.Context(), time.Minute)
	defer cancel()
	_, err := testnode.TrySQL(ctx, r.Client, statement)
	return err
}

// TestCommitWithOneCopyIsNotConfirmed fails the second device during a commit, whose client then asks for the outcome.
func TestCommitWithOneCopyIsNotConfirmed(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		r, files := startWithJournalDisk(t)
		files.failWith(syscall.ENOSPC)
		r.WantCode(tryForAMinute(r, "INSERT INTO t VALUES (2)"), fault.OutcomeUnknown)
		r.Want("SELECT count(*) FROM t", "2")

		files.failWith(nil)
		kit.NoError(t, tryForAMinute(r, "INSERT INTO t VALUES (3)"))
		kit.WantEqual(t, "the problem in the status", reportsCommitsAtRisk(r), false)
	})
}

// TestRetryWithOneCopyIsNotAcknowledged repeats writes after a restart, which has ended their first attempts.
func TestRetryWithOneCopyIsNotAcknowledged(t *testing.T) {
	insert := wire.Statement{SQL: "INSERT INTO t VALUES (2)"}
	writes := map[string]func(*testnode.Node) bool{
		"a statement": func(r *testnode.Node) bool {
			insert.ID = cmp.Or(insert.ID, transport.NewID(time.Now()))
			ctx, cancel := context.WithTimeout(r.T.Context(), time.Minute)
			defer cancel()
			_, err := testnode.TryRows(ctx, r.Client, insert)
			return err == nil
		},
		"a record": func(r *testnode.Node) bool {
			return kafkatest.Dial(r.T, r).Produce("events", kafkatest.Sender{ID: 1}, kafkatest.Keyed("a=1")) == "0"
		},
	}
	for name, write := range writes {
		testnode.Virtual(t, func(t *testing.T) {
			r, files := startWithJournalDisk(t)
			r.RunAll("CREATE TABLE events WITH (topic = 'raw')")
			files.failWith(syscall.ENOSPC)
			kit.WantEqual(t, "the success of "+name, write(r), false)
			r.Stop()
			r.Start()
			kit.WantEqual(t, "the success of the retry of "+name, write(r), false)

			files.failWith(nil)
			kit.Await(t, "the success of "+name, func() bool { return write(r) })
		})
	}
}

func TestRefusedInsertDoesNotBlockDeletes(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		r, files := startWithJournalDisk(t)
		files.failWith(syscall.ENOSPC)
		r.RunAll("ALTER TABLE t SET (retain_versions = 5)") // finds the failure
		r.WantCode(tryForAMinute(r, "INSERT INTO t VALUES (2)"), fault.Unavailable)
		kit.NoError(t, tryForAMinute(r, "DELETE FROM t WHERE x = 1"))
		r.Want("SELECT count(*) FROM t", "0")
	})
}

func TestJournalMovesToAnIdleDisk(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		r, files := startWithJournalDisk(t, "cold")
		cold, _ := r.Engine.Shards.LocalDisk(r.Disk(r.Config.Disks[3].Path).ID)
		kit.Await(t, "the cold disk to be idle", cold.IsIdle)

		files.failWith(syscall.ENOSPC)
		kit.NoError(t, tryForAMinute(r, "CREATE TABLE u (x INT)"))
		kit.WantEqual(t, "journals on the cold disk", len(kit.Must(cold.Journals())), 1)
	})
}

func TestDropsCommitWhileTheJournalHangs(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		r, files := startWithJournalDisk(t)
		r.RunAll("CREATE TABLE u (x INT)")
		resume := make(chan struct{})
		files.fault.Store(new(func() error {
			<-resume
			return nil
		}))
		wantOnlyDrops(r)

		close(resume)
		kit.Until(t, func() error { return tryForAMinute(r, "INSERT INTO u VALUES (1)") })
	})
}

// TestLearnerWithoutRowsMustNotStop has a second node that the voter needs only for its commits.
func TestLearnerWithoutRowsMustNotStop(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		c := &testnode.Cluster{T: t, Disks: 2}
		c.Form(1)
		c.Configure = func(_ int, cfg *daemon.Config) {
			cfg.Disks = []nodedir.DiskConfig{{Path: cfg.Disks[0].Path, Tier: "cold"}}
		}
		c.Join(1)
		r := c.Nodes[0]
		r.RunAll("CREATE TABLE t (x INT); INSERT INTO t VALUES (1)")
		err := rpc.Do(t.Context(), r.Client, wire.ActionOKToStop, wire.NodeName{Node: "node1"})
		if !fault.IsCode(err, fault.Conflict) || !strings.Contains(err.Error(), "only voter") {
			t.Errorf("got %v; want CONFLICT, because of the only voter", err)
		}
	})
}

func TestJournalReplaysAllKindsOfWrites(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		key := crypt.NewMasterKey()
		cfg := daemon.Config{Kafka: daemon.KafkaConfig{Listen: "127.0.0.1:0"}}
		cfg.Keys.Master = newKeyFile(t, key)
		r, files := startOnDevices(t, cfg, 3)
		confirmKey(t, r.Client, key)
		r.RunAll("CREATE TABLE t (x BIGINT PRIMARY KEY); INSERT INTO t VALUES (1), (2)")
		r.Age()
		testnode.Call(t, r.Client, wire.ActionKeyRotate, wire.None{})

		r.RunAll("CREATE TABLE events WITH (topic = 'raw')")
		k := kafkatest.Dial(t, r)
		kit.WantEqual(t, "the offset", k.Produce("events", kafkatest.Anonymous, kafkatest.Keyed("a=1")), "0")
		k.Commit("readers", "events", 1)
		b := buckettest.Create(t, r.Client, wire.BucketOptions{})
		b.Put("key", "content")
		tx, ctx := begin(t, r.Client)
		testnode.RunIn(ctx, t, r.Client, "DELETE FROM t WHERE x = 1", "CREATE TABLE u AS SELECT * FROM t")
		kit.NoError(t, tx.Commit(ctx))

		files.isFrozen.Store(true)
		if plan := loseDir(r, files); plan.Journaled == 0 || len(plan.Problems)+len(plan.Missing) > 0 {
			t.Errorf("the plan is %+v; want a replayed journal, and no problems", plan)
		}
		r.Want("SELECT x FROM t", "2")
		r.Want("SELECT x FROM u", "2")
		k = kafkatest.Dial(t, r)
		kit.WantEqual(t, "the group's offset", k.Committed("readers", "events"), 1)
		kit.WantEqual(t, "the records", k.Log("events", 0), "0:a=1 end 1")
		b.Client = r.Client
		b.WantContent("key", "content")
	})
}

package node_test

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/cluster/health"
	"github.com/tarnlake/tarn/daemon/storage/nodedir"
	"github.com/tarnlake/tarn/daemon/storage/offline"
	"github.com/tarnlake/tarn/daemon/storage/recovery"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/internal/crypt"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testnode"
	"github.com/tarnlake/tarn/tiering"
)

// ownDevices puts each directory on a device of its own.
func ownDevices(dir string) string { return dir }

// freezingFS refuses all changes while it is frozen, so its files stay as a kill leaves them.
type freezingFS struct {
	tiering.OSFS
	isFrozen atomic.Bool
}

func unlessFrozen[T any](f *freezingFS, change func() (T, error)) (none T, _ error) {
	if f.isFrozen.Load() {
		return none, syscall.EIO
	}
	return change()
}

func (f *freezingFS) Create(path string, mode fs.FileMode) (tiering.Handle, error) {
	return unlessFrozen(f, func() (tiering.Handle, error) { return f.OSFS.Create(path, mode) })
}

func (f *freezingFS) Append(path string) (tiering.Handle, error) {
	return unlessFrozen(f, func() (tiering.Handle, error) { return f.OSFS.Append(path) })
}

func (f *freezingFS) Rename(from, to string) error {
	_, err := unlessFrozen(f, func() (any, error) { return nil, os.Rename(from, to) })
	return err
}

func (f *freezingFS) Remove(path string) error {
	_, err := unlessFrozen(f, func() (any, error) { return nil, os.Remove(path) })
	return err
}

// startOnDevices starts a node whose disks are separate devices, and which writes no routine checkpoints.
func startOnDevices(t *testing.T, cfg daemon.Config, disks int) (*testnode.Node, *freezingFS) {
	files := &freezingFS{}
	cfg.DeviceOf = ownDevices
	cfg.CheckpointEvery = time.Hour
	cfg.FS = func(string) tiering.FS { return files }
	r := testnode.New(t, cfg)
	r.AddDisks(disks)
	r.Start()
	return r, files
}

// loseDir stops a node whose disks are frozen, and recovers it in an empty directory.
func loseDir(r *testnode.Node, files *freezingFS) (plan offline.RecoveryPlan) {
	r.T.Helper()
	_ = r.Close() // its disks have failed
	files.isFrozen.Store(false)
	r.Config.Dir = r.T.TempDir()
	confirm := func(p offline.RecoveryPlan) (string, error) {
		plan = p
		return p.Cluster, nil
	}
	_, err := offline.RecoverFromDisks(r.T.Context(), r.Config.Keys.Master, r.Config.Dir, r.Config.Disks, confirm)
	kit.NoError(r.T, err)
	r.Start()
	return plan
}

// commitUntilKilled commits from several clients, calls kill after a number of acknowledgements, and continues for
// two seconds. It returns a query for each acknowledged commit, whose answer must be 1.
func commitUntilKilled(t *testing.T, lake *rpc.Client, round, commits int, kill func()) (queries []string) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()

	var mu sync.Mutex
	var writers sync.WaitGroup
	commit := func(statement, query string) {
		if _, err := testnode.TrySQL(ctx, lake, statement); err != nil {
			time.Sleep(100 * time.Millisecond)
			return
		}
		mu.Lock()
		queries = append(queries, query)
		isDue := len(queries) == commits
		mu.Unlock()
		if isDue {
			kill()
			time.AfterFunc(2*time.Second, cancel)
		}
	}
	for writer := range 3 {
		writers.Go(func() {
			for i := 0; ctx.Err() == nil; i++ {
				id := round*1_000_000 + writer*100_000 + i
				switch {
				case writer > 0:
					commit(fmt.Sprintf("INSERT INTO t VALUES (%d)", id),
						fmt.Sprintf("SELECT count(*) FROM t WHERE x = %d", id))
				case i%8 == 2: // a clone needs a checkpoint
					commit(fmt.Sprintf("CREATE TABLE t%d CLONE one", id), fmt.Sprintf("SELECT x FROM t%d", id))
				default:
					commit(fmt.Sprintf("CREATE TABLE t%d (x BIGINT)", id),
						fmt.Sprintf("SELECT count(*) + 1 FROM t%d", id))
				}
			}
		})
	}
	writers.Wait()
	if len(queries) < commits {
		t.Fatalf("%d commits were acknowledged; want at least %d", len(queries), commits)
	}
	return queries
}

const tablesForKills = "CREATE TABLE t (x BIGINT); CREATE TABLE one (x BIGINT); INSERT INTO one VALUES (1)"

func TestLostDirLosesNoCommit(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		r, files := startOnDevices(t, daemon.Config{}, 3)
		r.RunAll(tablesForKills)
		for round := range kit.Size(2, 20) {
			queries := commitUntilKilled(t, r.Client, round, 10+3*round, func() { files.isFrozen.Store(true) })
			if plan := loseDir(r, files); len(plan.Missing) > 0 {
				t.Fatalf("round %d: rows cannot be read: %+v", round, plan.Missing)
			}
			for _, query := range queries {
				r.Want(query, "1")
			}
		}
	})
}

// TestLostVoterLosesNoCommit stops the learner's log before the voter, which is the worst moment for a kill.
func TestLostVoterLosesNoCommit(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		for round := range kit.Size(1, 20) {
			c := testnode.NewCluster(t, 2)
			c.Nodes[0].RunAll(tablesForKills)
			learner := c.Nodes[1].Engine.Catalog
			queries := commitUntilKilled(t, c.Dial(0), round, 10+3*round, func() { _ = learner.Close() })
			c.Stop(0)
			c.Stop(1)

			kit.Must(offline.Recover(t.Context(), nil, c.Dirs[1], yes))
			c.Start(1)
			for _, query := range queries {
				c.Nodes[1].Want(query, "1")
			}
			c.Stop(1)
		}
	})
}

func journalsOf(r *testnode.Node) (paths []string) {
	for _, m := range r.Engine.Shards.LocalDisks() {
		paths = append(paths, kit.Must(m.Journals())...)
	}
	return paths
}

func TestJournalIsEncryptedAndReplaysTruncate(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		cfg := daemon.Config{}
		key := crypt.NewMasterKey()
		cfg.Keys.Master = newKeyFile(t, key)
		r, files := startOnDevices(t, cfg, 3)
		confirmKey(t, r.Client, key)
		r.RunAll("CREATE TABLE " + marker + " (x BIGINT); INSERT INTO " + marker + " VALUES (1)")
		r.RunAll("TRUNCATE " + marker)
		if found := filesWith(filesBelow(journalsOf(r)...), []byte(marker)); found != nil {
			t.Errorf("the table's name is readable in %v", found)
		}

		files.isFrozen.Store(true)
		if plan := loseDir(r, files); plan.Journaled == 0 || len(plan.Problems)+len(plan.Later) > 0 {
			t.Errorf("the plan is %+v; want a replayed journal, and nothing else", plan)
		}
		r.Want("SELECT count(*) FROM "+marker, "0")
	})
}

func TestJournalHasNoSecretsAndIsPurged(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		r := testnode.StartSecured(t, daemon.Config{DeviceOf: ownDevices, CheckpointEvery: time.Hour})
		vault := &catalog.AddVault{Name: "tape", Place: t.TempDir(), Key: rand.Text()}
		r.Commit(vault)
		kit.WantEqual(t, "the entry on the second device",
			r.Engine.Catalog.Journaled() >= r.Engine.Catalog.View().Index(), true)
		if found := filesWith(filesBelow(filepath.Join(r.Config.Dir, "disks")), []byte(vault.Key)); found != nil {
			t.Errorf("the vault's key is in %v", found)
		}
		r.Commit(&catalog.RemoveVault{Name: vault.Name})

		r.RunAll("CREATE TABLE people (email VARCHAR); INSERT INTO people VALUES ('" + person + "')")
		isJournal := func(path string) bool { return strings.HasSuffix(path, ".journal") }
		if found := filesWithPerson(r); !slices.ContainsFunc(found, isJournal) {
			t.Fatalf("the value is only in %v; want a journal", found)
		}
		runPurge(r, "done", "people", "email", person)
		wantErased(r)
		kit.WantEqual(t, "journals", len(journalsOf(r)), 1)
	})
}

func TestJournalReplay(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		r, _ := startOnDevices(t, daemon.Config{}, 1)
		r.Checkpoint()
		start := r.Engine.Catalog.View()
		r.RunAll("CREATE TABLE a (x INT); CREATE TABLE b (x INT); CREATE TABLE c (x INT)")
		path := journalsOf(r)[0]
		journal := kit.Must(os.ReadFile(path))
		disks := r.Engine.Shards.LocalDisks()
		r.Stop()

		replay := func(s *catalog.State, content []byte) (tables int, damage error) {
			kit.NoError(t, os.WriteFile(path, content, 0o600))
			s, damage = recovery.ReplayJournals(nil, s, disks)
			return len(s.Tables()) - len(start.Tables()), damage
		}
		damaged := func(table string) []byte {
			content := bytes.Clone(journal)
			content[bytes.Index(content, []byte(`"`+table+`"`))]++
			return content
		}
		if tables, damage := replay(start, journal); tables != 3 || damage != nil {
			t.Errorf("an intact journal gives %d tables and %v; want 3", tables, damage)
		}
		if tables, damage := replay(start, damaged("c")); tables != 2 || damage != nil {
			t.Errorf("a torn last record gives %d tables and %v; want 2", tables, damage)
		}
		if tables, damage := replay(start, damaged("b")); tables != 1 || damage == nil {
			t.Errorf("a gap gives %d tables and %v; want 1, and an error", tables, damage)
		}

		// A restart, also of a release without journals, may reuse the indexes of records that the log never got.
		node := start.Topology.Nodes()[0].ID
		restarted, result := start.Apply(catalog.Command{Change: &catalog.OpenEpoch{Node: node}}, start.Index()+1)
		if tables, damage := replay(restarted, journal); tables != 0 || damage != nil || result.Err != nil {
			t.Errorf("a later history gets %d tables, with %v and %v; want none", tables, damage, result.Err)
		}
	})
}

func TestWhereJournalsAre(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		for _, c := range []struct{ devices, want string }{
			{devices: "hot@0 hot@0", want: ""},
			{devices: "hot@0 cold@1", want: ""},
			{devices: "cold@1 hot@0 hot@2", want: "hot@2"},
			{devices: "cold@1", want: "cold@1"},
		} {
			r := testnode.New(t, daemon.Config{DeviceOf: func(dir string) string {
				_, device, _ := strings.Cut(dir, "@")
				return cmp.Or(device, "0")
			}})
			for _, name := range strings.Fields(c.devices) {
				tier, _, _ := strings.Cut(name, "@")
				disk := nodedir.DiskConfig{Path: filepath.Join(t.TempDir(), name), Tier: tier}
				r.Config.Disks = append(r.Config.Disks, disk)
			}
			r.Start()
			r.RunAll("CREATE TABLE t (x INT)")
			r.Stop()

			got := ""
			for _, path := range journalsOf(r) {
				got += filepath.Base(filepath.Join(path, "..", ".."))
			}
			kit.WantEqual(t, "the journal of "+c.devices, got, c.want)
		}
	})
}

func TestThreeVotersKeepNoJournal(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		c := &testnode.Cluster{T: t, Config: daemon.Config{DeviceOf: ownDevices}}
		c.Form(3)
		c.CreateNumbers(0)
		for _, n := range c.Nodes {
			n.Checkpoint()
			kit.WantEqual(t, "journals", len(journalsOf(n)), 0)
		}
	})
}

func reportsCommitsAtRisk(r *testnode.Node) bool {
	return len(problemTexts(r, health.CommitsAtRisk)) > 0
}

// wantOnlyDrops expects a sole voter without a place for its second copy. It drops the table t.
func wantOnlyDrops(r *testnode.Node) {
	r.T.Helper()
	r.RunAll("DROP TABLE t")
	_, err := r.Engine.Catalog.Change(r.T.Context(), catalog.Command{Change: &catalog.CreateSchema{Name: "s"}})
	r.WantCode(err, fault.Unavailable)
	kit.WantEqual(r.T, "the problem in the status", reportsCommitsAtRisk(r), true)
}

func TestWithoutSecondNode(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		c := testnode.NewCluster(t, 2)
		r := c.Nodes[0]
		r.RunAll("CREATE TABLE t (x INT)")
		r.DialAs("ana", "reader")
		kit.WantEqual(t, "the problem in the status", reportsCommitsAtRisk(r), false)

		c.Stop(1)
		wantOnlyDrops(r)
		r.Commit(&catalog.RevokeToken{Token: "ana"})
		c.Start(1)
		r.RunAll("CREATE TABLE t (x INT)")

		c.Stop(1)
		wantOnlyDrops(r)
		c.Until("the eviction", func() bool {
			return rpc.Do(t.Context(), r.Client, wire.ActionEvictNode, wire.NodeName{Node: "node1"}) == nil
		})
		r.RunAll("CREATE TABLE t (x INT)")
		kit.WantEqual(t, "the problem in the status", reportsCommitsAtRisk(r), false)
	})
}

func TestJournalMovesOffFailedDisks(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		r, files := startOnDevices(t, daemon.Config{}, 2)
		disks := r.Engine.Shards.LocalDisks()
		kit.WantEqual(t, "journals on the first disk", len(kit.Must(disks[0].Journals())), 1)
		disks[0].SetSuspect(syscall.EIO)
		r.RunAll("CREATE TABLE t (x INT); CREATE TABLE kept (x INT)")
		kit.WantEqual(t, "the problem in the status", reportsCommitsAtRisk(r), false)

		disks[1].SetSuspect(syscall.EIO)
		wantOnlyDrops(r)
		files.isFrozen.Store(true)
		loseDir(r, files)
		r.Want("SELECT count(*) FROM kept", "0")
	})
}

func TestEvictingTheSecondDeviceResumesCommits(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		r := testnode.New(t, daemon.Config{})
		r.AddDisks(3)
		second := r.Config.Disks[2].Path
		r.Config.DeviceOf = func(dir string) string { return ownDevices(fmt.Sprint(dir == second)) }
		r.Start()
		r.RunAll("CREATE TABLE t (x INT)")

		id := r.Disk(second).ID
		m, _ := r.Engine.Shards.LocalDisk(id)
		m.SetSuspect(syscall.EIO)
		wantOnlyDrops(r)
		kit.NoError(t, rpc.Do(t.Context(), r.Client, wire.ActionSetDisk, wire.SetDisk{ID: id, Change: wire.DiskEvict}))
		r.RunAll("CREATE TABLE t (x INT)")
		kit.WantEqual(t, "the problem in the status", reportsCommitsAtRisk(r), false)
	})
}

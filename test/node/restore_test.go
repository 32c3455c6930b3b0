package node_test

import (
	"context"
	"encoding/base64"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/service/backup"
	"github.com/tarnlake/tarn/daemon/storage/nodedir"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testdisk"
	"github.com/tarnlake/tarn/test/kit/testnode"
	"github.com/tarnlake/tarn/tiering"
	"github.com/tarnlake/tarn/tiering/vault"
)

// storageOfTable counts the segments of table t by tier and scheme.
func storageOfTable(view *catalog.State) string {
	counts := map[string]int{}
	for seg := range kit.Must(view.Table("t")).All() {
		at, _ := view.Topology.Locate(seg.ID)
		counts[fmt.Sprint(at.Group.Tier, " ", at.Group.Scheme)]++
	}
	return fmt.Sprint(counts)
}

func TestRestoreWritesToTheTierOfATable(t *testing.T) {
	t.Parallel()
	start := func() (r *testnode.Node, hot, cold string) {
		hot = filepath.Join(t.TempDir(), "hot")
		cold = filepath.Join(t.TempDir(), "cold")
		testdisk.Limit(t, hot, 30<<20)
		testdisk.Limit(t, cold, 300<<20)
		disks := []nodedir.DiskConfig{{Path: hot, Tier: "hot"}, {Path: cold, Tier: "cold"}}
		r = testnode.NewManual(t, daemon.Config{Disks: disks})
		r.Start()
		return r, hot, cold
	}
	primary, _, _ := start()
	primary.Queries("CREATE TABLE t (x BIGINT) WITH (tier = 'cold')", "INSERT INTO t VALUES (1), (2)")
	req := wire.RestoreBackup{Vault: t.TempDir(), Table: "t"}
	primary.BackUpTo(req.Vault)

	r, hot, cold := start()
	testdisk.Fill(t, hot, 100)
	testdisk.Fill(t, cold, 100)
	_, err := r.Restore(req)
	if !fault.IsCode(err, fault.DiskFull) || !strings.Contains(err.Error(), "tier cold needs") {
		t.Errorf("on full disks: %v; want the result of the check for space", err)
	}
	kit.WantEqual(t, "unfinished restores", len(unfinishedRestores(r)), 0)

	testdisk.Free(t, cold)
	kit.Must(r.Restore(req))
	kit.WantEqual(t, "storage", storageOfTable(r.Engine.Catalog.View()), "map[cold 1+0:1]")
	r.Want("SELECT sum(x) FROM t", "3")

	r.Query("DROP TABLE t")
	testdisk.Free(t, hot)
	testdisk.Fill(t, cold, 100)
	kit.Must(r.Restore(req)) // the primary had not moved the rows either
	kit.WantEqual(t, "storage", storageOfTable(r.Engine.Catalog.View()), "map[hot 1+0:1]")
}

func TestRestoreChecksInodesAndEachDisk(t *testing.T) {
	t.Parallel()
	primary := testnode.StartWithDisks(t, 1)
	primary.Query("CREATE TABLE t (x BIGINT, noise VARCHAR) WITH (partition_by = 'x')")
	for x := range 20 {
		noise := make([]byte, tiering.SmallFileBytes)
		kit.Must(rand.NewChaCha8([32]byte{byte(x)}).Read(noise))
		primary.Query(fmt.Sprintf("INSERT INTO t VALUES (%d, '%s')", x, base64.StdEncoding.EncodeToString(noise)))
	}
	primary.Query("INSERT INTO t VALUES (20, NULL), (21, NULL)") // these go to a pack, and need no inode
	req := wire.RestoreBackup{Vault: t.TempDir(), Table: "t"}
	primary.BackUpTo(req.Vault)

	r := testnode.StartWithDisks(t, 2)
	first := r.Config.Disks[0].Path
	second := r.Config.Disks[1].Path
	wantRefusal := func(want string) {
		t.Helper()
		_, err := r.Restore(req)
		if !fault.IsCode(err, fault.DiskFull) || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v; want %q", err, want)
		}
	}

	testdisk.Fill(t, first, 100)
	wantRefusal("must be on different disks")
	testdisk.Free(t, first)
	testdisk.FillInodes(t, first)
	wantRefusal("needs at least 40 inodes, but can use only 20")
	testdisk.FillInodes(t, second)
	wantRefusal("needs 40 inodes with redundancy")

	testdisk.Free(t, first)
	testdisk.Free(t, second)
	kit.Must(r.Restore(req))
}

// oneStripe is the storageOfTable of backUpStripe.
const oneStripe = "map[hot 3+2:3]"

// backUpStripe backs up a table t whose three segments form a stripe.
func backUpStripe(t *testing.T) (primary *testnode.Node, place string) {
	primary = testnode.StartMerging(t, 6, 16<<10)
	primary.Query("CREATE TABLE t (x BIGINT) WITH (scheme = '3+2')")
	for range 3 {
		values := make([]int64, 1800)
		for i := range values {
			values[i] = rand.Int64()
		}
		kit.Must(primary.Client.Load(t.Context(), "t", "", numbers(values...)))
	}
	primary.Until("a stripe", func(view *catalog.State) bool { return storageOfTable(view) == oneStripe })
	place = t.TempDir()
	primary.BackUpTo(place)
	return primary, place
}

func TestRestoreWritesTheSchemeOfATable(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		primary, place := backUpStripe(t)
		r := testnode.StartWithDisks(t, 6) // it does not merge
		kit.Must(r.Restore(wire.RestoreBackup{Vault: place}))
		kit.WantEqual(t, "storage", storageOfTable(r.Engine.Catalog.View()), oneStripe)
		kit.WantEqual(t, "contents", contentsOf(r), contentsOf(primary))
	})
}

// Each stripe needs all three nodes. One of them stops between two data shards, and returns after the restore.
func TestRestoreLosesANodeWithinAStripe(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		primary, place := backUpStripe(t)
		c := &testnode.Cluster{T: t, Disks: 2, Config: daemon.Config{NoMerge: true, VaultRoots: []string{place}}}
		c.Form(3)
		r := c.Nodes[0]
		req := wire.RestoreBackup{Vault: place, Table: "t"}
		b := kit.Must(
			backup.Vault{Vault: kit.Must(vault.Open(vault.Dir(place))), Keys: r.Engine.Keys}.Find(t.Context(), ""),
		)
		files := &interruptedStore{Store: vault.Dir(place)}
		v := kit.Must(vault.Open(files))
		v.Has(vault.Ref{}) // loads the index, so that only the reads of segments open a volume

		for victim := 1; victim <= kit.Size(1, 2); victim++ {
			c.Until("a restore that writes parity", func() bool {
				kit.Must(r.Restore(req))
				defer r.Query("DROP TABLE t")
				return storageOfTable(r.Engine.Catalog.View()) == oneStripe
			})
			cfg := c.SameAddresses(victim)
			shards := 0
			files.before = func() {
				if shards == victim {
					c.Stop(victim)
				}
				shards++
			}
			kit.Must(backup.Restore(auth.AsNode(t.Context()), r.Engine, v, b, req, nil))
			kit.WantEqual(t, "the stripe was written again", shards > 3, true)
			kit.WantEqual(t, "contents", contentsOf(r), contentsOf(primary))
			kit.NoError(t, r.Engine.Catalog.View().Check())

			c.StartWith(victim, cfg)
			r.Until("full redundancy", func(view *catalog.State) bool {
				for range view.Topology.Incomplete {
					return false
				}
				return true
			})
			r.Query("DROP TABLE t")
		}
	})
}

func TestRestoreKeepsVersionsAndSharing(t *testing.T) {
	t.Parallel()
	s := newSites(t)
	r := s.primary
	s.step("CREATE TABLE t (x BIGINT)", "INSERT INTO t VALUES (1), (2), (4)", "DELETE FROM t WHERE x = 1",
		"INSERT INTO t VALUES (8)", "DELETE FROM t WHERE x < 8")
	r.Commit(&catalog.SetHold{Name: "case", Table: "t", Version: 2, For: time.Hour, Locked: true})
	r.Commit(&catalog.NameVersion{NameVersion: wire.NameVersion{Table: "t", Name: "audited", At: expr.At{Version: 3}}})
	r.Commit(&catalog.CloneTable{Name: "t", As: "c", At: 4})
	s.step()
	s.second.Commit(&catalog.ExpireEarly{Before: time.Now()})
	testnode.Call(t, s.second.Client, wire.ActionPromote, wire.Promote{AsIs: true})
	restored := testnode.StartWithDisks(t, 1)
	kit.Must(restored.Restore(wire.RestoreBackup{Vault: s.vault}))

	for _, n := range []*testnode.Node{s.second, restored} {
		n.Commit(&catalog.ExpireEarly{Before: time.Now()})
		n.Want("SELECT sum(x) FROM t AS OF VERSION 2", "7")
		n.Want("SELECT sum(x), count(*) FROM t AS OF VERSION 3", "6|2")
		n.Want("SELECT sum(x) FROM t", "8")
		n.Want("SELECT sum(x) FROM c", "14")

		view := n.Engine.Catalog.View()
		kit.NoError(t, view.Check())
		kit.WantEqual(t, "held version", catalog.LegalHolds(view)[0].Version, 2)
		named := kit.Must(view.Snapshot("t", expr.At{Name: "audited"}))
		clone := kit.Must(view.Table("c"))
		kit.WantEqual(t, "first segment of the clone", clone.SegmentAt(0).ID, named.SegmentAt(0).ID)
		kit.WantEqual(t, "second segment of the clone", clone.SegmentAt(1).ID, n.Table().SegmentAt(0).ID)

		n.Query("RESTORE TABLE t TO VERSION AS OF 3")
		n.Want("SELECT sum(x) FROM t", "6")
	}
}

// backUpPartitions backs up a table t with a segment for each value of x from 1 on. The first has the mail of person.
func backUpPartitions(r *testnode.Node, segments int) (place string) {
	r.Query("CREATE TABLE t (x BIGINT, mail VARCHAR) WITH (partition_by = 'x')")
	r.Query("INSERT INTO t VALUES (1, '" + person + "')")
	var rows []string
	for x := 2; x <= segments; x++ {
		rows = append(rows, fmt.Sprintf("(%d, 'other')", x))
	}
	r.Query("INSERT INTO t VALUES " + strings.Join(rows, ", "))
	place = r.T.TempDir()
	r.BackUpTo(place)
	return place
}

func unfinishedRestores(r *testnode.Node) []wire.RestoreProgress {
	return testnode.Call(r.T, r.Client, wire.ActionRestores, wire.None{}).Restores
}

// openWithEvent opens the newest backup in a vault, and calls event once when a node has committed a part of it.
func openWithEvent(r *testnode.Node, place string, event func()) (*vault.Vault, *backup.Backup) {
	pages := backup.Vault{Vault: kit.Must(vault.Open(vault.Dir(place))), Keys: r.Engine.Keys}
	files := &interruptedStore{Store: vault.Dir(place)}
	files.before = func() {
		if all := r.Engine.Catalog.View().TableStore.Restores(); len(all) > 0 && all[0].CopiedBytes > 0 {
			files.before = nil
			event()
		}
	}
	return kit.Must(vault.Open(files)), kit.Must(pages.Find(r.T.Context(), ""))
}

// interruptRestore leaves an unfinished restore, and returns one of its segments.
func interruptRestore(r *testnode.Node, req wire.RestoreBackup) catalog.SegmentID {
	r.T.Helper()
	ctx, cancel := context.WithCancel(auth.AsNode(r.T.Context()))
	defer cancel()
	v, b := openWithEvent(r, req.Vault, cancel)
	_, err := backup.Restore(ctx, r.Engine, v, b, req, nil)
	r.WantCode(err, fault.Canceled)
	return firstStagedSegment(r)
}

func firstStagedSegment(r *testnode.Node) catalog.SegmentID {
	for t := range r.Engine.Catalog.View().TableStore.AllStaged {
		return t.SegmentAt(0).ID
	}
	r.T.Fatal("no table is staged")
	return 0
}

func TestRestoreContinuesOrIsAbandoned(t *testing.T) {
	t.Parallel()
	s := newSites(t)
	r := s.second
	req := wire.RestoreBackup{Vault: backUpPartitions(s.primary, 20)}

	abandoned := interruptRestore(r, req)
	_, isKept := r.Engine.Catalog.View().Topology.Locate(abandoned)
	kit.WantEqual(t, "an interrupted restore keeps its file", isKept, true)
	testnode.Call(t, r.Client, wire.ActionAbandonRestore, wire.AbandonRestore{})
	_, isKept = r.Engine.Catalog.View().Topology.Locate(abandoned)
	kit.WantEqual(t, "an abandoned restore keeps its file", isKept, false)

	copied := interruptRestore(r, req)
	r.Stop()
	r.Start()
	kit.WantEqual(t, "visible tables", contentsOf(r), "[]\n")
	left := unfinishedRestores(r)
	if len(left) != 1 || left[0].CopiedBytes == 0 || left[0].CopiedBytes >= left[0].Bytes {
		t.Fatalf("the progress is %+v; want a part of one restore", left)
	}

	s.primary.BackUpTo(req.Vault)
	_, err := r.Restore(req) // it would lose the copied files
	r.WantCode(err, fault.Conflict)
	req.Backup = left[0].Backup
	kit.Must(r.Restore(req))
	r.Want("SELECT count(*), sum(x) FROM t WHERE mail LIKE '%e%' OR x = 1", "20|210")
	kit.WantEqual(t, "first segment", r.Table().SegmentAt(0).ID, copied)
	kit.WantEqual(t, "unfinished restores", len(unfinishedRestores(r)), 0)
}

// TestConfirmationOutlastsAnOlderStep: a second site first finishes an interrupted step, which installs a part of the
// settings that the operator has confirmed for the newest backup.
func TestConfirmationOutlastsAnOlderStep(t *testing.T) {
	t.Parallel()
	s := newSites(t)
	place := backUpPartitions(s.primary, 20)
	s.primary.Query("CREATE TABLE u (x BIGINT, ts TIMESTAMP) WITH (partition_by = 'day(ts)', " +
		"storage_policy = 'hot; delete after 1 year')")
	s.primary.BackUpTo(place)

	ctx, cancel := context.WithCancel(auth.AsNode(t.Context()))
	defer cancel()
	toReview := wire.ReviewBackup{RestoreBackup: wire.RestoreBackup{Vault: place}, Follow: true}
	review := testnode.Call(t, s.second.Client, wire.ActionReviewBackup, toReview)
	v, b := openWithEvent(s.second, place, cancel)
	_, err := backup.Follow(ctx, s.second.Engine, v, b, wire.FollowBackups{Vault: place, Confirm: review.Digest}, nil)
	s.second.WantCode(err, fault.Canceled)

	s.primary.Query("CREATE TABLE v (x BIGINT, ts TIMESTAMP) WITH (partition_by = 'day(ts)', " +
		"storage_policy = 'hot; delete after 2 years')")
	s.primary.BackUpTo(place)
	kit.Must(s.second.Follow(place))
	kit.WantEqual(t, "the second site", contentsOf(s.second), contentsOf(s.primary))
}

func TestRestoreWithDerivedTablesCanBeRepeated(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		s := newSites(t)
		s.primary.RunAll(`CREATE TABLE t (x BIGINT) WITH (changes = '1 day'); INSERT INTO t VALUES (1);
			CREATE MATERIALIZED VIEW total AS SELECT x, count(*) AS n FROM t GROUP BY x`)
		s.primary.BackUpTo(s.vault)
		req := wire.RestoreBackup{Vault: s.vault}
		kit.Must(s.second.Restore(req))
		s.second.Query("REFRESH MATERIALIZED VIEW total")
		s.second.Query("SELECT count(*) FROM t$changes")
		kit.WantEqual(t, "tables of the second restore", len(kit.Must(s.second.Restore(req)).Tables), 0)
	})
}

func TestFollowContinuesAnOlderStep(t *testing.T) {
	t.Parallel()
	s := newSites(t)
	s.vault = backUpPartitions(s.primary, 20)
	ctx, cancel := context.WithCancel(auth.AsNode(t.Context()))
	defer cancel()
	v, b := openWithEvent(s.second, s.vault, cancel)
	_, err := backup.Follow(ctx, s.second.Engine, v, b, wire.FollowBackups{Vault: s.vault}, nil)
	s.second.WantCode(err, fault.Canceled)
	copied := firstStagedSegment(s.second)

	s.step("DELETE FROM t WHERE x = 20")
	kit.WantEqual(t, "first segment", s.second.Table().SegmentAt(0).ID, copied)
}

func TestPurgeErasesAnUnfinishedRestore(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		r := testnode.StartWithDisks(t, 1)
		req := wire.RestoreBackup{Vault: backUpPartitions(r, 20), Table: "t", As: "before"}
		interruptRestore(r, req)
		runPurge(r, wire.PurgeDone, "t", "mail", person)
		wantErased(r)
		kit.WantEqual(t, "unfinished restores", len(unfinishedRestores(r)), 0)
		kit.Must(r.Restore(req))
		r.Want("SELECT count(*) FROM before", "19")
	})
}

func TestRestoreUsesAllNodes(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		place := backUpPartitions(testnode.StartWithDisks(t, 1), 80)
		c := &testnode.Cluster{T: t, Config: daemon.Config{NoMerge: true, VaultRoots: []string{place}}}
		c.Form(3)
		c.Config.VaultRoots = []string{t.TempDir()} // the fourth node does not reach the vault
		c.Grow(4)
		r := c.Nodes[0]
		kit.Must(r.Restore(wire.RestoreBackup{Vault: place}))

		view := r.Engine.Catalog.View()
		writers := map[catalog.Epoch]bool{}
		copies := map[string]int{}
		for seg := range r.Table().All() {
			writers[seg.ID.Epoch()] = true
			at, _ := view.Topology.Locate(seg.ID)
			for _, shard := range at.DataCopies() {
				copies[shard.Disk]++
			}
		}
		kit.WantEqual(t, "nodes that have read the vault", len(writers), 3)
		kit.WantEqual(t, "disks with copies", len(copies), 4)

		v, b := openWithEvent(r, place, func() { c.Stop(1) })
		req := wire.RestoreBackup{Vault: place, Table: "t", As: "again"}
		kit.Must(backup.Restore(auth.AsNode(t.Context()), r.Engine, v, b, req, nil))
		kit.WantEqual(t, "a node has stopped", c.Nodes[1] == nil, true)
		r.Want("SELECT count(*), sum(x) FROM again", "80|3240")
	})
}

package node_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

// mergeTombstones merges all tombstones that no version contains.
func mergeTombstones(r *testnode.Node) {
	r.T.Helper()
	m := r.Merger()
	for m.MergeTombstones(r.Engine.Catalog.View(), r.Table()) {
	}
	if failed := m.Totals().Failed; failed > 0 {
		r.T.Fatalf("%d merges of tombstones failed", failed)
	}
}

// expireExcept expires the old versions of table t, except some.
func expireExcept(r *testnode.Node, versions ...catalog.Version) {
	r.T.Helper()
	expire := &catalog.ExpireEarly{Table: "t", Before: time.Now()}
	for _, v := range versions {
		expire.InUse = append(expire.InUse, catalog.TableVersion{Table: r.Table().ID, Version: v})
	}
	r.Commit(expire)
}

func nameVersion(r *testnode.Node, v catalog.Version, drop bool) {
	r.T.Helper()
	name := wire.NameVersion{Table: "t", Name: fmt.Sprint("v", v), Drop: drop}
	if !drop {
		name.At.Version = int64(v)
	}
	r.Commit(&catalog.NameVersion{NameVersion: name})
}

func removedTombstones(s *catalog.State) []*catalog.Segment {
	return s.TableStore.RemovedTombstones(kit.Must(s.Table("t")))
}

// startWithTombstones returns a node whose table t has key 1, and one mergeable tombstone segment each for keys 2
// and 3. It runs prepare before the deletes.
func startWithTombstones(t *testing.T, prepare func(*testnode.Node)) *testnode.Node {
	r := testnode.StartWithDisks(t, 1)
	r.Queries("CREATE TABLE t (id BIGINT PRIMARY KEY, value BIGINT) WITH (sequence_by = 'value')",
		"INSERT INTO t VALUES (1, 10), (3, 10)")
	prepare(r)
	kit.Must(r.Client.Delete(t.Context(), "t", sequenced(`[{"id": 2, "value": 30}]`)))
	r.Query("DELETE FROM t WHERE id = 3")
	mergeAll(r)
	expireExcept(r)
	return r
}

// TestMergedTombstonesMatchModel retains a few versions of a stream of changes, and rolls back to them.
func TestMergedTombstonesMatchModel(t *testing.T) {
	t.Parallel()
	for seed := range kit.Size[uint64](2, 8) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			t.Parallel()
			s := newSites(t)
			r := s.primary
			random := rand.New(rand.NewPCG(seed, 0))
			r.Query("CREATE TABLE t (id BIGINT PRIMARY KEY, value BIGINT, x BIGINT) WITH (sequence_by = 'value')")
			m := sequenceModel{map[int]int{}, map[int]int{}}
			var kept []catalog.Version
			models := map[catalog.Version]sequenceModel{}
			for round := range 12 {
				for range 6 {
					key, value := random.IntN(modelKeys), 1+random.IntN(round+1)
					row := sequenced(fmt.Sprintf(`[{"id": %d, "value": %d}]`, key, value))
					kit.Must(r.Client.Delete(t.Context(), "t", row))
					m.delete(key, value)
				}
				m.change(t.Context(), r.Client, random)
				mergeIfNotEmpty(r)
				if round%3 == 0 {
					kept = append(kept, r.Table().Version)
					models[r.Table().Version] = m.clone()
					nameVersion(r, r.Table().Version, false /* drop */)
					s.step()
				}
				if round%6 == 4 { // the target may expire, while the rollback stays
					i := random.IntN(len(kept))
					r.Commit(&catalog.RollbackTable{Name: "t", To: kept[i]})
					m = models[kept[i]].clone()
					if random.IntN(2) == 0 {
						nameVersion(r, kept[i], true /* drop */)
						kept = slices.Delete(kept, i, i+1)
					}
				}
				expireExcept(r)
				mergeTombstones(r)
				m.compare(r, "t")
			}
			if n := len(removedTombstones(r.Engine.Catalog.View())); n > 8 {
				t.Errorf("%d segments have tombstones; want at most 8", n)
			}

			s.step()
			kit.Must(r.Restore(wire.RestoreBackup{Vault: s.vault, Table: "t", As: "restored"}))
			for _, v := range kept {
				r.Commit(&catalog.CloneTable{Name: "t", As: fmt.Sprint("at_", v), At: v})
			}
			r.Commit(&catalog.RollbackTable{Name: "t", To: kept[1]})
			r.Stop()
			r.Start()
			models[kept[1]].compareTombstones(r, "t")
			for _, v := range kept {
				models[v].compareTombstones(r, fmt.Sprint("at_", v))
			}
			m.compareTombstones(r, "restored")
			s.second.Commit(&catalog.Promote{Backup: s.second.Engine.Catalog.View().Following().Backup})
			m.compareTombstones(s.second, "t")
		})
	}
}

func TestMergedTombstonesExpire(t *testing.T) {
	t.Parallel()
	r := startWithTombstones(t, func(*testnode.Node) {})
	before := r.Engine.Catalog.View()
	input := removedTombstones(before)[0].ID
	mergeTombstones(r)

	// Later tombstones do not prolong those before the mark.
	r.Queries("INSERT INTO t VALUES (5, 1), (6, 1)", "DELETE FROM t WHERE id = 5", "DELETE FROM t WHERE id = 6")
	mergeAll(r)
	expireExcept(r)
	mergeTombstones(r)

	state := r.Engine.Catalog.View()
	for _, test := range []struct {
		after     time.Duration
		inUse     []catalog.TableVersion
		hasInputs bool
		segments  int
	}{
		{time.Minute, nil, true, 2},
		{time.Hour, []catalog.TableVersion{before.Pin()}, true, 2},
		{time.Hour, []catalog.TableVersion{state.Pin()}, false, 2},
		{6 * 24 * time.Hour, nil, false, 2},
		{8 * 24 * time.Hour, nil, false, 0},
	} {
		next, _ := state.Apply(catalog.Command{
			Change: &catalog.ExpireVersions{InUse: test.inUse},
			Time:   time.Now().Add(test.after),
			By:     audit.CallersOf(auth.AsNode(t.Context())),
		}, state.Index()+1)
		hasInputs := next.TableStore.IsReferenced(input)
		if n := len(removedTombstones(next)); n != test.segments || hasInputs != test.hasInputs {
			t.Errorf("%+v: got %d segments; the inputs remain: %v", test, n, hasInputs)
		}
	}
}

func TestTombstonesAreMergedInTheBackground(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		r := startWithTombstones(t, func(*testnode.Node) {})
		r.Stop()
		r.Config.NoMerge = false
		r.Start()
		time.Sleep(70 * time.Second)
		kit.WantEqual(t, "segments", len(removedTombstones(r.Engine.Catalog.View())), 1)
	})
}

func TestTombstonesMergeDuringTransaction(t *testing.T) {
	t.Parallel()
	r := startWithTombstones(t, func(*testnode.Node) {})
	r.Query("ALTER TABLE t RENAME COLUMN id TO k")
	r.Query("ALTER TABLE t RENAME COLUMN k TO id")
	tx := kit.Must(r.Client.Begin(t.Context()))
	kit.Must(r.Client.Upsert(tx.In(t.Context()), "t", sequenced(`[{"id": 3, "value": 10}]`)))
	mergeTombstones(r)
	kit.WantEqual(t, "segments", len(removedTombstones(r.Engine.Catalog.View())), 1)
	r.Query("INSERT INTO t VALUES (5, 1)")
	expireExcept(r, r.Table().Version-1)
	kit.Must(r.Client.Upsert(tx.In(t.Context()), "t", sequenced(`[{"id": 2, "value": 20}]`)))
	r.WantCode(tx.Commit(t.Context()), "")
	r.Want("SELECT id FROM t ORDER BY id", "1 3 5")
}

func TestPurgeErasesMergedTombstones(t *testing.T) {
	testnode.Virtual(t, func(t *testing.T) {
		r := startWithTombstones(t, func(*testnode.Node) {})
		r.Commit(&catalog.CloneTable{Name: "t", As: "cloned"})
		mergeTombstones(r)
		runPurge(r, wire.PurgeDone, "t", "id", "3")
		wantKeysAfterLateUpserts(r, "t", "[1 3 4]")
		wantKeysAfterLateUpserts(r, "cloned", "[1 3 4]")
	})
}

func TestRecoveryIgnoresMergedTombstones(t *testing.T) {
	t.Parallel()
	r := startWithTombstones(t, func(r *testnode.Node) { r.Checkpoint() })
	mergeTombstones(r)
	r.Query("INSERT INTO t VALUES (5, 1)")
	r.Crash()
	r.RecoverFromDisks()
	later := testnode.Call(t, r.Client, wire.ActionLaterRows, wire.None{}).Tables
	if len(later) != 1 || later[0].Inserted != 1 || later[0].Deleted != 3 || later[0].Incomplete {
		t.Errorf("the later rows are %+v; want 1 inserted row, and 1 deleted row with 2 tombstones", later)
	}
}

package node_test

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/internal/client/rpc"
	"github.com/tarnlake/tarn/test/kit"
	"github.com/tarnlake/tarn/test/kit/testnode"
)

// sequenceModel is the reference model of a table with a sequence column. Both maps have positive sequence values, by
// primary key.
type sequenceModel struct{ rows, tombstones map[int]int }

const modelKeys, modelValues = 4, 12

func (m sequenceModel) clone() sequenceModel {
	return sequenceModel{maps.Clone(m.rows), maps.Clone(m.tombstones)}
}

func (m sequenceModel) upsert(key, value int) {
	current, isLive := m.rows[key]
	if !isLive {
		current = m.tombstones[key]
	}
	if value >= current {
		m.rows[key] = value
	}
}

func (m sequenceModel) delete(key, value int) {
	m.tombstones[key] = max(m.tombstones[key], value)
	if value >= m.rows[key] {
		delete(m.rows, key)
	}
}

// change applies a random write to the model and to table t.
func (m sequenceModel) change(ctx context.Context, c *rpc.Client, random *rand.Rand) {
	key := random.IntN(modelKeys)
	value := 1 + random.IntN(modelValues)
	row := sequenced(fmt.Sprintf(`[{"id": %d, "value": %d}]`, key, value))
	_, isLive := m.rows[key]
	switch n := random.IntN(30); {
	case n < 6:
		kit.Must(c.Upsert(ctx, "t", row))
		m.upsert(key, value)
	case n < 12:
		kit.Must(c.LoadChanges(
			ctx,
			"t",
			rpc.Changes{Mode: wire.ModeUpsert},
			func(yield func(arrow.RecordBatch, error) bool) { yield(row, nil) },
		))
		m.upsert(key, value)
	case n < 18:
		kit.Must(c.Delete(ctx, "t", row))
		m.delete(key, value)
	case n == 18:
		kit.Must(testnode.TrySQL(ctx, c, "TRUNCATE t"))
		clear(m.rows)
		clear(m.tombstones)
	case n < 23:
		kit.Must(testnode.TrySQL(ctx, c, fmt.Sprint("DELETE FROM t WHERE id = ", key)))
		m.delete(key, m.rows[key])
	case isLive:
		kit.Must(testnode.TrySQL(ctx, c, fmt.Sprintf("UPDATE t SET value = %d WHERE id = %d", value, key)))
		m.rows[key] = value
	default:
		kit.Must(testnode.TrySQL(ctx, c, fmt.Sprintf("INSERT INTO t VALUES (%d, %d, 0)", key, value)))
		m.rows[key] = value
	}
}

func (m sequenceModel) compare(r *testnode.Node, table string) {
	r.T.Helper()
	var want []int
	for _, key := range slices.Sorted(maps.Keys(m.rows)) {
		want = append(want, key*100+m.rows[key])
	}
	if got := r.Query("SELECT id * 100 + value FROM " + table + " ORDER BY id"); fmt.Sprint(got) != fmt.Sprint(want) {
		r.T.Fatalf("table %s has the keys and sequence values %v; want %v", table, got, want)
	}
}

// compareTombstones deletes all rows of a table, and finds each tombstone's value by upserts with rising values.
func (m sequenceModel) compareTombstones(r *testnode.Node, table string) {
	r.T.Helper()
	m.compare(r, table)
	r.Query("DELETE FROM " + table)
	m = m.clone()
	for key, value := range m.rows {
		m.delete(key, value)
	}
	for value := 1; value <= modelValues; value++ {
		upsert(r.T, r.Client, table, sequenced(fmt.Sprintf(
			`[{"id": 0, "value": %d}, {"id": 1, "value": %[1]d}, {"id": 2, "value": %[1]d}, {"id": 3, "value": %[1]d}]`,
			value)))
		for key := range modelKeys {
			m.upsert(key, value)
		}
		m.compare(r, table)
	}
}

func TestSequenceValuesMatchModel(t *testing.T) {
	t.Parallel()
	for seed := range kit.Size[uint64](1, 3) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			t.Parallel()
			s := newSites(t)
			r := s.primary
			m := s.changeRandomly(rand.New(rand.NewPCG(seed, 0)))
			s.step()
			r.Commit(&catalog.CloneTable{Name: "t", As: "cloned"})
			kit.Must(r.Restore(wire.RestoreBackup{Vault: s.vault, Table: "t", As: "restored"}))
			r.Stop()
			r.Start()
			for _, table := range []string{"t", "cloned", "restored"} {
				m.compareTombstones(r, table)
			}

			s.second.Commit(&catalog.Promote{Backup: s.second.Engine.Catalog.View().Following().Backup})
			mergeIfNotEmpty(s.second)
			s.second.Commit(&catalog.CloneTable{Name: "t", As: "cloned"})
			m.compareTombstones(s.second, "cloned")
		})
	}
}

// changeRandomly creates table t, and mixes writes with transactions, merges, rollbacks and backups.
func (s sites) changeRandomly(random *rand.Rand) sequenceModel {
	r := s.primary
	ctx := r.T.Context()
	r.Query("CREATE TABLE t (id BIGINT PRIMARY KEY, value BIGINT, x BIGINT) WITH (sequence_by = 'value')")
	m := sequenceModel{map[int]int{}, map[int]int{}}
	versions := map[catalog.Version]sequenceModel{}
	for range 100 {
		versions[r.Table().Version] = m.clone()
		switch random.IntN(16) {
		case 0, 1:
			tx := kit.Must(r.Client.Begin(ctx))
			for range 4 {
				m.change(tx.In(ctx), r.Client, random)
			}
			r.WantCode(tx.Commit(ctx), "")
		case 2, 3:
			mergeIfNotEmpty(r)
		case 4:
			s.step()
		case 5:
			to := max(1, r.Table().Version-catalog.Version(1+random.IntN(5)))
			if earlier, ok := versions[to]; ok && to < r.Table().Version {
				r.Commit(&catalog.RollbackTable{Name: "t", To: to})
				m = earlier.clone()
			}
		case 6:
			r.Commit(&catalog.ExpireEarly{Table: "t", Before: time.Now()})
			clear(versions)
			mergeTombstones(r)
		default:
			m.change(ctx, r.Client, random)
		}
		m.compare(r, "t")
	}
	return m
}

func mergeIfNotEmpty(r *testnode.Node) {
	if r.Table().SegmentCount() > 0 {
		mergeAll(r)
	}
}

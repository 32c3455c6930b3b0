package catalog

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/credential"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/audit"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/daemon/catalog/tablerules"
	"github.com/tarnlake/tarn/test/kit"
)

// mergedTable is a table in which a merge follows each append, so that every old version takes space.
type mergedTable struct {
	*world
	epoch    Epoch
	table    *Snapshot
	segments uint32
}

func newMergedTable(t *testing.T) *mergedTable {
	w := newWorld(t)
	return &mergedTable{world: w, epoch: w.must(openEpoch("n1")).Epoch, table: w.must(createTable("t")).Table}
}

func (m *mergedTable) appendAndMerge(times int, byEngine bool) {
	for range times {
		m.segments += 2
		appended := commitOf(m.epoch, m.table, m.segments)
		if byEngine {
			own := wire.IcebergSnapshot{ID: 1<<40 + int64(m.segments)}
			appended.Change.(*CommitSegments).Snapshot = &NewSnapshot{IcebergSnapshot: own}
		}
		merged := commitOf(m.epoch, m.table, m.segments+1)
		merge := merged.Change.(*CommitSegments)
		merge.Operation = mvcc.OperationMerge
		for seg := range m.must(appended).Table.All() {
			merge.Remove = append(merge.Remove, seg.ID)
		}
		m.must(merged)
	}
}

// expireAfter runs retention after a time, and returns the retained and the listed versions.
func (m *mergedTable) expireAfter(t *testing.T, d time.Duration) (retained, listed []Version) {
	m.must(Command{Change: &ExpireVersions{}, Time: m.s.time.Add(d)})
	m.s = reencoded(t, m.s)
	isListed := ListedVersions(m.s, m.table.ID)
	for i, c := range kit.Must(m.s.History("t")) {
		retained = append(retained, c.Version)
		if isListed[i] {
			listed = append(listed, c.Version)
		}
	}
	return retained, listed
}

func TestSnapshotsOfEnginesAreRetained(t *testing.T) {
	const day = 24 * time.Hour
	const newest = 1 + 2*600
	for name, c := range map[string]struct {
		properties wire.PropertyChanges
		after      time.Duration
		want       int // the newest versions
	}{
		"within retain-for": {nil, 6 * day, newest},
		"after retain-for":  {nil, 8 * day, 1},
		"a longer age":      {wire.PropertyChanges{wire.SnapshotAgeProperty: new("7776000000")}, 89 * day, newest},
		"a shorter age":     {wire.PropertyChanges{wire.SnapshotAgeProperty: new("1")}, 6 * day, newest},
		"a count":           {wire.PropertyChanges{wire.SnapshotCountProperty: new("550")}, 900 * day, 1 + 2*550},
	} {
		t.Run(name, func(t *testing.T) {
			m := newMergedTable(t)
			if c.properties != nil {
				kit.Long(t)
				m.must(Command{Change: &AlterTable{Name: "t", Properties: c.properties}})
			}
			m.appendAndMerge(600, true)
			_, listed := m.expireAfter(t, c.after)
			chain := 1
			for last := len(listed) - 1; chain <= last && listed[last-chain] == listed[last]-Version(chain); {
				chain++
			}
			if min(chain, newest) != c.want {
				t.Errorf("the newest %d versions are listed; want %d", chain, c.want)
			}
		})
	}
}

func TestExpiredSnapshotsStayInTheHistory(t *testing.T) {
	m := newMergedTable(t)
	m.appendAndMerge(2, true)
	m.must(nameVersion(wire.NameVersion{Table: "t", At: expr.At{Version: 2}}))
	m.must(Command{Change: &ExpireSnapshots{Name: "t", Versions: []wire.VersionRange{{First: 1, Last: 5}}}})
	if got := fmt.Sprint(m.expireAfter(t, time.Hour)); got != "[1 2 3 4 5] [2 5]" {
		t.Errorf("retained and listed: %s", got)
	}
}

func TestVersionsAreDelistedBeforeTheyExpire(t *testing.T) {
	m := newMergedTable(t)
	m.appendAndMerge(3, false)
	lease := &UpdateLease{ID: "0123456789abcdef", Client: "gateway", IsGateway: true}
	lease.Add = []TableVersion{{m.table.ID, 7}}
	m.must(Command{Change: lease, By: []audit.Caller{{Name: "gateway", Role: credential.Gateway}}})

	for _, d := range []time.Duration{2 * tablerules.DefaultRetainFor, engineGrace / 2} {
		if retained, listed := m.expireAfter(t, d); len(retained) != 7 || slices.Contains(listed, 4) {
			t.Fatalf("retained: %v; listed: %v", retained, listed)
		}
	}
	if retained, listed := m.expireAfter(t, engineGrace); !slices.Equal(retained, listed) || len(retained) > 2 {
		t.Errorf("after the grace, retained: %v; listed: %v", retained, listed)
	}
}

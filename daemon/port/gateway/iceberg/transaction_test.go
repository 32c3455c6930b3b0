package iceberg

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/test/kit"
)

// TestTransactions groups random histories into transactions, and expires their middle versions and some whole
// transactions.
func TestTransactions(t *testing.T) {
	for seed := range uint64(30) {
		random := rand.New(rand.NewPCG(seed, 1))
		h := randomHistory(seed)
		for first := int64(1); first <= int64(len(h.rows)); {
			last := min(first+random.Int64N(4), int64(len(h.rows)))
			h.Transactions = append(h.Transactions, wire.VersionRange{First: first, Last: last})
			h.Commits = slices.DeleteFunc(h.Commits, func(c wire.ListedCommit) bool {
				return first <= c.Version && c.Version < last
			})
			first = last + 1
		}
		whole := h.table(t, none)
		for _, versions := range h.Transactions {
			checkVersion(t, h, whole, versions.Last)
			checkTransaction(t, h, whole, versions)
		}

		isExpired := func(v int64) bool { return !whole.isSnapshot(v) || v%3 == 0 }
		h.Transactions = slices.DeleteFunc(
			slices.Clone(h.Transactions), func(r wire.VersionRange) bool { return isExpired(r.Last) },
		)
		thinned := h.table(t, isExpired)
		for _, versions := range h.Transactions {
			checkVersion(t, h, thinned, versions.Last)
			l := List{Version: versions.Last}
			if !slices.Equal(kit.Must(whole.Manifests(l)), kit.Must(thinned.Manifests(l))) {
				t.Errorf("seed %d: retention changes the manifests of %v", seed, versions)
			}
		}
	}
}

// checkTransaction expects that the snapshot adds the transaction's live segments, and that no other version is
// readable.
func checkTransaction(t *testing.T, h *history, table *Table, versions wire.VersionRange) {
	t.Helper()
	isNew := map[uint64]bool{}
	for _, e := range h.Entries {
		if has(e, versions.Last) {
			isNew[e.Segment] = e.Added >= versions.First
		}
	}
	isAdded := map[uint64]bool{}
	for _, m := range expanded(table, versions.Last) {
		for i := 0; i < len(m.Files) && m.kind == Data; i++ {
			isAdded[m.Files[i].Entry.Segment] = m.status == added
		}
	}
	if !maps.Equal(isAdded, isNew) {
		t.Errorf("%v adds %v; want %v", versions, isAdded, isNew)
	}

	for v := versions.First; v < versions.Last; v++ {
		_, hasList := table.FindList(fmt.Sprintf("metadata/snap-%d-%s.avro", v, kit.Must(table.SchemaAt(v)).seal()))
		if _, _, err := table.Metadata(v, false); err == nil || hasList {
			t.Errorf("version %d of %v is readable", v, versions)
		}
	}
}

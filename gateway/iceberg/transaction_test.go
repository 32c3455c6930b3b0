package iceberg

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/tarnlake/tarn/client/wire"
)

// TestTransactions groups random histories into transactions, and expires their middle versions and some whole transactions.
func TestTransactions(t *testing.T) {
	for seed := range uint64(30) {
		random := rand.New(rand.NewPCG(seed, 1))
		h := randomHistory(seed)
		for first := int64(1); first <= int64(len(h.rows)); {
			last := min(first+random.Int64N(4), int64(len(h.rows)))
			h.Transactions = append(h.Transactions, wire.VersionRange{First: first, Last: last})
			first = last + 1
		}
		whole := h.table(t, none)
		for _, versions := range h.Transactions {
			checkVersion(t, h, whole, versions.Last)
			checkTransaction(t, h, whole, versions)
		}

		isExpired := func(v int64) bool { return !whole.isSnapshot(v) || v%3 == 0 }
		h.Transactions = slices.DeleteFunc(slices.Clone(h.Transactions), func(r wire.VersionRange) bool { return isExpired(r.Last) })
		thinned := h.table(t, isExpired)
		for _, versions := range h.Transactions {
			checkVersion(t, h, thinned, versions.Last)
			if !slices.Equal(must(whole.Manifests(versions.Last)), must(thinned.Manifests(versions.Last))) {
				t.Errorf("seed %d: retention changes the manifests of %v", seed, versions)
			}
		}
	}
}

// checkTransaction expects that the snapshot adds the transaction's live segments, and that no other version is readable.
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
			isAdded[m.Files[i].Entry.Segment] = m.addedBy == versions.Last
		}
	}
	if !maps.Equal(isAdded, isNew) {
		t.Errorf("%v adds %v; want %v", versions, isAdded, isNew)
	}

	for v := versions.First; v < versions.Last; v++ {
		_, hasList := table.FindList(table.ListName(v, must(table.SchemaAt(v))))
		if _, _, err := table.Metadata(v, false); err == nil || hasList {
			t.Errorf("version %d of %v is readable", v, versions)
		}
	}
}

func TestTransactionSummaries(t *testing.T) {
	h := newHistory(schemaOf(1, "1 a int32"))
	h.append(1)
	h.append(2, 3)
	h.alter("1 a int64")
	h.change(0, 5)
	h.change(1, 5)
	h.append(4)
	h.Transactions = []wire.VersionRange{{First: 1, Last: 3}, {First: 4, Last: 5}, {First: 6, Last: 7}}

	for _, table := range []*Table{h.table(t, none), h.table(t, func(v int64) bool { return v == 6 })} {
		var got []string
		for _, s := range table.snapshots(table.Commits) {
			summary := s.Summary.(summaryJSON)
			got = append(got, fmt.Sprintf("%d after %d: %s, %d new files", s.ID, s.Parent, summary.Operation, summary.AddedFiles))
		}
		if want := []string{"3 after 0: append, 3 new files", "5 after 3: delete, 0 new files", "7 after 5: overwrite, 1 new files"}; !slices.Equal(got, want) {
			t.Errorf("got %q; want %q", got, want)
		}
	}
}

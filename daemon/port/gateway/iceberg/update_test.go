package iceberg

import (
	"bytes"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/test/kit"
)

// TestUpdate compares a table that follows partial ledgers with one that is built from the complete ledger.
func TestUpdate(t *testing.T) {
	for seed := range uint64(4) {
		random := rand.New(rand.NewPCG(seed, 0))
		h := newHistory(schemaOf(1, "1 a int32"))
		table := h.table(t, none)
		expired := map[int64]bool{}
		isExpired := func(v int64) bool { return expired[v] }

		for range 25 {
			for range random.IntN(4) {
				h.commitRandom(random)
			}
			if v := random.Int64N(int64(len(h.rows))); v != table.Newest() {
				expired[v] = true
			}

			partial := h.ledger(isExpired)
			partial.Partial = true
			partial.Entries = slices.DeleteFunc(partial.Entries, func(e wire.Entry) bool {
				return max(e.Since, e.Until) <= table.Newest()
			})
			table = kit.Must(table.Update(partial))
			for _, version := range []int64{
				table.Newest(), table.Kept[random.IntN(len(table.Kept))].First, table.Newest(),
			} {
				checkEqual(t, table, h.table(t, isExpired), version)
			}
		}
		checkVersion(t, h, table, table.Newest())
	}
}

func (h *history) commitRandom(random *rand.Rand) {
	switch step := random.IntN(10); {
	case step < 3 || len(h.Entries) == 0:
		var segments []uint64
		for n := range 1 + random.IntN(900) {
			segments = append(segments, random.Uint64N(2)<<32|uint64(len(h.Entries)+n+1))
		}
		h.append(segments...)
	case step < 9:
		h.change(len(h.Entries)-1-random.IntN(len(h.Entries))*random.IntN(2), random.Int64N(4)-1)
	default:
		h.alter("1 a string")
	}
}

func checkEqual(t *testing.T, got, want *Table, version int64) {
	t.Helper()
	if !slices.Equal(got.EntriesOf(0, math.MaxUint64), want.EntriesOf(0, math.MaxUint64)) ||
		got.EntryBytes() != want.EntryBytes() {
		t.Fatalf("the entries differ at version %d", got.Newest())
	}
	l := kit.Must(want.ListAt(version))
	if manifests := kit.Must(got.Manifests(l)); !slices.Equal(manifests, kit.Must(want.Manifests(l))) {
		t.Fatalf("version %d has wrong manifests: %v", version, manifests)
	}
	_, a, _ := got.Metadata(version, false)
	_, b, _ := want.Metadata(version, false)
	if !bytes.Equal(a, b) {
		t.Fatalf("version %d has the metadata %s; want %s", version, a, b)
	}
}

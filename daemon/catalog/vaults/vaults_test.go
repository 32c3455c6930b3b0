package vaults

import (
	"testing"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/test/kit"
)

// TestDurableIsNotInheritedByName: archiving accepts a single copy in a durable vault, so only the same vault stays
// durable.
func TestDurableIsNotInheritedByName(t *testing.T) {
	removed := with(New(), Vault{Name: "tape", ID: "first", Place: "/a", Durable: true}).Remove("tape")
	for id, want := range map[string]bool{"first": true, "second": false} {
		vs := with(removed, Vault{Name: "tape", ID: id, Place: "/b"})
		if got := vs.All()[0].Durable; got != want {
			t.Errorf("vault %s: durable is %v; want %v", id, got, want)
		}
	}
}

var now = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

func with(vs Vaults, v Vault) Vaults {
	return kit.Must(vs.Add(v, func(string) string { return "" }, now))
}

func TestNameOfARemovedVaultWithRowsIsTaken(t *testing.T) {
	vs := with(New(), Vault{Name: "tape", ID: "first", Place: "/a"}).Remove("tape")
	_, err := vs.Add(Vault{Name: "tape", ID: "second", Place: "/b"}, func(string) string { return "orders" }, now)
	if !fault.IsCode(err, fault.Conflict) {
		t.Errorf("got %v; want a conflict", err)
	}
}

func TestArchiveNeedsTwoPlaces(t *testing.T) {
	vs := with(with(New(), Vault{Name: "a", Place: "/a"}), Vault{Name: "b", Place: "/b"})
	kit.NoError(t, vs.CheckSafe([]string{"a", "b"}))
	if vs.CheckSafe([]string{"a"}) == nil {
		t.Error("one copy was accepted")
	}
}

func TestRemoveForgetsTheCopies(t *testing.T) {
	vs := with(New(), Vault{Name: "a", Place: "/a"}).NoteCopy(7, "a", true /* isIntact */)
	removed := vs.Remove("a")
	kit.WantEqual(t, "the copies", len(removed.CopiesOf(7)), 0)
	kit.WantEqual(t, "the copies of the original", len(vs.CopiesOf(7)), 1)
}

func TestOneScheduleIsForFollowing(t *testing.T) {
	vs := New()
	for _, name := range []string{"a", "b"} {
		vs = kit.Must(vs.SetSchedule(wire.Schedule{Vault: name, Every: time.Minute, Follow: true}, now))
	}
	if vs.HasSchedule("a") || !vs.HasSchedule("b") {
		t.Errorf("got %+v; want only the later schedule", vs.Schedules())
	}
}

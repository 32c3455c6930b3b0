package catalog

import "testing"

// TestDurableIsNotInheritedByName: archiving accepts a single copy in a durable vault, so only the same vault stays
// durable.
func TestDurableIsNotInheritedByName(t *testing.T) {
	for id, want := range map[string]bool{"first": true, "second": false} {
		s := NewState()
		for _, c := range []Change{
			&AddVault{Name: "tape", ID: "first", Place: "/a", Durable: true},
			&RemoveVault{Name: "tape"},
			&AddVault{Name: "tape", ID: id, Place: "/b"},
		} {
			next, r := s.Apply(Command{Change: c}.ByNode(), s.Index()+1)
			if r.Err != nil {
				t.Fatal(r.Err)
			}
			s = next
		}
		if got := s.Vaults.All()[0].Durable; got != want {
			t.Errorf("vault %s: durable is %v; want %v", id, got, want)
		}
	}
}

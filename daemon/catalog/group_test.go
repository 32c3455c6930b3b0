package catalog

import (
	"testing"

	"github.com/tarnlake/tarn/tiering"
)

// TestNoSlotWithoutADisk: a slot that does not move comes from "", which is no
// disk to go back to: its members would be counted on, and be nowhere.
func TestNoSlotWithoutADisk(t *testing.T) {
	s := NewState()
	try := func(cmd Command) error {
		var r Result
		s, r = s.Apply(cmd.ByNode(), s.Index()+1)
		if r.Err != nil {
			return r.Err
		}
		return nil
	}
	copies := tiering.Scheme{Data: 1, Parity: 1}
	for _, cmd := range []Command{
		{Change: &RegisterNode{
			Node:  "a",
			Name:  "a",
			Disks: []DiskFacts{{ID: "d1", Tier: "hot"}, {ID: "d2", Tier: "hot"}},
		}},
		{Change: &SetGroup{ID: 1, Tier: "hot", Scheme: copies, Disks: []string{"d1", "d2"}}},
	} {
		if err := try(cmd); err != nil {
			t.Fatal(err)
		}
	}
	g := s.Topology.Groups()[0]
	err := try(Command{Change: &SetGroup{
		ID:      1,
		IfIndex: g.Index,
		Tier:    "hot",
		Scheme:  copies,
		Disks:   []string{"", "d2"},
	}})
	if err == nil {
		t.Errorf("taken: the slots are %+v now", s.Topology.Groups()[0].Slots)
	}
}

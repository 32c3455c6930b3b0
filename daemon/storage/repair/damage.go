package repair

import (
	"slices"

	"github.com/tarnlake/tarn/daemon/catalog/topology"
)

// Damage is a shard that a scrub has found to be damaged or missing. The record is removed when
// the shard is repaired, so that operators see only current damage.
type Damage struct {
	topology.ShardAt
	Unrecoverable bool `json:"unrecoverable,omitempty"` // it could not be rebuilt when it was found
}

// maxDamage limits the damaged shards that a disk's scrub remembers. The next scrub finds the rest.
const maxDamage = 1000

// Whole clears a shard's damage record, because it was rebuilt or read without an error.
func (s *Scrub) Whole(at topology.ShardAt) {
	s.update(func(st *ScrubState) { st.clearDamage(at) })
}

// Missing records a shard whose file is gone, until it is rebuilt.
func (s *Scrub) Missing(at topology.ShardAt) {
	s.update(func(st *ScrubState) { st.recordDamage(at) })
}

// Damaged returns the shards that were damaged or missing when they were last read, and are
// still needed on the disk.
func (s *Scrub) Damaged() []Damage {
	return s.relevantDamage(s.State().Damage)
}

// relevantDamage filters damage records to the shards that the catalog still expects on the scrubbed disk.
func (s *Scrub) relevantDamage(all []Damage) []Damage {
	view := s.cfg.View()
	return slices.DeleteFunc(slices.Clone(all), func(d Damage) bool {
		at, ok := view.Topology.Locate(d.Stripe)
		return !ok || d.Slot >= len(at.Group.Slots) || at.Group.Slots[d.Slot].Disk != s.cfg.Disk
	})
}

// CountDamage returns the number of damaged shards, and how many of them cannot be rebuilt now.
func (s *Scrub) CountDamage() (damaged, unrecoverable int) {
	view := s.cfg.View()
	for _, d := range s.Damaged() {
		damaged++
		at, ok := view.Topology.Locate(d.Stripe)
		if !ok {
			continue
		}
		isQuarantined := stripeShard{at, d.Slot}.quarantined()
		awaitsRebuild := at.Missing.Has(d.Slot)
		if isQuarantined || (d.Unrecoverable && !awaitsRebuild) {
			unrecoverable++
		}
	}
	return damaged, unrecoverable
}

// The damage list is replaced, never changed in place, because Scrub.State returns it.

func (st *ScrubState) recordDamage(at topology.ShardAt) {
	st.clearDamage(at)
	if len(st.Damage) < maxDamage {
		st.Damage = append(slices.Clip(st.Damage), Damage{ShardAt: at})
	}
}

func (st *ScrubState) clearDamage(at topology.ShardAt) {
	if st.damageOf(at) >= 0 {
		st.Damage = slices.DeleteFunc(slices.Clone(st.Damage), func(d Damage) bool { return d.ShardAt == at })
	}
}

// unrecoverable marks a damaged shard as impossible to rebuild, unless it was repaired meanwhile.
func (st *ScrubState) unrecoverable(at topology.ShardAt) {
	if i := st.damageOf(at); i >= 0 {
		st.Damage = slices.Clone(st.Damage)
		st.Damage[i].Unrecoverable = true
	}
}

func (st *ScrubState) damageOf(at topology.ShardAt) int {
	return slices.IndexFunc(st.Damage, func(d Damage) bool { return d.ShardAt == at })
}

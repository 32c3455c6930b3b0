package vaults

import (
	"time"

	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/collections"
)

// CopiesOf returns the vaults that already have a copy of a segment awaiting archiving. Do not change the slice,
// because it is shared.
func (vs *Vaults) CopiesOf(id base.SegmentID) []string {
	names, _ := vs.copies.Get(id)
	return names
}

// Wanted returns the archived segments that await a restore, and until when they should stay on disk.
func (vs *Vaults) Wanted() map[base.SegmentID]time.Time {
	all := map[base.SegmentID]time.Time{}
	vs.wanted.Scan(func(id base.SegmentID, until time.Time) bool {
		all[id] = until
		return true
	})
	return all
}

// Copies yields the results of CopiesOf, ordered by segment.
func (vs *Vaults) Copies(yield func(id base.SegmentID, vaults []string) bool) { vs.copies.Scan(yield) }

// WantedInOrder yields the entries of Wanted, ordered by segment.
func (vs *Vaults) WantedInOrder(yield func(id base.SegmentID, until time.Time) bool) {
	vs.wanted.Scan(yield)
}

// NoteCopy records whether a vault has an intact copy of a segment that is still on the disks.
func (vs Vaults) NoteCopy(id base.SegmentID, vault string, isIntact bool) Vaults {
	names := base.WithoutName(vs.CopiesOf(id), vault)
	if isIntact {
		names = append(names, vault)
	}
	collections.Edit(&vs.copies).Set(id, names)
	return vs
}

// Want requests that an archived segment be restored, and be kept on the disks until a time.
func (vs Vaults) Want(id base.SegmentID, until time.Time) Vaults {
	collections.Edit(&vs.wanted).Set(id, until)
	return vs
}

// CancelWant removes the request to restore a segment, if there is one.
func (vs Vaults) CancelWant(id base.SegmentID) Vaults {
	if vs.wanted.Contains(id) {
		collections.Edit(&vs.wanted).Delete(id)
	}
	return vs
}

// Forget removes the copies and the restore request of a segment that no table references.
func (vs Vaults) Forget(id base.SegmentID) Vaults {
	collections.Edit(&vs.copies).Delete(id)
	return vs.CancelWant(id)
}

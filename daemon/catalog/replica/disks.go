package replica

import (
	"slices"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/tiering"
)

// Staying returns the disks of a node that keep checkpoints and manifests. Disks that are being removed keep them only
// if the node has no other disk, because a drain may never end, and until then a recovery needs them.
func Staying(view *catalog.State, disks []*tiering.Disk) []*tiering.Disk {
	without := func(excluded func(*catalog.State, string) bool) []*tiering.Disk {
		return slices.DeleteFunc(slices.Clone(disks), func(m *tiering.Disk) bool { return excluded(view, m.ID()) })
	}
	if staying := without(isLeaving); len(staying) > 0 {
		return staying
	}
	return without(isRemoved)
}

// isLeaving reports whether a disk is being removed from the cluster, or was removed.
func isLeaving(view *catalog.State, disk string) bool {
	d, known := view.Topology.Disk(disk)
	return (known && d.Leaves()) || isRemoved(view, disk)
}

func isRemoved(view *catalog.State, disk string) bool {
	_, known := view.Topology.Disk(disk)
	return !known && len(view.Topology.Disks()) > 0
}

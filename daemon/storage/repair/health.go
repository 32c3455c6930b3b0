package repair

import (
	"fmt"
	"slices"

	"github.com/tarnlake/tarn/daemon/catalog"
	"github.com/tarnlake/tarn/daemon/catalog/topology"
	"github.com/tarnlake/tarn/tiering"
)

// Health summarizes the state of all shards and the resulting fault tolerance.
type Health struct {
	Stripes           int                // stripes in use by any version
	Spare             tiering.Loss       // how many disks, nodes or zones may be lost now without losing a row
	Classes           []Class            // stripes by the number of shards that they can lose, the lowest first
	Missing           int                // shards that are not on their disk
	Lost              int                // pending shards that are on no readable disk
	Quarantined       int                // missing shards that could not be rebuilt
	QuarantinedShards []QuarantinedShard // the first maxQuarantined of them
	Unrecoverable     int                // stripes that have lost too many shards to be rebuilt
	Unreadable        int                // stripes with too few shards on readable disks, including Unrecoverable
	Pending           []PendingShards    // shards that have to be written
	Held              map[string]Held    // what must leave each disk before its removal

	// Unplaceable counts, by disk, the slots that must leave the disk and have no destination.
	Unplaceable map[string]int

	// SharedDevice describes a device with several disks, if that lowers Spare.Disks.
	SharedDevice string
}

// Class counts the stripes that can lose the same number of further shards.
type Class struct {
	Spare   int // negative: they cannot be read
	Stripes int
	Rows    int64 // rows of the newest versions
	Bytes   int64 // segments of all versions
}

// QuarantinedShard is a shard that repair has set aside, with the reason, because rebuilding it failed.
type QuarantinedShard struct {
	topology.Quarantined
	Stripe catalog.SegmentID
	Disk   string // where it should be
}

// maxQuarantined limits how many shards that failed to rebuild are listed in the health summary.
const maxQuarantined = 100

// Kind is the reason why a shard has to be written to another disk.
type Kind string

// Reasons why a shard is waiting to be written to a disk.
const (
	Rebuild   Kind = "rebuild"   // no readable disk has it
	Drain     Kind = "drain"     // its disk is draining
	Replace   Kind = "replace"   // its disk is being replaced
	Rebalance Kind = "rebalance" // its disk is fuller than others
)

// PendingShards counts shards that have to be written to a disk for the same reason, of
// stripes that can lose the same number of further shards. Quarantined shards do not
// count.
type PendingShards struct {
	Disk   string
	Kind   Kind
	Spare  int
	Shards int
	Bytes  int64
}

// Held counts the placement group slots (shard positions) and bytes that must move off a disk before it can be removed.
type Held struct {
	Slots int   // placement group slots, including slots that are moving away
	Bytes int64 // size of the shards that have not reached their new disk yet
}

// String returns one line with the losses that the cluster survives now, and the repairs
// in progress.
func (h Health) String() string {
	text := h.toleranceText()
	if h.SharedDevice != "" {
		text += fmt.Sprintf(" (the disks on %s count as one)", h.SharedDevice)
	}
	return text + h.repairText()
}

func (h Health) toleranceText() string {
	switch {
	case h.Unreadable > 0 && !h.losesRows():
		return fmt.Sprintf("older versions of tables cannot be read: %s too many shards on lost or unreachable disks",
			countNoun(h.Unreadable, "stripe has", "stripes have"))
	case h.Unrecoverable > 0:
		return fmt.Sprintf("ROWS CANNOT BE READ: %s lost more shards than can be rebuilt; bring the missing disks back",
			countNoun(h.Unrecoverable, "stripe has", "stripes have"))
	case h.Unreadable > 0:
		return fmt.Sprintf(
			"ROWS CANNOT BE READ for now: %s too many shards on unreachable disks; bring these disks back",
			countNoun(h.Unreadable, "stripe has", "stripes have"))
	case h.Stripes == 0:
		return "there are no rows yet"
	case h.Spare.Disks == 0:
		return "not redundant: losing one disk loses rows"
	case h.Spare.Nodes == 0:
		return fmt.Sprintf("any %s may be lost, but not a node", countNoun(h.Spare.Disks, "disk", "disks"))
	}
	return fmt.Sprintf("any %s or %s may be lost",
		countNoun(h.Spare.Disks, "disk", "disks"), countNoun(h.Spare.Nodes, "node", "nodes"))
}

// losesRows reports whether the current version of any table has rows that cannot be read.
func (h Health) losesRows() bool {
	return slices.ContainsFunc(h.Classes, func(c Class) bool { return c.Spare < 0 && c.Rows > 0 })
}

func (h Health) repairText() string {
	if h.Missing == 0 {
		return ""
	}
	text := fmt.Sprintf("; %s being moved or rebuilt", countNoun(h.Missing-h.Quarantined, "shard is", "shards are"))
	if h.Lost > 0 {
		text += fmt.Sprintf(", %d of them from other shards", h.Lost)
	}
	if h.Quarantined > 0 {
		text += fmt.Sprintf("; %s quarantined, because rebuilding failed",
			countNoun(h.Quarantined, "shard is", "shards are"))
	}
	return text
}

func countNoun(n int, one, many string) string {
	if n == 1 {
		return "1 " + one
	}
	return fmt.Sprintf("%d %s", n, many)
}

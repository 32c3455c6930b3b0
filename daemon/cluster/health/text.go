package health

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/tarnlake/tarn/daemon/storage/repair"
	"github.com/tarnlake/tarn/internal/bytesize"
)

// nextLoss describes the data loss that one more disk failure would cause.
func nextLoss(h repair.Health) string {
	if h.Stripes == 0 || h.Spare.Disks > 0 {
		return "if one more disk fails, nothing is lost"
	}
	if h.SharedDevice != "" {
		return "if one device fails, rows may be lost: give each disk a device of its own"
	}
	for _, c := range h.Classes {
		if c.Spare == 0 && c.Rows == 0 {
			return "if one more disk fails, only older versions of tables lose rows"
		}
		if c.Spare == 0 {
			return fmt.Sprintf("if one more disk fails, up to %s are lost", amount(c))
		}
	}
	return "if one more disk fails, more rows may be lost"
}

// writing describes how many nodes may fail before writes stop. This differs from the number of failures that the
// stored rows survive.
func (f Facts) writing() string {
	v := f.votes()
	spare := v.Up - (v.Voters/2 + 1)
	failing := f.nodesThatFailWrites()
	switch {
	case v.Leader == "" || spare < 0:
		return fmt.Sprintf("stopped: %d of %d voters are needed", v.Voters/2+1, v.Voters)
	case f.LacksWritableDisks:
		return "stopped: too few disks accept new rows"
	case len(failing) > 0:
		return "fails on node " + strings.Join(failing, ", ")
	case len(f.Nodes) < 2:
		return f.ownLog()
	case v.Voters == 1 && !f.StoresOnOneNode:
		return "stops if node " + v.Leader + " fails, which has the only vote, or the node with the second copies"
	case v.Voters == 1:
		return "stops if node " + v.Leader + " fails, which has the only vote"
	case spare == 0:
		return "stops if one more voter fails"
	case f.areVotersCut():
		return "may stop if one voter fails, because a link between voters is down"
	}

	text := "goes on if any " + count(int64(spare), "node fails", "nodes fail")
	if zones := f.votersByZone(); slices.Max(slices.Collect(maps.Values(zones))) <= spare {
		text += fmt.Sprintf(", or any 1 of %d zones", len(zones))
	}
	return text
}

// ownLog returns a warning for a single-node cluster: its rows survive a disk failure, but the catalog's Raft log is on
// one disk only.
func (f Facts) ownLog() string {
	if f.Shards.Stripes == 0 || f.Shards.Spare.Disks == 0 {
		return ""
	}
	if f.Reports[f.Nodes[0].ID].KeepsNoJournal {
		return "stops if the disk of --dir fails, and its newest commits are lost: " +
			"the fastest tier has no disk on another device"
	}
	return "stops if the disk of --dir fails; then rebuild the catalog from the others: tarn recover --from-disks"
}

// RemainingText describes the shards that must leave a disk or node before it can be removed. leaves means that they
// are moving, at rate bytes per second.
func RemainingText(what string, held repair.Held, leaves bool, rate int64) string {
	text := fmt.Sprintf("%s is not empty yet, with %s", what, bytesize.Format(held.Bytes))
	switch {
	case !leaves:
		return text + " that are not being moved"
	case held.Bytes == 0:
		return text + " left to move: the last shards are being moved"
	case rate <= 0:
		return text + " left to move: nothing has moved for a minute"
	}
	return fmt.Sprintf("%s left to move: about %v at %s/s",
		text, time.Duration(seconds(held.Bytes, rate))*time.Second, bytesize.Format(rate))
}

func count(n int64, one, many string) string {
	if n == 1 {
		return "1 " + one
	}
	return fmt.Sprintf("%d %s", n, many)
}
